package prompt

import (
	"io"
	"os"

	"golang.org/x/term"
)

// A Style marks text on a terminal.
type Style struct{ colours bool }

// StyleOf returns the style for an output, which has colours if it's a terminal whose user wants them
// (https://no-color.org).
func StyleOf(out io.Writer) Style {
	return Style{colours: IsScreen(out) && os.Getenv("NO_COLOR") == ""}
}

// IsTerminal reports whether w is a file that is a terminal.
func IsTerminal(w io.Writer) bool {
	f, isFile := w.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

// IsScreen reports whether w is a terminal that takes escape sequences, such as colours. On Windows, it turns them on.
func IsScreen(w io.Writer) bool {
	return IsTerminal(w) && enableEscapes(w.(*os.File))
}

// Good makes a text green.
func (s Style) Good(text string) string { return s.mark("32", text) }

// Bad makes a text red.
func (s Style) Bad(text string) string { return s.mark("31", text) }

func (s Style) dim(text string) string { return s.mark("2", text) }

func (s Style) mark(code, text string) string {
	if !s.colours || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}
