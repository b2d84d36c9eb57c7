package prompt

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/term"
)

// edit types the pieces of input into the line editor, with a pause before each, and returns the first line.
func edit(t *testing.T, pause time.Duration, pieces ...string) (line string) {
	synctest.Test(t, func(*testing.T) {
		terminal, keys := io.Pipe()
		go func() {
			defer keys.Close()
			for _, piece := range pieces {
				time.Sleep(pause)
				io.WriteString(keys, piece)
			}
		}()

		line, _ = term.NewTerminal(screen{&keyboard{terminal: terminal}, io.Discard}, "").ReadLine()
	})
	return line
}

func TestKeyboard_UnknownKeyTakesNoLaterKey(t *testing.T) {
	for name, key := range map[string]string{
		"Esc":                     "\x1b",
		"Esc twice":               "\x1b\x1b",
		"Alt-1":                   "\x1b1",
		"Alt-é":                   "\x1bé",
		"Alt-[":                   "\x1b[",
		"Alt-Shift-O":             "\x1bO",
		"F1":                      "\x1bOP",
		"F1 on the Linux console": "\x1b[[A",
		"Page Up":                 "\x1b[5~",
		"Shift-Delete in rxvt":    "\x1b[3$",
	} {
		for _, next := range []string{"2", "b", "[", "D", " "} {
			assert.Equal(t, "x"+next, edit(t, time.Second, "x", key, next, "\r"), name)
		}
		assert.Equal(t, "x", edit(t, time.Second, "x"+key+"\r"), "%s, with Enter right behind it", name)
	}
}

func TestKeyboard_KeepsKeysTypedAheadAfterEsc(t *testing.T) {
	assert.Equal(t, "status", edit(t, 0, "\x1bsta\x1b[5~tus\r"))
}

func TestKeyboard_EditsLikeShell(t *testing.T) {
	for want, spellings := range map[string][]string{
		"_put key value": {"\x1b[H", "\x1bOH", "\x1b[1~", "\x1b[7~"},
		"put key value_": {"\x1b[F", "\x1bOF", "\x1b[4~", "\x1b[8~"},
		"put _key value": {"\x1b[1;3D", "\x1b[1;5D", "\x1bb", "\x1b\x1b[D"},
		"put key _value": {"\x1b[1;3C", "\x1b[1;5C", "\x1bf", "\x1b\x1b[C"},
		"put _y value":   {"\x1b\x7f", "\x1b\b"},
		"put ke_ value":  {"\x1b[3~"},
	} {
		for _, key := range spellings {
			got := edit(t, time.Second, "put key value", strings.Repeat(left, len("y value")), key, "_\r")
			assert.Equal(t, want, got, "%q", key)
		}
	}
}

func TestKeyboard_HalfOfCharacterDoesNotDelayEnter(t *testing.T) {
	assert.Equal(t, "x", edit(t, 0, "x"+"日"[:2]+"\r"))
}

func TestKeyboard_JoinsSplitSequence(t *testing.T) {
	assert.Equal(t, "get _é", edit(t, time.Millisecond, "get \xc3", "\xa9\x1b", "[1", ";5", "D_\r"))
}
