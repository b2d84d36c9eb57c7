package prompt

import (
	"io"
	"os"

	"golang.org/x/term"
)

// A Style colors text for a terminal.
type Style struct{ colours bool }

// StyleOf returns the style to use for out. Colors are enabled if out is a screen and NO_COLOR isn't set
// (https://no-color.org).
func StyleOf(out io.Writer) Style {
	return Style{colours: IsScreen(out) && os.Getenv("NO_COLOR") == ""}
}

// IsTerminal reports whether w is connected to a terminal.
func IsTerminal(w io.Writer) bool {
	f, isFile := w.(*os.File)
	return isFile && term.IsTerminal(int(f.Fd()))
}

// IsScreen reports whether w is a terminal that supports escape sequences, such as colors. On Windows, it also enables
// them. An editor's shell window usually doesn't support them, and says so by setting TERM to dumb.
func IsScreen(w io.Writer) bool {
	return IsTerminal(w) && os.Getenv("TERM") != "dumb" && enableEscapes(w.(*os.File))
}

// Good colors text green.
func (s Style) Good(text string) string { return s.mark("32", text) }

// Bad colors text red.
func (s Style) Bad(text string) string { return s.mark("31", text) }

func (s Style) dim(text string) string { return s.mark("2", text) }

func (s Style) mark(code, text string) string {
	if !s.colours || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}
