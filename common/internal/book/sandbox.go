package book

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// scriptTime is how long the commands of one session may take, together.
const scriptTime = 3 * time.Minute

// A sandbox is where the commands of one page run.
type sandbox struct {
	workbook string // a copy of the workbook
	tmp      string // takes the place of /tmp
}

// newSandbox fills an empty directory.
func newSandbox(dir string, files map[string][]byte) (sandbox, error) {
	box := sandbox{workbook: filepath.Join(dir, "workbook"), tmp: filepath.Join(dir, "tmp")}
	if err := os.Mkdir(box.tmp, 0o755); err != nil {
		return sandbox{}, err
	}
	if err := stages.WriteTree(box.workbook, files); err != nil {
		return sandbox{}, err
	}

	for path, text := range files {
		if !bytes.HasPrefix(text, []byte("#!")) {
			continue
		}
		if err := os.Chmod(filepath.Join(box.workbook, path), 0o755); err != nil {
			return sandbox{}, err
		}
	}
	return box, nil
}

// changed returns those of the files that the copy no longer has as they were.
func (box sandbox) changed(files map[string][]byte) []string {
	var paths []string
	for path, original := range files {
		text, err := os.ReadFile(filepath.Join(box.workbook, path))
		if err != nil || !bytes.Equal(text, original) {
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return paths
}

// run runs a script for bash and returns its output, whatever the exit status. Nothing that it starts outlives it.
func (box sandbox) run(ctx context.Context, script string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, scriptTime, fmt.Errorf("the commands took longer than %v", scriptTime))
	defer cancel()

	cmd := toolchain.Command(ctx, box.workbook, "bash", "-c", strings.ReplaceAll(script, "/tmp/", box.tmp+"/"))
	cmd.Env = append(cmd.Env, "GOFLAGS=-trimpath") // so that all copies share one build cache

	killGroup := func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = killGroup
	cmd.WaitDelay = time.Second

	output, err := cmd.CombinedOutput()
	if cmd.Process == nil {
		return "", err
	}
	killGroup() // what it has left in the background
	return strings.ReplaceAll(string(output), box.tmp+"/", "/tmp/"), context.Cause(ctx)
}
