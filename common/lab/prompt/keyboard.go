package prompt

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// The line editor treats Ctrl-C as the end of input, so we send it clearKey (Ctrl-G) instead.
const clearKey = '\a'

// These keys are spelled the way the line editor expects them.
const (
	up         = "\x1b[A"
	down       = "\x1b[B"
	right      = "\x1b[C"
	left       = "\x1b[D"
	home       = "\x1b[H"
	end        = "\x1b[F"
	wordRight  = "\x1b[1;3C"
	wordLeft   = "\x1b[1;3D"
	deleteKey  = "\x1b[3~"
	deleteWord = "\x17"
)

// editorKeys maps what terminals send for a special key to the line editor's spelling of that key.
var editorKeys = map[string]string{
	up: up, down: down, right: right, left: left, home: home, end: end,
	wordRight: wordRight, wordLeft: wordLeft, deleteKey: deleteKey,

	"\x1bOA": up, "\x1bOB": down, "\x1bOC": right, "\x1bOD": left, "\x1bOH": home, "\x1bOF": end, // application mode
	"\x1b[1~": home, "\x1b[4~": end, // tmux, screen and the Linux console
	"\x1b[7~": home, "\x1b[8~": end, // rxvt
	"\x1b[1;5C": wordRight, "\x1b[1;5D": wordLeft, // Ctrl with an arrow
	"\x1bf": wordRight, "\x1bb": wordLeft, // Alt-F and Alt-B, which macOS also sends for Option with an arrow
	"\x1b\x1b[C": wordRight, "\x1b\x1b[D": wordLeft, // Option with an arrow, if Option is set to send Esc
	"\x1b\x7f": deleteWord, "\x1b\b": deleteWord, // Alt-Backspace

	"\x03": string(clearKey), // Ctrl-C
}

var (
	// specialKey matches Ctrl-C, or Esc and whatever belongs to it: the rest of an escape sequence, or the key that was
	// pressed with Alt.
	specialKey = regexp.MustCompile(`\x03|\x1b+(?:(?:\[\[?|O)[0-?]*[$@-~]?|\x08|[^\x00-\x1f])?`)

	// unfinishedKey matches the beginning of an escape sequence at the end of the input.
	unfinishedKey = regexp.MustCompile(`\x1b(?:[\[O][0-?]{0,16})?$`)
)

// maxGap is the longest pause within an escape sequence. Whatever arrives later is a new key.
const maxGap = 50 * time.Millisecond

// A keyboard is a reader that translates special keys for the line editor, and drops the ones that it doesn't know.
// Given an unknown escape sequence, the editor would discard all input up to and including the next letter.
type keyboard struct {
	terminal   io.Reader
	unfinished string // either a key such as Esc, or the first part of a sequence that was split between two reads
	partial    string // the first bytes of a character that was split between two reads
	translated bytes.Buffer
}

func (k *keyboard) Read(b []byte) (int, error) {
	for k.translated.Len() == 0 {
		began := time.Now()
		n, err := k.terminal.Read(b)
		if n == 0 {
			return 0, err
		}

		typed := k.wholeCharacters(k.partial + string(b[:n]))
		wasWaiting := time.Since(began) < maxGap
		if wasWaiting {
			typed = k.unfinished + typed
		}
		k.unfinished = unfinishedKey.FindString(typed)
		k.translated.WriteString(translate(typed, wasWaiting))
	}
	return k.translated.Read(b)
}

// wholeCharacters keeps a partial character at the end of typed for the next read, and drops any other invalid bytes.
// The editor would drop them too, but it would then wait for another key before it handled the rest of the line.
func (k *keyboard) wholeCharacters(typed string) string {
	k.partial = typed
	for utf8.FullRuneInString(k.partial) {
		k.partial = k.partial[1:]
	}
	return strings.ToValidUTF8(typed, "")
}

// translate replaces the special keys in typed. A terminal sends Alt-S as Esc and S together, but keys that were typed
// while a command ran arrive together too. So if the input was already waiting, the S counts as a key of its own.
func translate(typed string, wasWaiting bool) string {
	return specialKey.ReplaceAllStringFunc(typed, func(key string) string {
		rest := strings.TrimLeft(key, "\x1b")
		if wasWaiting && editorKeys[key] == "" && !strings.ContainsAny(rest, "[O") {
			return rest
		}
		return editorKeys[key]
	})
}
