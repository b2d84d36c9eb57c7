// Package backup defines the format of an export, and loads keys into a store without overwriting newer values.
//
// An export is a series of JSON objects, one per line:
//
//	{"format":"kv export","version":1,"cluster":"8a21b004f92339ed","prefix":"","index":42}
//	{"key":"/app/color","value":"red"}
//	{"keys":1,"sha256":"..."}
//
// The last line proves that the export is complete. Its checksum covers the decoded strings instead of the file's
// bytes, so an export survives a change of its line ends or its encoding. The lines in between are also valid on their
// own, so that people can write or filter them.
package backup

import (
	"bufio"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"io"

	"github.com/go-json-experiment/json"
)

const (
	formatName = "kv export"
	// Version is the version of the format.
	Version = 1
)

// A Pair is a key and its value.
type Pair struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// A Header says what an export holds.
type Header struct {
	Cluster string `json:"cluster"`
	Prefix  string `json:"prefix"` // the export has every key that starts with this
	Index   uint64 `json:"index"`  // the export reflects no log entry after this index
	// FromLog marks an export that was read from a log file, and may include writes that were never committed.
	FromLog bool `json:"from_log,omitzero"`
}

type firstLine struct {
	Format  string `json:"format"`
	Version int    `json:"version"`
	Header
}

type lastLine struct {
	Keys   int    `json:"keys"`
	SHA256 string `json:"sha256"`
}

// A tally computes an export's last line. The checksum covers the cluster, the prefix, and each key and value, in that
// order. Each string is preceded by its length in bytes, as a 32-bit big-endian number.
type tally struct {
	keys   int
	hash   hash.Hash
	buffer []byte
}

func newTally(h Header) *tally {
	t := &tally{hash: sha256.New()}
	t.sum(h.Cluster)
	t.sum(h.Prefix)
	return t
}

func (t *tally) add(p Pair) {
	t.keys++
	t.sum(p.Key)
	t.sum(p.Value)
}

func (t *tally) sum(s string) {
	t.buffer = binary.BigEndian.AppendUint32(t.buffer[:0], uint32(len(s)))
	t.buffer = append(t.buffer, s...)
	t.hash.Write(t.buffer)
}

func (t *tally) lastLine() lastLine {
	return lastLine{Keys: t.keys, SHA256: hex.EncodeToString(t.hash.Sum(nil))}
}

// A Writer writes an export.
type Writer struct {
	out   *bufio.Writer
	tally *tally
}

// NewWriter begins an export on w.
func NewWriter(w io.Writer, h Header) (*Writer, error) {
	e := &Writer{out: bufio.NewWriterSize(w, 64<<10), tally: newTally(h)}
	return e, e.writeLine(firstLine{Format: formatName, Version: Version, Header: h})
}

// Write adds a key to the export.
func (w *Writer) Write(p Pair) error {
	w.tally.add(p)
	return w.writeLine(&p)
}

// Finish completes the export. Without this, no [Reader] accepts it.
func (w *Writer) Finish() error {
	if err := w.writeLine(w.tally.lastLine()); err != nil {
		return err
	}
	return w.out.Flush()
}

func (w *Writer) writeLine(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return err
	}
	line = append(line, '\n')

	if len(line) > w.out.Available() { // pass on only whole lines
		if err := w.out.Flush(); err != nil {
			return err
		}
	}
	_, err = w.out.Write(line)
	return err
}
