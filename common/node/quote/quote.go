// Package quote formats users' text for messages, terminals and shells, so that none of them takes it for anything but
// text.
package quote

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

// Short returns s as a Go string literal. If s is longer than limit characters, it is cut there, and "..." follows the
// closing quote, where it can't be part of the string.
func Short(s string, limit int) string {
	length := 0
	for i := range s {
		if length == limit {
			return strconv.Quote(s[:i]) + "..."
		}
		length++
	}
	return strconv.Quote(s)
}

// Printable escapes characters that could control the terminal or hide text. Tabs and newlines are left alone.
func Printable(s string) string {
	var b strings.Builder
	for _, r := range s {
		isLayout := r == '\n' || r == '\t'
		if isLayout || unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// Shell quotes s, if necessary, so that any POSIX shell reads it as one word, in any locale. The result is safe to
// print on a terminal. s must be valid UTF-8 without a NUL byte, which no argument can contain.
func Shell(s string) string {
	if plainWord.MatchString(s) {
		return s
	}

	var b strings.Builder
	for _, r := range s {
		switch {
		case r == '\'':
			b.WriteString(`'\''`)
		case unicode.IsPrint(r), r == '\n': // $(...) would drop a newline
			b.WriteRune(r)
		default: // dash has no $'...'
			fmt.Fprintf(&b, `'"$(printf '%s')"'`, octal(string(r)))
		}
	}
	return "'" + b.String() + "'"
}

// octal returns an escape for each byte of s, in the only form that every printf understands.
func octal(s string) (escapes string) {
	for _, b := range []byte(s) {
		escapes += fmt.Sprintf(`\%03o`, b)
	}
	return escapes
}
