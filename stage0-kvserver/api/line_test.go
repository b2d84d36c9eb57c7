package api

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
)

// How a stream of bytes becomes lines.

func TestLineReader_SplitsAnyStream(t *testing.T) {
	rule.Is(t, "a stream yields the same lines no matter how it's split across reads")

	long := strings.Repeat("x", 4096) + strings.Repeat("y", 4096) + strings.Repeat("z", 100)
	for _, c := range []struct {
		rule  string
		lines []string
	}{
		{"a newline ends a line but isn't part of it", []string{"a", "", " b "}},
		{"a long line stays intact even though each read overwrites the 4096-byte buffer", []string{"a", long, "b"}},
	} {
		stream := strings.Join(c.lines, "\n") + "\n"
		must := rule.New(t, c.rule).Given("stream", "%s", abridge(stream))
		for _, arrival := range []struct {
			name string
			r    io.Reader
		}{
			{"at once", strings.NewReader(stream)},
			{"byte by byte", iotest.OneByteReader(strings.NewReader(stream))},
			{"in halves", iotest.HalfReader(strings.NewReader(stream))},
			{"with the end in the last piece", iotest.DataErrReader(strings.NewReader(stream))},
		} {
			requireLines(must.Given("arrives", "%s", arrival.name), arrival.r, c.lines, io.EOF)
		}
	}
}

func TestLineReader_RejectsHalfALine(t *testing.T) {
	rule.Is(t, "a stream that ends or fails in the middle of a line yields an error instead of the partial line")

	for _, half := range []string{"b", strings.Repeat("b", 5000)} {
		stream := "a\n" + half
		must := rule.New(t, "a partial line at the end of a stream is neither a request nor a clean EOF").
			Given("stream", "%s", abridge(stream))
		requireLines(must.Given("then", "it ends"), strings.NewReader(stream), []string{"a"}, io.ErrUnexpectedEOF)

		must = rule.New(must,
			"an error from the underlying stream is returned unchanged").Given("then", "a read times out")
		failing := io.MultiReader(strings.NewReader(stream), iotest.ErrReader(iotest.ErrTimeout))
		requireLines(must, failing, []string{"a"}, iotest.ErrTimeout)
	}
}

func TestLineReader_EnforcesTheLimit(t *testing.T) {
	must := rule.New(t, "a line, including its newline, may reach the size limit but not exceed it").
		Given("MaxLine", "%d", MaxLine)

	longest := strings.Repeat("x", MaxLine-1)
	stream := longest + "\n" + longest + "x\n"
	must = must.Given("stream", "%s", abridge(stream))

	requireLines(must, strings.NewReader(stream), []string{longest}, ErrLineTooLong)
}

func TestLineReader_RejectsEndlessLines(t *testing.T) {
	must := rule.New(t, "a line that never ends can use only a bounded amount of the server's memory").
		Given("stream", "xxx… without an end or a newline")

	const buffer = 4096 // the size of the LineReader's buffer
	var e endless
	_, err := NewLineReader(&e).Next()

	require.True(must, e.read <= MaxLine+buffer,
		"the reader collected %d bytes; it must give up as soon as it has more than %d", e.read, MaxLine)
	require.True(must, errors.Is(err, ErrLineTooLong), "the error is %v; it must be ErrLineTooLong", err)
}

func FuzzLineReader(f *testing.F) {
	f.Add([]byte("a\nb\n\n\nc"), 1)
	f.Add(bytes.Repeat([]byte("x"), 9000), 7)

	f.Fuzz(func(t *testing.T, stream []byte, piece int) {
		piece = max(1, piece%8192)
		lines, err := readAll(&pieces{stream, piece})

		whole := stream
		half := []byte(nil)
		if end := bytes.LastIndexByte(stream, '\n'); end < len(stream)-1 {
			whole = stream[:end+1]
			half = stream[end+1:]
		}
		if half == nil {
			require.Equal(t, io.EOF, err)
		} else {
			require.Equal(t, io.ErrUnexpectedEOF, err)
		}

		joined := strings.Join(lines, "\n")
		if len(lines) > 0 {
			joined += "\n"
		}
		require.Equal(t, string(whole), joined)
	})
}

// readAll reads lines until it hits an error.
func readAll(r io.Reader) (lines []string, err error) {
	l := NewLineReader(r)
	for {
		line, err := l.Next()
		if err != nil {
			return lines, err
		}
		lines = append(lines, string(line))
	}
}

// abridge quotes text and abbreviates long runs of the same byte, as in "a\n[5000 × b]".
func abridge(text string) string {
	var short strings.Builder
	for text != "" {
		first := text[:1]
		run := len(text) - len(strings.TrimLeft(text, first))
		if run > 20 {
			fmt.Fprintf(&short, "[%d × %s]", run, first)
		} else {
			short.WriteString(text[:run])
		}
		text = text[run:]
	}
	return fmt.Sprintf("%.200q", short.String())
}

// requireLines checks that Next returns the given lines and then fails with end.
func requireLines(t testing.TB, r io.Reader, lines []string, end error) {
	t.Helper()
	l := NewLineReader(r)
	for i, want := range lines {
		line, err := l.Next()
		require.True(t, err == nil,
			"for line %d, Next returned the error %q; it must return %s", i+1, err, abridge(want))
		require.True(t, string(line) == want, "line %d is %s; it must be %s", i+1, abridge(string(line)), abridge(want))
	}

	if end == io.EOF {
		t = rule.New(t, "a stream that ends right after a newline yields a clean EOF")
	}
	line, err := l.Next()
	require.Error(t, err,
		"at the end, Next returned the line %s; it must return the error %q", abridge(string(line)), end)
	if end == ErrLineTooLong { // callers check for this error with errors.Is, so Next may wrap it
		require.True(t, errors.Is(err, end),
			"at the end, Next returned the error %q; it must return %q, or an error that wraps it", err, end)
		require.False(t, errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF),
			"at the end, Next returned the error %q; the error for a line that is too long must not wrap io.EOF or "+
				"io.ErrUnexpectedEOF", err)
		return
	}
	require.True(t, err == end, "at the end, Next returned the error %q; it must return %q itself", err, end)
}

// endless simulates a client that never sends a newline. It counts the bytes read from it and eventually returns an
// error, so that a LineReader without a limit can't exhaust the test's memory.
type endless struct{ read int }

func (e *endless) Read(b []byte) (int, error) {
	if e.read > 8*MaxLine {
		return 0, io.ErrClosedPipe
	}
	for i := range b {
		b[i] = 'x'
	}
	e.read += len(b)
	return len(b), nil
}

// pieces is a reader that returns at most n bytes per call.
type pieces struct {
	rest []byte
	n    int
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.rest) == 0 {
		return 0, io.EOF
	}
	n := copy(b, p.rest[:min(p.n, len(p.rest))])
	p.rest = p.rest[n:]
	return n, nil
}
