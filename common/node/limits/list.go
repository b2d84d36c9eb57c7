package limits

import (
	"bytes"

	"github.com/go-json-experiment/json/jsontext"
)

// maxTokens is how many names, values and brackets a request may have. A list of 32 members has 258.
const maxTokens = 1000

// HasLongList reports whether a line of JSON has too many tokens to be decoded. Once decoded, a list of empty objects
// takes a hundred times the memory of its text.
func HasLongList(line []byte) bool {
	if bytes.Count(line, []byte(",")) < maxTokens/4 {
		return false // so that few lines are read twice
	}

	decoder := jsontext.NewDecoder(bytes.NewBuffer(line))
	for range maxTokens + 1 {
		if _, err := decoder.ReadToken(); err != nil {
			return false
		}
	}
	return true
}
