package typo

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestHint_SuggestsOnlySimilarValidNames(t *testing.T) {
	valid := strings.Fields("put get cut delete status restart reset y -v -id")
	for word, want := range map[string]string{
		"PUT": "put", "set": "put", "start": "restart", "del": "delete", "res": "restart or reset",
		"stauts": "status", "statsu": "status", "staus": "status", "statuss": "status", "ststus": "status",
		"-V": "-v", "-i": "-id",
	} {
		assert.Equal(t, "did you mean "+want+"?", Hint(word, valid, "no idea"), word)
	}
	for _, word := range []string{"", "x", "é", "frob", "stop", "-5", "-5v"} {
		assert.Equal(t, "no idea", Hint(word, valid, "no idea"), word)
	}
}
