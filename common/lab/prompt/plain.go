package prompt

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
)

// A plainTerminal reads whole lines from a terminal that can't move its cursor, such as an editor's shell window. It
// leaves it to that terminal to show and edit what the user types.
type plainTerminal struct {
	in     *bufio.Reader
	prompt string

	mu       sync.Mutex
	out      io.Writer
	atPrompt bool // whether the output ends with the prompt
}

func newPlainTerminal(in io.Reader, out io.Writer, prompt string) *plainTerminal {
	return &plainTerminal{in: bufio.NewReader(in), out: out, prompt: prompt}
}

// ReadLine shows the prompt and returns the next line, without its line ending.
func (t *plainTerminal) ReadLine() (string, error) {
	t.mu.Lock()
	t.atPrompt = true
	io.WriteString(t.out, t.prompt) // if the terminal is gone, the read fails too
	t.mu.Unlock()

	line, err := t.in.ReadString('\n')

	t.mu.Lock()
	t.atPrompt = false
	t.mu.Unlock()
	return strings.TrimRight(line, "\r\n"), err
}

// Write prints b, which must consist of whole lines. It can't erase a prompt, so it repeats the prompt below them.
func (t *plainTerminal) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if !t.atPrompt {
		return t.out.Write(b)
	}
	_, err := fmt.Fprintf(t.out, "\n%s%s", b, t.prompt)
	return len(b), err
}
