package book

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"syscall"
	"time"

	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
)

const (
	// answerTime is the time limit for one command, and stopTime is the time that a program gets to exit after Ctrl-C.
	answerTime = 3 * time.Minute
	stopTime   = 10 * time.Second

	// maxLines and maxLineBytes bound the output of one command.
	maxLines     = 10_000
	maxLineBytes = 1 << 20

	// endOfOutput marks the end of a command's output. The shell echoes it, and the lab rejects it as unknown.
	endOfOutput = "end-of-output"
)

var (
	shellEnd = regexp.MustCompile(`^` + endOfOutput + ` \d+$`)
	labEnd   = regexp.MustCompile(`^line \d+: ` + endOfOutput)

	// lineNumber matches the prefix that the lab adds to errors when its input is piped. Readers don't see it at the
	// prompt.
	lineNumber = regexp.MustCompile(`^line \d+: .*?: `)

	errEnded = errors.New("the program exited")
)

// A terminal simulates one of the reader's terminal windows, running one program.
type terminal struct {
	command  string
	process  *exec.Cmd
	keyboard io.WriteCloser
	screen   chan string // lines from both output streams; closed when the program and its children exit
}

// openTerminal starts a bash command in dir. The caller must close the terminal.
func openTerminal(dir, command string) (*terminal, error) {
	return openProgram(dir, []string{"bash", "-c", command})
}

// openProgram is like openTerminal, but runs a program directly instead of through bash.
func openProgram(dir string, words []string) (*terminal, error) {
	process := toolchain.Command(context.Background(), dir, words[0], words[1:]...)
	process.Env = append(process.Env, "GOFLAGS=-trimpath") // so that all copies of the workbook share one build cache
	process.Env = append(process.Env, lab.StrictEnv+"=1")
	toolchain.Detach(process)

	keyboard, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	process.Stderr = process.Stdout
	if err := process.Start(); err != nil {
		return nil, err
	}

	t := &terminal{command: words[len(words)-1], process: process, keyboard: keyboard, screen: make(chan string, maxLines)}
	go t.show(output)
	return t, nil
}

func (t *terminal) show(output io.Reader) {
	defer close(t.screen)

	lines := bufio.NewScanner(output)
	lines.Buffer(nil, maxLineBytes)
	for lines.Scan() {
		t.screen <- lines.Text()
	}
}

// readUntil reads lines until enough returns true. If the program exits or times out first, it returns the lines read
// so far along with an error.
func (t *terminal) readUntil(ctx context.Context, enough func(lines []string) bool) ([]string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, answerTime, fmt.Errorf("the command took longer than %v", answerTime))
	defer cancel()

	var lines []string
	for len(lines) < maxLines {
		select {
		case <-ctx.Done():
			return lines, context.Cause(ctx)
		case line, ok := <-t.screen:
			if !ok {
				return lines, errEnded
			}
			lines = append(lines, line)
		}

		if enough(lines) {
			return lines, nil
		}
	}
	return nil, fmt.Errorf("the command printed more than %d lines", maxLines)
}

// enter types text and reads until a line matches end. It returns the preceding lines and the matching line.
func (t *terminal) enter(ctx context.Context, text string, end *regexp.Regexp) ([]string, string, error) {
	fmt.Fprintln(t.keyboard, text) // if the program has exited, readUntil will report it along with its final output

	lines, err := t.readUntil(ctx, func(lines []string) bool { return end.MatchString(lines[len(lines)-1]) })
	if err != nil {
		return lines, "", err
	}
	last := len(lines) - 1
	return lines[:last], lines[last], nil
}

// askLab types a line at the lab's prompt and returns the output.
func (t *terminal) askLab(ctx context.Context, typed string) ([]string, error) {
	lines, _, err := t.enter(ctx, typed+"\n"+endOfOutput, labEnd)
	for i, line := range lines {
		lines[i] = lineNumber.ReplaceAllString(line, "")
	}
	return lines, err
}

// askShell runs a command in bash and returns its output and whether it succeeded.
func (t *terminal) askShell(ctx context.Context, typed string) (lines []string, succeeded bool, err error) {
	script := "{ " + typed + "\n} < /dev/null; printf '\\n" + endOfOutput + " %d\\n' $?"
	lines, last, err := t.enter(ctx, script, shellEnd)
	return lines, last == endOfOutput+" 0", err
}

// close sends Ctrl-C, waits for the program to exit, and kills anything left in its process group. t may be nil.
func (t *terminal) close() {
	if t == nil {
		return
	}

	t.keyboard.Close()
	toolchain.SignalGroup(t.process, syscall.SIGINT)

	ctx, cancel := context.WithTimeout(context.Background(), stopTime)
	defer cancel()
	t.readUntil(ctx, func([]string) bool { return false })

	toolchain.SignalGroup(t.process, syscall.SIGKILL)
	t.process.Wait()
}
