package cli

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// progressInterval is the time between two updates of a progress line. A command that takes less shows none.
const progressInterval = 250 * time.Millisecond

// A progress is a line on a terminal that a long command keeps rewriting.
type progress struct {
	terminal io.Writer // nil if nothing is to be shown
	updated  time.Time
	width    int // of the text that is on the screen
}

// newProgress returns a progress line on standard error, which stays silent unless that is a terminal.
func (c *Call) newProgress() *progress {
	if !isTerminal(c.Stderr) {
		return &progress{}
	}
	return &progress{terminal: c.Stderr, updated: time.Now()}
}

// show replaces the line, unless that has just been done.
func (p *progress) show(format string, args ...any) {
	if p.terminal == nil || time.Since(p.updated) < progressInterval {
		return
	}

	text := fmt.Sprintf(format, args...)
	p.width = max(p.width, len(text))
	p.updated = time.Now()
	fmt.Fprintf(p.terminal, "\r%-*s", p.width, text)
}

// clear erases the line, to make room for other output.
func (p *progress) clear() {
	if p.width > 0 {
		fmt.Fprint(p.terminal, "\r"+strings.Repeat(" ", p.width)+"\r")
		p.width = 0
	}
}
