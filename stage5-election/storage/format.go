package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"

	"raftworkbook/stage5-election/raft"
)

// logVersion is the version of the file format. It changes whenever the files get a new kind of content.
const logVersion = 7

// A header says which node a file belongs to.
type header struct {
	Version int    `json:"version"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
}

// A record is what one Save writes. Merged, all records are the saved state.
type record struct {
	*raft.HardState
	Entries []raft.Entry `json:"entries,omitempty"`
}

// appendRecord appends a record as JSON. It copies commands as they are, which must be JSON without newlines. That's
// ten times as fast as json.Marshal.
func appendRecord(line []byte, hard *raft.HardState, entries []raft.Entry) []byte {
	line = append(line, '{')
	if hard != nil {
		text, err := json.Marshal(hard)
		if err != nil {
			panic(err)
		}
		line = append(append(line, text[1:len(text)-1]...), ',') // without its braces
	}
	line = append(line, `"entries":[`...)
	for i, e := range entries {
		if i > 0 {
			line = append(line, ',')
		}
		line = strconv.AppendUint(append(line, `{"index":`...), uint64(e.Index), 10)
		line = strconv.AppendUint(append(line, `,"term":`...), uint64(e.Term), 10)
		if len(e.Command) > 0 {
			line = append(append(line, `,"command":`...), e.Command...)
		}
		line = append(line, '}')
	}
	return append(line, "]}\n"...)
}

// noChecksum reserves the space for a line's checksum.
const noChecksum = "00000000 "

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of text in hexadecimal.
func checksum(text []byte) string { return fmt.Sprintf("%08x", crc32.Checksum(text, castagnoli)) }

// addChecksum fills in the checksum of a line that starts with noChecksum.
func addChecksum(line []byte) []byte {
	copy(line, checksum(line[len(noChecksum):]))
	return line
}

// encodeLine returns v as a line with a checksum.
func encodeLine(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return addChecksum(fmt.Appendf(nil, "%s%s\n", noChecksum, text))
}

// decodeLine returns the text after the checksum, and whether the checksum is right.
func decodeLine(line []byte) (text []byte, ok bool) {
	sum, text, ok := bytes.Cut(line, []byte(" "))
	return text, ok && string(sum) == checksum(text)
}

// decodeHeader decodes the first line of the file at path into h.
func decodeHeader(path string, file []byte, h any) error {
	text, ok := decodeLine(firstLine(file))
	err := json.Unmarshal(text, h)
	if !ok || err != nil {
		return damaged(path, "its header is damaged")
	}
	return nil
}

// firstLine returns the first line of text with its newline, or nothing if there's no newline.
func firstLine(text []byte) []byte { return text[:bytes.IndexByte(text, '\n')+1] }
