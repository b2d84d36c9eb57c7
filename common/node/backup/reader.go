package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/textfile"
)

// maxLine bounds the length of a line, in bytes. The longest key and value fit, even if every byte is escaped.
const maxLine = 1 << 20

// Limits holds the lengths of the longest key and the longest value that a store accepts, in bytes.
type Limits struct{ Key, Value int }

// A Reader reads an export, or plain lines of keys and values. Its errors give the line's number, and never quote the
// input, because any part of it may be a secret.
type Reader struct {
	lines  *bufio.Scanner
	limits Limits
	number int // of the current line

	pair     Pair
	keys     int
	tally    *tally // nil unless the input is an export
	complete bool   // whether the export's last line has been read
	err      error
}

// NewReader returns a reader for in.
func NewReader(in io.Reader, limits Limits) *Reader {
	lines := bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(make([]byte, 64<<10), maxLine)
	return &Reader{lines: lines, limits: limits}
}

// Next advances to the next key, and reports whether there is one. If there isn't, check Err.
func (r *Reader) Next() bool {
	for r.err == nil && r.lines.Scan() && r.lines.Err() == nil { // after a read error, the line may be cut off
		r.number++
		isPair, err := r.decode(bytes.TrimSpace(r.lines.Bytes()))
		if err != nil {
			r.err = fmt.Errorf("line %d: %w", r.number, err)
		}
		if isPair {
			return true
		}
	}
	return false
}

// Pair returns the current key and its value.
func (r *Reader) Pair() Pair { return r.pair }

// Err returns nil if the input that Next has read to its end was valid and complete.
func (r *Reader) Err() error {
	switch {
	case r.err != nil:
		return r.err
	case errors.Is(r.lines.Err(), bufio.ErrTooLong):
		return fmt.Errorf("line %d: the line is longer than %d bytes", r.number+1, maxLine)
	case r.lines.Err() != nil:
		return fmt.Errorf("line %d: %w", r.number+1, r.lines.Err())
	case r.tally != nil && !r.complete:
		return fmt.Errorf("line %d: the export ends here without its checksum, so it's incomplete", r.number)
	case r.tally == nil && r.keys == 0:
		return errors.New("the input is empty, so the program that wrote it may have failed")
	}
	return nil
}

// decode reads one line. If it holds a key, decode stores it in r.pair and returns true.
func (r *Reader) decode(line []byte) (isPair bool, err error) {
	if len(line) == 0 {
		return false, nil
	}
	if r.complete {
		return false, errors.New("the export has ended, but more follows; import one export at a time")
	}

	var p struct {
		Key   *string `json:"key"`
		Value *string `json:"value"`
	}
	if json.Unmarshal(line, &p, json.RejectUnknownMembers(true)) == nil && p.Key != nil && p.Value != nil {
		err := r.add(Pair{Key: *p.Key, Value: *p.Value})
		return err == nil, err
	}

	var fields map[string]any
	switch {
	case !utf8.Valid(line):
		return false, errors.New("this isn't valid UTF-8")
	case json.Unmarshal(line, &fields) != nil:
		return false, errors.New("this isn't one complete JSON object; the input may be damaged or cut off, " +
			"or it may need jq -c to put each object on a line of its own")
	case fields["format"] != nil:
		return false, r.begin(line)
	case fields["sha256"] != nil:
		return false, r.end(line)
	default:
		return false, errors.New(`a line must have exactly two fields, "key" and "value", and both must be strings`)
	}
}

func (r *Reader) add(p Pair) error {
	switch {
	case p.Key == "":
		return errors.New("the key is empty")
	case len(p.Key) > r.limits.Key:
		return fmt.Errorf("the key is %d bytes long; the limit is %d", len(p.Key), r.limits.Key)
	case len(p.Value) > r.limits.Value:
		return fmt.Errorf("the value is %d bytes long; the limit is %d", len(p.Value), r.limits.Value)
	}

	r.pair = p
	r.keys++
	if r.tally != nil {
		r.tally.add(p)
	}
	return nil
}

// begin reads an export's first line.
func (r *Reader) begin(line []byte) error {
	if r.keys > 0 || r.tally != nil {
		return errors.New("an export begins in the middle of the input; import one export at a time")
	}
	h, err := decodeHeader(line)
	r.tally = newTally(h)
	return err
}

// end checks an export's last line.
func (r *Reader) end(line []byte) error {
	const ifEdited = "if you've edited it on purpose, remove both its first and its last line"
	if r.tally == nil {
		return errors.New("an export ends here, but its first line is missing; " + ifEdited)
	}

	var found lastLine
	err := json.Unmarshal(line, &found, json.RejectUnknownMembers(true))
	switch {
	case err == nil && found.Keys != r.keys:
		return fmt.Errorf("the export should have %d keys, but has %d; %s", found.Keys, r.keys, ifEdited)
	case err != nil || found != r.tally.lastLine():
		return errors.New("the export doesn't match this checksum, so it's damaged; " + ifEdited)
	}
	r.complete = true
	return nil
}

// ReadHeader returns the header of the export that in holds.
func ReadHeader(in io.Reader) (Header, error) {
	lines := bufio.NewScanner(textfile.NewReader(in))
	if !lines.Scan() && lines.Err() != nil && !errors.Is(lines.Err(), bufio.ErrTooLong) {
		return Header{}, lines.Err()
	}
	return decodeHeader(lines.Bytes())
}

func decodeHeader(line []byte) (Header, error) {
	var first firstLine
	json.Unmarshal(line, &first) // a later version may have changed the other fields
	if first.Format == formatName && first.Version > Version {
		return Header{}, fmt.Errorf("the export has version %d, but this program reads version %d; use a newer one",
			first.Version, Version)
	}

	err := json.Unmarshal(line, &first, json.RejectUnknownMembers(true))
	if err != nil || first.Format != formatName || first.Version != Version {
		return Header{}, errors.New("an export's first line belongs here, but it's damaged or has been edited")
	}
	return first.Header, nil
}
