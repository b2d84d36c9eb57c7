package files

import (
	"bufio"
	"fmt"
	"io"
	"math"
)

// A Reader reads a log sequentially. Each result is allocated separately, so retaining one doesn't keep the whole file
// in memory. After an error, reads behave as if the file had ended, and Damaged and Rest return the error.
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

// Line returns the next line, including its newline, which the last line may lack. At the end of the file it returns an
// empty slice.
func (r *Reader) Line() []byte {
	return r.read(func() ([]byte, error) { return r.buffered.ReadBytes('\n') })
}

// Bytes returns the next n bytes, or nil if fewer than n remain.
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

// Rest returns the remainder of the file and the first error that any read encountered.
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

// Damaged returns an error for corruption that a crash could not have caused. If an earlier read failed, the log may
// only appear to be damaged, so Damaged returns the read error instead.
func (r *Reader) Damaged(format string, args ...any) error {
	if r.err != nil {
		return r.err
	}

	found := fmt.Sprintf(format, args...)
	return fmt.Errorf("%s: %s, so acknowledged data may be lost; %s", r.log.Path(), found, r.log.advice.Lost)
}
