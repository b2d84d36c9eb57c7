package learn

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/prompt"
	"raftworkbook/common/lab/wording"
)

// A screen prints messages and shows progress dots while the reader waits. It's safe for concurrent use.
type screen struct {
	out      io.Writer
	colour   bool
	onClosed func() // called when a write to out fails; may be nil

	mu      sync.Mutex
	waiting bool // whether progress dots are being added to the last line
}

func newScreen(out io.Writer) *screen {
	return &screen{out: out, colour: prompt.IsScreen(out) && os.Getenv("NO_COLOR") == ""}
}

var colours = strings.NewReplacer("✓", "\x1b[1;32m✓\x1b[0m", "✗", "\x1b[1;31m✗\x1b[0m")

// say prints a message followed by a newline.
func (s *screen) say(format string, args ...any) {
	s.print(fmt.Sprintf(format, args...) + "\n")
}

// begin announces a slow operation and leaves the line open for progress dots.
func (s *screen) begin(format string, args ...any) {
	s.print(fmt.Sprintf(format, args...) + " .")
}

// endWait finishes the current line of progress dots, if there is one.
func (s *screen) endWait() {
	s.print("")
}

func (s *screen) print(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.waiting {
		text = "\n" + text
	}
	if s.colour {
		text = colours.Replace(text)
	}
	s.write(text)
	s.waiting = text != "" && !strings.HasSuffix(text, "\n")
}

func (s *screen) write(text string) {
	if _, err := io.WriteString(s.out, text); err != nil && s.onClosed != nil {
		s.onClosed()
	}
}

// showDots adds a dot for each second that the reader waits, until ctx ends.
func (s *screen) showDots(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
			s.dot()
		}
	}
}

func (s *screen) dot() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.waiting {
		s.write(".")
	}
}

// wrap wraps text to fit a terminal.
func wrap(text string) string { return wording.Wrap(text, grammar.ScreenWidth) }

// readLine returns a channel that delivers the next line of input, or is closed without a value at EOF. It doesn't read
// ahead, because the following lines may be meant for the lab's prompt.
func readLine(in io.Reader) <-chan string {
	const maxLength = 200 // bytes; the rest of a line is dropped

	result := make(chan string, 1)
	go func() {
		defer close(result)

		var line []byte
		next := make([]byte, 1)
		for next[0] != '\n' {
			if _, err := io.ReadFull(in, next); err != nil {
				break
			}
			if len(line) < maxLength {
				line = append(line, next[0])
			}
		}

		if len(line) > 0 {
			result <- strings.TrimSpace(string(line))
		}
	}()
	return result
}
