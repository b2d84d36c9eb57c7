package files

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
)

// NoChecksum reserves the space for a line's checksum, which covers the rest of the line and its newline.
const NoChecksum = "00000000 "

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Checksum returns the CRC-32C of text in hexadecimal.
func Checksum(text []byte) string { return formatChecksum(crc32.Checksum(text, castagnoli)) }

func formatChecksum(sum uint32) string { return fmt.Sprintf("%08x", sum) }

// AddChecksum fills in the checksum of a line that starts with NoChecksum.
func AddChecksum(line []byte) []byte {
	copy(line, Checksum(line[len(NoChecksum):]))
	return line
}

// EncodeLine returns text as a line with a checksum.
func EncodeLine(text []byte) []byte {
	return AddChecksum(fmt.Appendf(nil, "%s%s\n", NoChecksum, text))
}

// DecodeLine returns the text after the checksum and reports whether the line is complete and the checksum matches.
func DecodeLine(line []byte) (text []byte, intact bool) {
	sum, text, found := bytes.Cut(line, []byte(" "))
	return text, found && bytes.HasSuffix(text, []byte("\n")) && string(sum) == Checksum(text)
}

// IsTorn reports whether a crash could have left line as the first line of a log whose intact records end at the given
// offsets. After each record, a node overwrites that line with encode(end), so a torn write leaves a mixture of the
// lines for neighboring records. Any other line is damaged, or was written for records that are now missing.
func IsTorn(line []byte, ends []int64, encode func(end int64) []byte) bool {
	// One crash mixes two lines, and each further crash during the repair can add another. With many more, almost any
	// line would count as a mixture.
	const maxMixed = 4

	var recent [][]byte
	for _, end := range ends {
		recent = append(recent, encode(end))
		if len(recent) > maxMixed {
			recent = recent[1:]
		}
		if isMixture(line, recent) {
			return true
		}
	}
	return false
}

// isMixture reports whether each byte of line is found at the same position in one of the sources.
func isMixture(line []byte, sources [][]byte) bool {
	for i, b := range line {
		if !slices.ContainsFunc(sources, func(source []byte) bool { return source[i] == b }) {
			return false
		}
	}
	return true
}
