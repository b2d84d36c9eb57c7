// Package prompt reads commands from a terminal, with history, line editing and completion. The caller supplies the
// commands through a [Shell].
package prompt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/term"
)

// MayBeCut reports whether a typed line may have been silently cut short. The line editor keeps 4,096 characters of a
// line. When the editor isn't reading, for example while a command runs, Linux's terminal keeps only 4,095 bytes. The
// margin allows for bytes that the editor then drops or adds, because of tabs or half of a character.
func MayBeCut(line string) bool {
	const limit, margin = 4096, 32
	fillsTerminal := limit-margin < len(line) && len(line) < limit+margin
	return fillsTerminal || utf8.RuneCountInString(line) >= limit
}

// ErrTooLong is the error for a typed line that may have been cut short.
var ErrTooLong = errors.New("this line is too long for the prompt; put it in a file and run: lab -scene FILE")

// A Shell interprets the lines typed at a Prompt.
type Shell struct {
	// Banner is printed before the first prompt.
	Banner string

	// Candidates returns the possible completions of the next word, given the words before it.
	Candidates func(before []string) []string

	// Run runs a line and returns the answer or error to show. Returning io.EOF ends the prompt, and Ctrl-C cancels
	// ctx. Anything written to out is shown immediately.
	Run func(ctx context.Context, line string, out io.Writer) (string, error)
}

// A Prompt owns the terminal. Other output should be written through it, so that it appears above the line being typed.
//
// The terminal is in raw mode only while a line is being edited. At other times, Ctrl-C raises a signal.
type Prompt struct {
	terminal lineReader
	editor   *term.Terminal // the same as terminal, or nil if the output isn't a screen
	in       int            // file descriptor of standard input
	normal   *term.State
	style    Style

	mu        sync.Mutex
	ended     bool   // set by End to keep the terminal out of raw mode
	interrupt func() // handles Ctrl-C, usually by stopping the running command; nil while a line is edited
}

// A lineReader shows a prompt and reads a line. Its Write method may be called while ReadLine is waiting.
type lineReader interface {
	io.Writer
	ReadLine() (string, error)
}

// New returns a prompt that shows text before each line. Standard input and output must be a terminal. History, line
// editing and completion also need a screen (see [IsScreen]). The caller must call End.
func New(text string) (*Prompt, error) {
	in := int(os.Stdin.Fd())
	normal, err := term.GetState(in)
	if err != nil {
		return nil, err
	}

	p := &Prompt{in: in, normal: normal, style: StyleOf(os.Stdout)}
	if IsScreen(os.Stdout) {
		p.editor = term.NewTerminal(screen{&keyboard{terminal: os.Stdin}, os.Stdout}, text)
		p.terminal = p.editor
	} else {
		p.terminal = newPlainTerminal(os.Stdin, os.Stdout, text)
	}
	return p, nil
}

// A screen is the line editor's input and output.
type screen struct {
	io.Reader
	io.Writer
}

// Write prints b in dim text above the prompt. b must consist of whole lines.
func (p *Prompt) Write(b []byte) (int, error) {
	return len(b), p.print(p.style.dim(strings.TrimSuffix(string(b), "\n")))
}

func (p *Prompt) print(text string) error {
	_, err := fmt.Fprintln(p.terminal, text)
	return err
}

// Run reads and runs lines until the user exits or the terminal returns an error.
func (p *Prompt) Run(ctx context.Context, shell Shell) error {
	if p.editor != nil {
		p.editor.AutoCompleteCallback = func(typed string, pos int, key rune) (string, int, bool) {
			return p.handleKey(shell, typed, pos, key)
		}
	}

	err := p.print(shell.Banner)
	for err == nil {
		err = p.runLine(ctx, shell)
	}

	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

const howToLeave = "Type exit or press Ctrl-D to leave."

// insideQuotes matches a line that ends inside a quoted word.
var insideQuotes = regexp.MustCompile(`^(?:(?:"(?:\\.|[^"\\])*"|[^"\s]\S*)?\s)*"(?:\\.|[^"\\])*$`)

// handleKey returns the line and the cursor's position after Tab or Ctrl-C. It leaves other keys to the editor.
func (p *Prompt) handleKey(shell Shell, typed string, pos int, key rune) (line string, newPos int, handled bool) {
	switch key {
	case '\t':
		if insideQuotes.MatchString(typed[:pos]) { // the tab is part of a value, which may have been pasted
			return typed[:pos] + `\t` + typed[pos:], pos + len(`\t`), true
		}
		completed, choices := complete(typed[:pos], shell.Candidates)
		if len(choices) > 0 {
			p.print(strings.Join(choices, "  "))
		}
		return completed + typed[pos:], len(completed), true

	case clearKey:
		if typed == "" {
			p.print(howToLeave)
		}
		return "", 0, true
	}
	return "", 0, false
}

// runLine reads a line, runs it and shows the answer. It returns an error only if the prompt should end.
func (p *Prompt) runLine(ctx context.Context, shell Shell) error {
	ctx, interrupt := context.WithCancel(ctx)
	defer interrupt()

	line, err := p.read(interrupt)
	if err != nil {
		fmt.Println() // end the current line; p.print would redraw the prompt
		return err
	}
	if MayBeCut(line) {
		return p.print(p.style.Bad(ErrTooLong.Error()))
	}

	answer, err := shell.Run(ctx, line, p.terminal)
	switch {
	case err == io.EOF:
		return err
	case err != nil:
		answer = p.style.Bad(err.Error())
	case answer == "":
		return nil
	}

	if ctx.Err() != nil {
		answer = "\n" + answer // the terminal has echoed ^C on the current line
	}
	return p.print(answer)
}

// read lets the user type a line. From then until the next read, Ctrl-C calls interrupt.
func (p *Prompt) read(interrupt func()) (string, error) {
	if p.editor == nil {
		// The terminal itself discards the line at Ctrl-C. Print in the background, because Interrupt must not block.
		p.setInterrupt(func() { go p.print(howToLeave) })
		defer p.setInterrupt(interrupt)
		return p.terminal.ReadLine()
	}

	if err := p.beginEditing(); err != nil {
		return "", err
	}
	defer p.endEditing(interrupt)

	if width, height, err := term.GetSize(int(os.Stdout.Fd())); err == nil && width > 0 {
		p.editor.SetSize(width, height)
	}
	return p.terminal.ReadLine()
}

func (p *Prompt) setInterrupt(interrupt func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.interrupt = interrupt
}

func (p *Prompt) beginEditing() error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.ended {
		return io.EOF
	}
	p.interrupt = nil
	_, err := term.MakeRaw(p.in)
	return err
}

func (p *Prompt) endEditing(interrupt func()) {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.interrupt = interrupt
	term.Restore(p.in, p.normal)
}

// End permanently restores the terminal's original mode, even if Run is still reading a line.
func (p *Prompt) End() {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.ended = true
	term.Restore(p.in, p.normal)
}

// Interrupt handles the signal from Ctrl-C, which stops the running command. It returns false if the prompt has no use
// for the signal.
func (p *Prompt) Interrupt() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.interrupt == nil {
		return false
	}
	p.interrupt()
	return true
}
