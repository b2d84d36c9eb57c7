// Package textfile reads text the way people's editors and shells save it: as UTF-8 or, after a byte order mark, as
// UTF-16, and with lines that end in LF, CR LF or CR. The result is always UTF-8 with LF and without the mark.
//
// Every text file that a user hands to one of our programs goes through this package. A stored value never does.
package textfile

import (
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

func decoder() transform.Transformer {
	return transform.Chain(unicode.BOMOverride(transform.Nop), new(lineEnds))
}

// NewReader returns a reader that decodes r. It returns nothing until three bytes have arrived or r has ended, so don't
// use it for a keyboard.
func NewReader(r io.Reader) io.Reader { return transform.NewReader(r, decoder()) }

// Decode decodes text that is already in memory.
func Decode(text []byte) []byte {
	decoded, _, _ := transform.Bytes(decoder(), text) // neither step rejects any input
	return decoded
}

// Read returns the decoded contents of the named file.
func Read(name string) ([]byte, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return Decode(text), nil
}

// lineEnds turns CR LF and CR into LF. It passes on a CR immediately, so a piped line doesn't wait for the next one.
type lineEnds struct{ afterCR bool }

func (l *lineEnds) Reset() { l.afterCR = false }

func (l *lineEnds) Transform(dst, src []byte, _ bool) (written, read int, err error) {
	for i, b := range src {
		if written == len(dst) {
			return written, i, transform.ErrShortDst
		}

		completesPair := l.afterCR && b == '\n'
		l.afterCR = b == '\r'
		if completesPair {
			continue
		}
		if b == '\r' {
			b = '\n'
		}
		dst[written] = b
		written++
	}
	return written, len(src), nil
}
