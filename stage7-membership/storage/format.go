package storage

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"

	"raftworkbook/stage7-membership/raft"
)

// logVersion is the version of the file format. It changes whenever the files get a new kind of content.
const logVersion = 12

// A header says which node a file belongs to.
type header struct {
	Version int    `json:"version"`
	Node    string `json:"node"` // its name
	// FirstID is the node's ID before any recovery. It tells the files of two nodes with one name apart.
	FirstID string `json:"directory"`
}

// A record is what one Save writes. Merged, all records are the saved state.
type record struct {
	Identity *Identity `json:"identity,omitempty"`
	*raft.HardState
	// NeededSnapshot says that a snapshot up to this index, from the leader, replaces all earlier entries.
	NeededSnapshot raft.Index   `json:"snapshot,omitempty"`
	Entries        []raft.Entry `json:"entries,omitempty"`
}

// appendRecord appends a record to line, as JSON and with a newline. It leaves the entries to appendEntry, because
// json.Marshal would change the spaces and escapes in their commands, and take more than ten times as long.
func appendRecord(line []byte, r record) []byte {
	entries := r.Entries
	r.Entries = nil
	others := marshal(r)
	others = others[1 : len(others)-1] // without the braces

	line = append(line, '{')
	if len(others) > 0 {
		line = append(line, others...)
		line = append(line, ',')
	}

	line = append(line, `"entries":[`...)
	for i, e := range entries {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendEntry(line, e)
	}
	return append(line, "]}\n"...)
}

// appendEntry appends an entry as JSON, with its command as it is.
func appendEntry(line []byte, e raft.Entry) []byte {
	line = append(line, `{"index":`...)
	line = strconv.AppendUint(line, uint64(e.Index), 10)
	line = append(line, `,"term":`...)
	line = strconv.AppendUint(line, uint64(e.Term), 10)
	if len(e.Command) > 0 {
		line = append(line, `,"command":`...)
		line = append(line, e.Command...)
	}
	if e.Config != nil {
		line = append(line, `,"config":`...)
		line = append(line, marshal(e.Config)...)
	}
	return append(line, '}')
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // v has only numbers, strings and the like
	}
	return text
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
	return addChecksum(fmt.Appendf(nil, "%s%s\n", noChecksum, marshal(v)))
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
