package learn

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"time"

	"raftworkbook/common/lab/prompt"
)

// A screen prints whole messages, and dots while the reader waits. It's safe for concurrent use.
type screen struct {
	out    io.Writer
	colour bool

	mu      sync.Mutex
	waiting bool // the last line takes dots
}

func newScreen(out io.Writer) *screen {
	return &screen{out: out, colour: prompt.IsScreen(out) && os.Getenv("NO_COLOR") == ""}
}

var colours = strings.NewReplacer("✓", "\x1b[1;32m✓\x1b[0m", "✗", "\x1b[1;31m✗\x1b[0m")

// say prints a message and ends its line.
func (s *screen) say(format string, args ...any) {
	s.print(fmt.Sprintf(format, args...) + "\n")
}

// begin says what the reader is waiting for.
func (s *screen) begin(format string, args ...any) {
	s.print(fmt.Sprintf(format, args...) + " .")
}

// endWait ends the line with the dots, if there is one.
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
	io.WriteString(s.out, text)
	s.waiting = text != "" && !strings.HasSuffix(text, "\n")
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
		io.WriteString(s.out, ".")
	}
}

// wrap breaks a text into lines that fit a terminal. It keeps the empty lines between paragraphs, and the items of
// lists, which begin with "- ".
func wrap(text string) string {
	paragraphs := strings.Split(text, "\n\n")
	for i, paragraph := range paragraphs {
		items := strings.Split(strings.ReplaceAll(paragraph, "\n- ", "\n\n- "), "\n\n")
		for j, item := range items {
			items[j] = wrapItem(item)
		}
		paragraphs[i] = strings.Join(items, "\n")
	}
	return strings.Join(paragraphs, "\n\n")
}

func wrapItem(text string) string {
	const width = 80

	margin := ""
	if strings.HasPrefix(text, "- ") {
		margin = "  "
	}

	var lines []string
	for _, word := range strings.Fields(text) {
		switch last := len(lines) - 1; {
		case last < 0:
			lines = append(lines, word)
		case len(lines[last])+len(word) < width:
			lines[last] += " " + word
		default:
			lines = append(lines, margin+word)
		}
	}
	return strings.Join(lines, "\n")
}

// readLine sends the next line of the input, or closes the channel if there is none.
// It doesn't read ahead, because the next lines may be for the cluster's prompt.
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
