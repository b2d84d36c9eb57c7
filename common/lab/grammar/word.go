package grammar

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxRepeated is the maximum number of characters of input that an error message quotes.
const maxRepeated = 80

// A Word is one word of a command. A double-quoted word is a Go string literal and may contain spaces. A JSON object
// or array is also one word, whatever spaces it contains, and its text stays exactly as it was typed.
type Word struct {
	Text   string
	quoted bool
}

// Is reports whether the word is the given keyword. A quoted word never counts as a keyword.
func (w Word) Is(keyword string) bool { return !w.quoted && w.Text == keyword }

// isAtNode reports whether the word has the form @NODE.
func (w Word) isAtNode() bool { return !w.quoted && strings.HasPrefix(w.Text, "@") }

// Split splits text into words. It fails if the text isn't valid UTF-8 or is quoted incorrectly.
func Split(text string) ([]Word, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("the input is not valid UTF-8; keys and values must be UTF-8 text")
	}

	var words []Word
	text = strings.TrimSpace(text)
	for text != "" {
		w, rest, err := cutWord(text, isSend(words))
		if err != nil {
			return nil, err
		}
		words = append(words, w)
		text = strings.TrimSpace(rest)
	}
	return words, nil
}

// isSend reports whether words begin a "send" command, which may follow the prefixes that [Parse] removes.
func isSend(words []Word) bool {
	if len(words) > 2 && words[0].Is("after") {
		words = words[2:]
	}
	if len(words) > 1 && words[0].Is("wait") {
		words = words[1:]
	}
	return len(words) > 0 && words[0].Is("send")
}

// cutWord splits off the first word of text. isRequest is true if that word is an argument of "send".
func cutWord(text string, isRequest bool) (w Word, rest string, err error) {
	if strings.HasPrefix(text, "'") {
		return Word{}, "", fmt.Errorf(`%s starts with a single quote; `+
			`use double quotes instead, as in "a b" (or "'a'" to keep the single quotes)`,
			Shorten(text))
	}
	if !strings.HasPrefix(text, `"`) {
		word := unquotedPrefix(text, isRequest)
		return Word{Text: word}, text[len(word):], nil
	}

	literal, err := strconv.QuotedPrefix(text)
	rest = text[len(literal):]
	if err != nil || !endsWord(rest) {
		return Word{}, "", fmt.Errorf(`missing closing quote, or missing space after it: %s; `+
			`inside quotes, write \" for " and \\ for \`, Shorten(text))
	}

	value, _ := strconv.Unquote(literal)
	if !utf8.ValidString(value) {
		return Word{}, "", fmt.Errorf(`%s is not valid UTF-8; write é or \u00e9, not \xe9`, Shorten(literal))
	}
	return Word{Text: value, quoted: true}, rest, nil
}

// objectStart matches the start of a JSON object, even if its first name has the wrong quotes or none. It doesn't match
// an ordinary key or value that happens to begin with a brace, such as {user:1.
var objectStart = regexp.MustCompile(`^\{\s*(["'“]|\w+:\s)`)

// unquotedPrefix returns the first word of text, which doesn't start with a quote.
func unquotedPrefix(text string, isRequest bool) string {
	if value, ok := jsonPrefix(text); ok {
		return value
	}

	word := text
	if space := strings.IndexFunc(text, unicode.IsSpace); space >= 0 {
		word = text[:space]
	}

	// A request can't be a key or a value, so its opening brace always begins an object, whatever follows.
	isObject := objectStart.MatchString(text) || isRequest && strings.HasPrefix(text, "{")
	if isObject && leavesBracketOpen(word) {
		return malformedObjectPrefix(text)
	}
	return word
}

// jsonPrefix returns the first word of text if that word is a valid JSON object or array.
func jsonPrefix(text string) (word string, ok bool) {
	if !startsWithBracket(text) {
		return "", false
	}

	var value json.RawMessage
	err := json.NewDecoder(strings.NewReader(text)).Decode(&value)
	return string(value), err == nil && endsWord(text[len(value):])
}

var finalAtNode = regexp.MustCompile(`\s+@\w+$`)

// malformedObjectPrefix returns the mistyped JSON object at the start of text, so that "send" can show what a node says
// about it. No parser can tell where such an object ends, so we assume that it's at the first closing brace before a
// space, or else at the end of the arguments.
func malformedObjectPrefix(text string) string {
	if object, _, found := strings.Cut(text, "} "); found {
		return object + "}"
	}
	return finalAtNode.ReplaceAllString(text, "")
}

// endsWord reports whether a word may end where rest begins.
func endsWord(rest string) bool {
	next, _ := utf8.DecodeRuneInString(rest)
	return rest == "" || unicode.IsSpace(next)
}

func startsWithBracket(s string) bool { return strings.HasPrefix(s, "{") || strings.HasPrefix(s, "[") }

// leavesBracketOpen reports whether s looks like the first part of a JSON object or array. A key such as {user}:1
// doesn't.
func leavesBracketOpen(s string) bool {
	opened := strings.Count(s, "{") + strings.Count(s, "[")
	closed := strings.Count(s, "}") + strings.Count(s, "]")
	return startsWithBracket(s) && opened > closed
}

// Join joins words into a line that Split can parse again.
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

// reserved lists the words that have a special meaning in answers and outcomes.
var reserved = []string{"absent", "ok", "error", "swapped", "not", "nothing", "...", "|"}

// Quote formats a key, a value or a path as a single word, adding quotes if it would otherwise be misread.
func Quote(s string) string {
	if s == "" || slices.Contains(reserved, s) {
		return strconv.Quote(s)
	}

	beginsWithMark := strings.ContainsAny(s[:1], "#@>'") || strings.HasPrefix(s, "=>")
	if beginsWithMark || leavesBracketOpen(s) || strings.ContainsFunc(s, needsQuotes) {
		return strconv.Quote(s)
	}
	return s
}

func needsQuotes(r rune) bool { return r == '"' || unicode.IsSpace(r) || !strconv.IsPrint(r) }

// Shorten truncates s to 80 characters for use in a message, and marks the cut with "...".
func Shorten(s string) string { return ShortenTo(s, maxRepeated) }

// ShortenTo is like Shorten, but keeps up to limit characters.
func ShortenTo(s string, limit int) string {
	if runes := []rune(s); len(runes) > limit {
		return string(runes[:limit]) + "..."
	}
	return s
}
