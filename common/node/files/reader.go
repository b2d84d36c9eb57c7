package files

import (
	"bufio"
	"fmt"
	"io"
	"math"
)

// A Reader reads a log from its beginning. Each result has memory of its own, so that a part which is kept doesn't
// keep the whole file. After an error the file seems to end, and Damaged and Rest return that error.
type Reader struct {
	log      *LogFile
	buffered *bufio.Reader
	offset   int64
	err      error
}

// NewReader returns a reader at the beginning of the log.
func (l *LogFile) NewReader() *Reader {
	all := io.NewSectionReader(l, 0, math.MaxInt64)
	return &Reader{log: l, buffered: bufio.NewReaderSize(all, 16<<10)}
}

// Line returns the next line with its newline. The last one may have none, and after that they're empty.
func (r *Reader) Line() []byte {
	return r.read(func() ([]byte, error) { return r.buffered.ReadBytes('\n') })
}

// Bytes returns the next n bytes, or nothing if the file doesn't have that many.
func (r *Reader) Bytes(n int64) []byte {
	return r.read(func() ([]byte, error) {
		if n <= 0 || n > math.MaxInt64-r.offset {
			return nil, nil
		}
		if _, err := r.log.ReadAt(make([]byte, 1), r.offset+n-1); err != nil { // check before allocating n bytes
			return nil, err
		}

		text := make([]byte, n)
		_, err := io.ReadFull(r.buffered, text)
		return text, err
	})
}

// Rest returns all that hasn't been read yet, and the first error of any read.
func (r *Reader) Rest() ([]byte, error) {
	rest := r.read(func() ([]byte, error) { return io.ReadAll(r.buffered) })
	return rest, r.err
}

func (r *Reader) read(next func() ([]byte, error)) []byte {
	if r.err != nil {
		return nil
	}

	text, err := next()
	if err != nil && err != io.EOF {
		r.err = err
		return nil
	}
	r.offset += int64(len(text))
	return text
}

// Offset returns how many bytes have been read.
func (r *Reader) Offset() int64 { return r.offset }

// Damaged returns the error for a log in a state that no crash explains. If a read has failed, the log may only look
// damaged, and Damaged returns that error instead.
func (r *Reader) Damaged(format string, args ...any) error {
	if r.err != nil {
		return r.err
	}

	found := fmt.Sprintf(format, args...)
	return fmt.Errorf("%s: %s, so acknowledged data may be lost; %s", r.log.Path(), found, r.log.advice)
}
