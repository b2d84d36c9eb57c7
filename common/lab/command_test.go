package lab

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/lab/wording"
	"raftworkbook/common/web/player"
)

// stageBinary returns a command that runs "lab args..." for the given stage, using fake nodes.
func stageBinary(t *testing.T, stage string, args ...string) *exec.Cmd {
	skipIfShort(t)
	bin, err := os.Executable()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), bin, append([]string{"lab"}, args...)...)
	cmd.Env = append(os.Environ(), "FAKE_STAGE="+stage, "TMPDIR="+t.TempDir())
	return cmd
}

// tempDir returns the private temporary directory that stageBinary assigned to cmd.
func tempDir(cmd *exec.Cmd) string {
	return strings.TrimPrefix(cmd.Env[len(cmd.Env)-1], "TMPDIR=")
}

func tempFiles(t *testing.T, cmd *exec.Cmd) []os.DirEntry {
	files, err := os.ReadDir(tempDir(cmd))
	require.NoError(t, err)
	return files
}

func TestPipe_PrintsAnswersAndEachErrorOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		in, out, err string
		status       int
	}{
		{"put x 1\n# a comment\n\nget x\n", "ok\n1\n", "", 0},
		{"\ufeffput x 1\r\nget x => 1\r\n", "ok\n1\n", "", 0},
		{"# a comment\rput x 1\rget x\r", "ok\n1\n", "", 0},
		{"\xff\xfeg\x00e\x00t\x00 \x00x\x00\r\x00\n\x00", "absent\n", "", 0},
		{"put x 1\nget x", "ok\n1\n", "", 0},
		{"put x 1\nreset\nget x\n", "ok\nstarted n1 afresh\nabsent\n", "", 0},
		{"", "", "", 0},
		{"exit\nget x\n", "", "", 0},
		{"quit\nget x\n", "", "", 0},
		{"get x => 1\nget x => absent\n", "absent\nabsent\n", "line 1: get x => 1: expected 1, got absent\n", 1},
		{"frob\nget x\n", "absent\n", "line 1: frob: unknown command frob; type \"help\" to list the commands\n", 1},
		{"put big 1\nget x\n", "error too_large: more than \"enough\"\nabsent\n", "", 1},
		{"put big 1 => error too_large\n", "error too_large: more than \"enough\"\n", "", 0},
		{"put x " + strings.Repeat("v", 128<<10) + " => ok\n", "ok\n", "", 0},
		{"get x\nput x " + strings.Repeat("v", maxLine) + "\nget x\n", "absent\n",
			"line 2 is longer than 1048576 bytes\n", 1},
		{"put say hello\n", "ok\n", "n1 | hello\n", 0},
		{"\x1b[2J\n", "", `line 1: \x1b[2J: unknown command "\x1b[2J"; type "help" to list the commands` + "\n", 1},
		{"after 50ms get x => 1\nput y 1\n", "ok\nok\n",
			"> get x\nexpected 1, got absent\nafter 50ms get x: expected 1, got absent\n", 1},
	} {
		cmd := stageBinary(t, "0")
		cmd.Stdin = strings.NewReader(c.in)
		var out, errs bytes.Buffer
		cmd.Stdout = &out
		cmd.Stderr = &errs
		cmd.Run()
		require.Equal(t, c.status, cmd.ProcessState.ExitCode(), "%.100s", c.in)
		require.Equal(t, c.out, out.String(), "%.100s", c.in)
		require.Equal(t, c.err, errs.String(), "%.100s", c.in)
	}
}

func TestPipe_SaysThatItIsWaiting(t *testing.T) {
	t.Parallel()
	cmd := stageBinary(t, "0")
	var out, errs lockedBuffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	defer in.Close()
	require.NoError(t, cmd.Start())

	greeted := func() bool { return strings.Contains(errs.String(), "Stage 0 is waiting for commands") }
	require.Eventually(t, greeted, time.Minute, 10*time.Millisecond)
	io.WriteString(in, "put x 1\nexit\n")

	require.NoError(t, cmd.Wait())
	require.Equal(t, "ok\n", out.String())
}

func TestCommand_ExplainsWrongUse(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		args    string
		message string
		status  int
	}{
		{"-frob", `argument "-frob" isn't a flag of lab; -h lists its flags`, 2},
		{"put x 1", `unexpected argument "put": lab takes only flags`, 2},
		{"-record lab.go", `-record "lab.go": path exists and is not an .html file; ` +
			"choose a name such as session.html", 2},
		{"-record /none/a.html", `-record "/none/a.html": stat /none: no such file or directory`, 2},
		{"-flags -data=x", "the lab sets -data=x itself, so leave it out; to keep the data, use -dir", 2},
		{"-pace 0", "-nodes and -pace must be at least 1", 2},
		{"-port 70000", `-port "70000": the port must be a number from 1 to 65535`, 2},
		{"-nodes 0", "-nodes and -pace must be at least 1", 2},
		{"-nodes 3", "a cluster of several nodes needs stage 2 or later; this is stage 0", 2},
		{"-scene /nonexistent", "open /nonexistent: no such file or directory", 1},
	} {
		cmd := stageBinary(t, "0", strings.Fields(c.args)...)
		out, _ := cmd.CombinedOutput()
		require.Equal(t, c.message+"\n", string(out), c.args)
		require.Equal(t, c.status, cmd.ProcessState.ExitCode(), c.args)
	}
	out, err := stageBinary(t, "0", "-h").Output()
	require.NoError(t, err)
	require.Contains(t, string(out), "-scene file")
}

func TestCommand_AcceptsEmptyNodeFlagsAndLabel(t *testing.T) {
	out, err := stageBinary(t, "0", "-flags", "", "-label", "").CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestCommand_PlaysScene(t *testing.T) {
	file := filepath.Join(t.TempDir(), "scene")
	require.NoError(t, os.WriteFile(file, []byte("put x 1 => ok\nget x => 2\n"), 0o644))
	cmd := stageBinary(t, "0", "-scene", file)
	var out, errs bytes.Buffer
	cmd.Stdout = &out
	cmd.Stderr = &errs
	require.EqualError(t, cmd.Run(), "exit status 1")
	require.Equal(t, "> put x 1\nok ✓\n> get x\n1 ✗\n", out.String())
	failure, page, _ := strings.Cut(errs.String(), "\nTo watch it: "+player.Opener()+" ")
	require.Equal(t, file+": line 2: get x => 2: expected 2, got 1", failure)
	require.FileExists(t, strings.TrimSpace(page))
}

func TestCommand_RunsNodesInPython(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("the example in common/lab/protocol needs python3, which isn't installed")
	}
	scenes, err := filepath.Glob("../../stage0-kvserver/scenes/[a-z]*.scene") // skip editors' temporary files
	require.NoError(t, err)
	require.NotEmpty(t, scenes)
	operations := filepath.Join(t.TempDir(), "operations.scene")
	require.NoError(t, os.WriteFile(operations, []byte(`put a/b 1 => ok
append a/c é => 2
list "" / => a/
cas a/b 2 3 => not swapped: 1
cas a/b 1 3 => swapped
get a/b => 3
delete a/b => ok
get a/b => absent
`), 0o644))

	bin := writeScript(t, `python3 protocol/node.py "$@"`) // node.py may not be executable if it came from a zip file
	for _, scene := range append(scenes, operations) {
		out, err := stageBinary(t, "0", "-bin", bin, "-scene", scene).CombinedOutput()
		require.NoError(t, err, "%s: %s", scene, out)
	}
}

// A labProcess is a lab that runs in its own process, with three nodes started through a wrapper script.
type labProcess struct {
	cmd       *exec.Cmd
	groups    string // the file that lists the process groups of its nodes
	in        io.WriteCloser
	out, errs *lockedBuffer
}

func newLabProcess(t *testing.T) labProcess {
	bin := writeScript(t, `echo $$ >>"$0.groups"`+wrapper)
	return labProcess{
		cmd:    stageBinary(t, "3", "-nodes", "3", "-bin", bin),
		groups: bin + ".groups",
		out:    new(lockedBuffer),
		errs:   new(lockedBuffer),
	}
}

// startProcessLab starts a labProcess and pauses one of its nodes.
func startProcessLab(t *testing.T, stderr io.Writer) labProcess {
	t.Helper()
	p := newLabProcess(t)
	cmd := p.cmd

	var err error
	p.in, err = cmd.StdinPipe()
	require.NoError(t, err)
	cmd.Stdout = p.out
	cmd.Stderr = p.errs
	if stderr != nil {
		cmd.Stderr = stderr
	}
	t.Cleanup(func() { p.in.Close() })
	require.NoError(t, cmd.Start())
	io.WriteString(p.in, "put say 1\npause n2\nput ready 1\n")
	isReady := func() bool { return p.out.String() == "ok\npaused n2\nok\n" }
	require.Eventually(t, isReady, 10*time.Second, 5*time.Millisecond)
	require.Equal(t, 3, p.nodes(t))
	return p
}

// nodes returns the number of nodes that still have a live process.
func (p labProcess) nodes(t *testing.T) (alive int) {
	list, _ := os.ReadFile(p.groups) // the file doesn't exist until the first node starts
	for id := range strings.FieldsSeq(string(list)) {
		if isAlive(t, wording.Number(id)) {
			alive++
		}
	}
	return alive
}

func TestCommand_CleansUp(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(p labProcess) (status int){
		"end of input": func(p labProcess) int { p.in.Close(); return 0 },
		"exit":         func(p labProcess) int { io.WriteString(p.in, "exit\n"); return 0 },
		"SIGINT":       func(p labProcess) int { p.cmd.Process.Signal(os.Interrupt); return 1 },
		"SIGTERM":      func(p labProcess) int { p.cmd.Process.Signal(syscall.SIGTERM); return 1 },
		"SIGHUP":       func(p labProcess) int { p.cmd.Process.Signal(syscall.SIGHUP); return 1 },
		"SIGINT twice during a command": func(p labProcess) int {
			io.WriteString(p.in, "timeout 1h\nget x\nget x @n2\n")
			require.Eventually(t, func() bool { return strings.HasSuffix(p.out.String(), "absent\n") }, 10*time.Second,
				time.Millisecond)
			p.cmd.Process.Signal(os.Interrupt)
			p.cmd.Process.Signal(os.Interrupt)
			return 1
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := startProcessLab(t, nil)
			status := end(p)
			p.cmd.Wait()
			require.Equal(t, status, p.cmd.ProcessState.ExitCode(), p.errs.String())
			require.Equal(t, status != 0, strings.Contains(p.errs.String(), "stopped by a signal"))
			require.Empty(t, tempFiles(t, p.cmd))
			require.Zero(t, p.nodes(t))
		})
	}
}

func TestCommand_KilledLeavesNoNodes(t *testing.T) {
	t.Parallel()
	p := startProcessLab(t, nil)
	require.NoError(t, p.cmd.Process.Kill())
	p.cmd.Wait()
	require.Eventually(t, func() bool { return p.nodes(t) == 0 }, 10*time.Second, 20*time.Millisecond)
}

func TestCommand_SurvivesBrokenConnection(t *testing.T) {
	t.Parallel()
	p := startProcessLab(t, nil)
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGPIPE)) // as when the forwarder writes to a dead node
	io.WriteString(p.in, "get x\nexit\n")
	require.NoError(t, p.cmd.Wait(), p.errs)
	require.Equal(t, "ok\npaused n2\nok\nabsent\n", p.out.String())
}

func TestCommand_FailsWhenOutputIsClosed(t *testing.T) {
	closed, err := os.Open(os.DevNull) // opened read-only, so writes fail
	require.NoError(t, err)
	defer closed.Close()
	cmd := stageBinary(t, "3")
	var errs bytes.Buffer
	cmd.Stdin = strings.NewReader("put x 1\nput crash now\n")
	cmd.Stdout = closed
	cmd.Stderr = &errs
	require.EqualError(t, cmd.Run(), "exit status 1")
	require.Equal(t, "write /dev/stdout: bad file descriptor\n", errs.String())
	require.Empty(t, tempFiles(t, cmd))
}

// fullPipe returns the write end of a pipe that is full and is never read.
func fullPipe(t *testing.T) *os.File {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { r.Close(); w.Close() })
	for block := make([]byte, 1<<16); len(block) > 0; block = block[:len(block)/2] {
		require.NoError(t, w.SetWriteDeadline(time.Now().Add(20*time.Millisecond)))
		for err = nil; err == nil; {
			_, err = w.Write(block)
		}
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	}
	return w
}

func TestCommand_EndsThoughNobodyReadsItsErrors(t *testing.T) {
	t.Parallel()
	p := startProcessLab(t, fullPipe(t))
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGTERM))
	require.EqualError(t, p.cmd.Wait(), "exit status 1")
	require.Empty(t, tempFiles(t, p.cmd))
	require.Zero(t, p.nodes(t))
}

func TestCommand_CanBeStoppedWhileStarting(t *testing.T) {
	p := newLabProcess(t)
	cmd := p.cmd
	cmd.Env = append([]string{"FAKE_SLOW=1"}, cmd.Env...)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	require.NoError(t, cmd.Start())
	require.Eventually(t, func() bool { return p.nodes(t) > 0 }, 10*time.Second, 5*time.Millisecond)
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	limit := time.AfterFunc(20*time.Second, func() { cmd.Process.Kill() }) // before the lab gives up on its nodes
	defer limit.Stop()
	require.EqualError(t, cmd.Wait(), "exit status 1")
	require.Equal(t, "stopped by a signal: terminated\n", errs.String())
	require.Zero(t, p.nodes(t))
}

func TestLabel_IsOnPromptAndPage(t *testing.T) {
	t.Parallel()
	page := filepath.Join(t.TempDir(), "page.html")
	require.NoError(t, stageBinary(t, "0", "-nodes", "1", "-label", "bug double_vote", "-record", page).Run())

	html, err := os.ReadFile(page)
	require.NoError(t, err)
	require.True(t, bytes.Contains(html, []byte("Stage 0 (bug double_vote)")), "the page lacks the label")
	require.Equal(t, "(bug double_vote) > ", Options{Label: "bug double_vote"}.promptText())
}
