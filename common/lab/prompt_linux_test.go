package lab

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/term"
)

// openTerminal opens a pseudo-terminal and returns the user's end and the program's end.
func openTerminal(t *testing.T) (person, program *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { person.Close() })

	var number, unlock int32
	ioctl := func(request uintptr, arg *int32) {
		raw, err := person.SyscallConn()
		require.NoError(t, err)
		require.NoError(t, raw.Control(func(fd uintptr) {
			_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, fd, request, uintptr(unsafe.Pointer(arg)))
			require.Zero(t, errno)
		}))
	}
	ioctl(syscall.TIOCGPTN, &number)
	ioctl(syscall.TIOCSPTLCK, &unlock)

	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { program.Close() })
	return person, program
}

// withoutReturns strips carriage returns, because their number in the terminal's output varies.
type withoutReturns struct{ w io.Writer }

func (w withoutReturns) Write(b []byte) (int, error) {
	_, err := w.w.Write(bytes.ReplaceAll(b, []byte("\r"), nil))
	return len(b), err
}

// A terminalSession is a lab running on a pseudo-terminal.
type terminalSession struct {
	t       *testing.T
	keys    io.Writer
	screen  *lockedBuffer
	program *os.File
	ended   chan int
	signal  func(os.Signal) error
}

func startAtTerminal(t *testing.T, env ...string) *terminalSession {
	person, program := openTerminal(t)
	cmd := stageBinary(t, "2", "-nodes", "2")
	cmd.Env = append(cmd.Env, "TERM=xterm")
	cmd.Env = append(cmd.Env, env...)
	cmd.Stdin = program
	cmd.Stdout = program
	cmd.Stderr = program
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true} // so that Ctrl-C sends it SIGINT
	require.NoError(t, cmd.Start())

	s := &terminalSession{t: t, keys: person, screen: new(lockedBuffer), program: program,
		ended: make(chan int, 1), signal: cmd.Process.Signal}
	watched := make(chan struct{})
	go func() { io.Copy(withoutReturns{s.screen}, person); close(watched) }()
	go func() { cmd.Wait(); s.ended <- cmd.ProcessState.ExitCode() }()
	t.Cleanup(func() {
		cmd.Process.Kill()
		program.Close()
		person.Close()
		<-watched
	})

	s.sees("help for more")
	s.sees("\n> ")
	return s
}

func (s *terminalSession) types(keys string) {
	_, err := io.WriteString(s.keys, keys)
	require.NoError(s.t, err)
}

// sees waits for text to appear on the screen and returns the output that preceded it. Both are consumed.
func (s *terminalSession) sees(text string) (before string) {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		s.screen.mu.Lock()
		defer s.screen.mu.Unlock()
		i := strings.Index(s.screen.b.String(), text)
		if i >= 0 {
			before = string(s.screen.b.Next(i))
			s.screen.b.Next(len(text))
		}
		return i >= 0
	}, 10*time.Second, 5*time.Millisecond, "not on the screen: %q", text)
	return before
}

// editing waits until the line editor is active or, if yes is false, until the terminal leaves raw mode to run a
// command.
func (s *terminalSession) editing(yes bool) {
	s.t.Helper()
	require.Eventually(s.t, func() bool { return echoes(s.t, s.program) != yes }, 10*time.Second, time.Millisecond)
}

// ends checks that the lab exits promptly with the given status and restores the terminal's mode.
func (s *terminalSession) ends(status int) {
	s.t.Helper()
	select {
	case got := <-s.ended:
		require.Equal(s.t, status, got, s.screen.String())
	case <-time.After(10 * time.Second):
		s.t.Fatal("the lab has not ended")
	}
	_, err := term.GetState(int(s.program.Fd()))
	require.NoError(s.t, err)
	require.True(s.t, echoes(s.t, s.program), "the terminal is still raw")
}

func echoes(t *testing.T, program *os.File) bool {
	var state syscall.Termios
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, program.Fd(), syscall.TCGETS, uintptr(unsafe.Pointer(&state)))
	require.Zero(t, errno)
	return state.Lflag&syscall.ECHO != 0
}

const (
	ctrlC = "\x03"
	ctrlD = "\x04"
	up    = "\x1b[A"
)

func TestPrompt_EditsAndRunsLines(t *testing.T) {
	s := startAtTerminal(t, "NO_COLOR=1")
	s.types("> put x 1\r") // pasted with its leading prompt
	s.sees("\nok\n> ")
	s.types("get x\r")
	s.sees("\n1\n> ")
	s.types(up + up + "2\r") // put x 12, from the history
	s.sees("\nok\n> ")

	s.types("stat\t\r") // Tab completes it to status
	s.sees("leader")
	s.sees("> ")
	s.types("kill \t")
	s.sees("n1  n2  leader  all\n> kill ")
	s.types(ctrlC + "frob\r")
	s.sees("unknown command frob; type \"help\" to list the commands\n> ")

	s.types("put crash now\r")
	s.sees("n1 exited on its own: exit status 2\n")
	s.editing(true)
	s.types("frob\r") // resynchronize, since the put's answer may come before or after the crash report
	s.sees("type \"help\" to list the commands\n> ")
	s.types(ctrlD)
	s.ends(1) // a node has crashed
	require.NotContains(t, s.sees("n1 exited"), "> ", "the prompt is drawn again after Ctrl-D")
}

func TestPrompt_ShowsOutputAboveTypedLine(t *testing.T) {
	s := startAtTerminal(t, "NO_COLOR=1")
	s.types("get pid @n2\r")
	s.sees("get pid @n2\n")
	pid := s.sees("\n> ")
	s.types("get x")
	s.sees("get x")
	number, err := strconv.Atoi(pid)
	require.NoError(t, err)
	require.NoError(t, syscall.Kill(number, syscall.SIGKILL))
	s.sees("n2 exited on its own: signal: killed\n> get x")
	s.types(" @n1\r")
	s.sees("\nabsent\n> ")
	s.types("exit\r")
	s.ends(0)
}

func TestPrompt_CtrlCStopsCommandOrClearsLine(t *testing.T) {
	s := startAtTerminal(t, "NO_COLOR=")
	s.types("timeout 1h\r")
	s.sees("at most 10s)\n> ")
	s.types("pause n1\r")
	s.sees("paused n1\n> ")

	s.types("put x 1 @n1\r")
	s.sees("put x 1 @n1\n")
	s.editing(false)
	s.types(ctrlC)
	s.sees("\x1b[31merror ")
	s.sees("interrupted")
	s.sees("> ")
	s.editing(true)

	s.types("half a line" + ctrlC + ctrlC)
	s.sees("Type exit or press Ctrl-D to leave.\n> ")
	s.types("quit\r")
	s.ends(0)
}

func TestPrompt_ReadsPlainLinesAtDumbTerminal(t *testing.T) {
	t.Parallel()
	s := startAtTerminal(t, "TERM=dumb", "NO_COLOR=")
	require.True(t, echoes(t, s.program), "the terminal is raw, so the lab shows the typed line itself")

	s.types("put x 1\r")
	require.Equal(t, "put x 1\n", s.sees("ok\n> "), "only the terminal may echo the line")
	s.types("frob\r")
	require.Equal(t, "frob\n", s.sees("unknown command"), "the error must have no color")
	s.sees("\n> ")

	s.types("half a line" + ctrlC)
	s.sees("\nType exit or press Ctrl-D to leave.\n> ")
	s.types("get x\r")
	s.sees("\n1\n> ")
	s.types(ctrlD)
	s.ends(0)
}

// overLimit is a little more than the 4,095 bytes that the terminal keeps of a line.
const overLimit = 4200

func TestPrompt_RefusesLineThatTerminalHasCut(t *testing.T) {
	t.Parallel()
	s := startAtTerminal(t, "NO_COLOR=1")
	for _, letter := range []string{"a", "日", "ж"} { // the terminal cuts the last of these in half
		s.types("sleep 1h\r")
		s.editing(false)

		s.types("put x " + strings.Repeat(letter, overLimit/len(letter)) + "\r")
		s.sees(letter + "\n")                      // the terminal has echoed the whole line
		require.NoError(t, s.signal(os.Interrupt)) // typing Ctrl-C would also discard the line

		s.sees("this line is too long")
		s.editing(true)
	}

	s.types("get x\r")
	s.sees("\nabsent\n> ")
	s.types("put x " + strings.Repeat("日", overLimit/len("日")) + "\r") // the editor itself has room for this line
	s.sees("\nok\n> ")
	s.types("exit\r")
	s.ends(0)
}

func TestPipe_RefusesLineThatTerminalHasCut(t *testing.T) {
	t.Parallel()
	person, program := openTerminal(t)
	go io.Copy(io.Discard, person) // the echo
	go io.WriteString(person, "put x "+strings.Repeat("a", overLimit)+"\rget x\rexit\r")

	cmd := stageBinary(t, "2", "-nodes", "2")
	cmd.Stdin = program
	out, _ := cmd.CombinedOutput()

	require.Contains(t, string(out), "this line is too long")
	require.Contains(t, string(out), "absent")
}

func TestPrompt_RestoresTerminalAfterSignal(t *testing.T) {
	t.Parallel()
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP} {
		s := startAtTerminal(t)
		require.NoError(t, s.signal(sig))
		s.ends(1)
	}
}

func TestPrompt_EndsThoughTerminalIsStopped(t *testing.T) {
	t.Parallel()
	s := startAtTerminal(t)
	const stop, output = 0x540a, 0 // TCXONC and TCOOFF, like Ctrl-S
	_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, s.program.Fd(), stop, output)
	require.Zero(t, errno)
	s.types("put say hello\r")
	require.NoError(t, s.signal(syscall.SIGTERM))
	s.ends(1)
}
