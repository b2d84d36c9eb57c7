package api

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// ErrLineTooLong is returned for a line longer than MaxLine. The stream can't be used afterwards, because the reader
// may have stopped in the middle of that line.
var ErrLineTooLong = errors.New("line too long")

// A LineReader splits a byte stream into lines. TCP doesn't preserve message boundaries, so one line can arrive in many
// pieces, and one piece can hold many lines. The reader uses a 4 KiB buffer and allocates more only for longer lines.
type LineReader struct {
	r *bufio.Reader
}

// NewLineReader returns a LineReader that reads from r.
func NewLineReader(r io.Reader) *LineReader {
	return &LineReader{r: bufio.NewReader(r)}
}

// Next returns the next line without its newline. The line is valid until the next call.
//
// The error is io.EOF at the end of the stream, and io.ErrUnexpectedEOF if the last line has no newline. Other errors
// are returned as they are. Don't call Next again after an error, because it may have discarded the start of a line.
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

// long reads the rest of a line that starts with head and doesn't fit in the buffer. It returns the whole line in the
// same form as ReadSlice, but fails with ErrLineTooLong as soon as the line, including its newline, exceeds MaxLine
// bytes.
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
