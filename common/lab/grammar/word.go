package grammar

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxRepeated is how much of a command a message repeats, in characters.
const maxRepeated = 80

// A Word is one word of a command. In double quotes it's a Go string, which may have spaces.
type Word struct {
	Text   string
	quoted bool
}

// Is reports whether the word is a keyword. A word in quotes never is.
func (w Word) Is(keyword string) bool { return !w.quoted && w.Text == keyword }

// Split splits a text into words. It fails if the text isn't UTF-8, or if a quote isn't closed.
func Split(text string) ([]Word, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("this is not valid UTF-8, which keys and values must be")
	}

	var words []Word
	text = strings.TrimSpace(text)
	for text != "" {
		w, rest, err := cutWord(text)
		if err != nil {
			return nil, err
		}
		words = append(words, w)
		text = strings.TrimSpace(rest)
	}
	return words, nil
}

// cutWord reads the word with which a text begins.
func cutWord(text string) (w Word, rest string, err error) {
	if strings.HasPrefix(text, "'") {
		return Word{}, "", fmt.Errorf(`single quotes mean nothing here; write "a b", or "'a'" to keep them: %s`,
			Shorten(text))
	}
	if !strings.HasPrefix(text, `"`) {
		end := strings.IndexFunc(text, unicode.IsSpace)
		if end < 0 {
			end = len(text)
		}
		return Word{Text: text[:end]}, text[end:], nil
	}

	literal, err := strconv.QuotedPrefix(text)
	rest = text[len(literal):]
	next, _ := utf8.DecodeRuneInString(rest)
	wordEnds := rest == "" || unicode.IsSpace(next)
	if err != nil || !wordEnds {
		return Word{}, "", fmt.Errorf(`this text needs a closing quote, and a space after it: %s; `+
			`between quotes, write \" for " and \\ for \`, Shorten(text))
	}

	value, _ := strconv.Unquote(literal)
	if !utf8.ValidString(value) {
		return Word{}, "", fmt.Errorf(`%s is not valid UTF-8; write é or \u00e9, not \xe9`, Shorten(literal))
	}
	return Word{Text: value, quoted: true}, rest, nil
}

// Join writes words so that Split can read them back.
func Join(words []Word) string {
	var parts []string
	for _, w := range words {
		if w.quoted {
			parts = append(parts, Quote(w.Text))
		} else {
			parts = append(parts, w.Text)
		}
	}
	return strings.Join(parts, " ")
}

// Texts returns the text of each word.
func Texts(words []Word) (texts []string) {
	for _, w := range words {
		texts = append(texts, w.Text)
	}
	return texts
}

// reserved are words with a meaning in an answer or an outcome.
var reserved = []string{"absent", "ok", "error", "swapped", "not", "nothing", "...", "=>", "|"}

// Quote writes a key, a value or a path as one word that can be read back, in quotes if necessary.
func Quote(s string) string {
	if s == "" || slices.Contains(reserved, s) {
		return strconv.Quote(s)
	}

	beginsWithMark := strings.ContainsAny(s[:1], "#@>'")
	if beginsWithMark || strings.ContainsFunc(s, needsQuotes) {
		return strconv.Quote(s)
	}
	return s
}

func needsQuotes(r rune) bool { return r == '"' || unicode.IsSpace(r) || !strconv.IsPrint(r) }

// Shorten returns the first 80 characters of a text, for a message.
func Shorten(s string) string {
	if runes := []rune(s); len(runes) > maxRepeated {
		return string(runes[:maxRepeated]) + "..."
	}
	return s
}
