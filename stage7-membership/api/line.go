package api

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// ErrLineTooLong is the error for a line beyond the limit. The stream can't be used after it, because the end of that
// line is unknown.
var ErrLineTooLong = errors.New("line too long")

// A LineReader splits a stream into lines. TCP delivers a stream of bytes, so one line can come in many pieces, and one
// piece can hold many lines. The reader needs 4 KiB per connection, and more only while a longer line arrives.
type LineReader struct {
	r *bufio.Reader
}

// NewLineReader returns a reader of the lines in r.
func NewLineReader(r io.Reader) *LineReader {
	return &LineReader{r: bufio.NewReader(r)}
}

// Next returns the next line without its newline. The line is valid until the next call.
//
// The error is io.EOF at the end of the stream, and io.ErrUnexpectedEOF if the last line has no newline. Other errors
// are returned as they are.
func (l *LineReader) Next() ([]byte, error) {
	line, err := l.r.ReadSlice('\n')
	if err == bufio.ErrBufferFull {
		line, err = l.long(line)
	}

	switch {
	case err == io.EOF && len(line) > 0:
		return nil, io.ErrUnexpectedEOF
	case err != nil:
		return nil, err
	}
	return line[:len(line)-1], nil
}

// long completes a line that is longer than the buffer, and begins with head. Its results are like those of ReadSlice,
// but it gives up with ErrLineTooLong as soon as the line, counting its newline, has more than MaxLine bytes.
func (l *LineReader) long(head []byte) ([]byte, error) {
	line := bytes.Clone(head) // the next read overwrites the buffer
	for {
		piece, err := l.r.ReadSlice('\n')
		if len(line)+len(piece) > MaxLine {
			return nil, ErrLineTooLong
		}
		line = append(line, piece...)
		if err != bufio.ErrBufferFull {
			return line, err
		}
	}
}
