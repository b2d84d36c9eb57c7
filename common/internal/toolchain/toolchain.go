// Package toolchain runs go, git and other programs in a way that gives the same results on every machine.
//
// It overrides any user settings that affect what is built, which tests run or what they print. Settings that only
// specify locations, such as GOCACHE and GOPROXY, are left alone.
package toolchain

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/internal/stages"
)

// stopTime is the grace period between interrupting a program and killing it.
const stopTime = 10 * time.Second

// Command returns a command that runs in dir, or in the current directory if dir is "". It's interrupted when ctx ends.
func Command(ctx context.Context, dir, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Cancel = func() error { return end(cmd.Process, os.Interrupt) }
	cmd.WaitDelay = stopTime

	cmd.Env = slices.DeleteFunc(cmd.Environ(), unwanted.MatchString)
	cmd.Env = append(cmd.Env, goSettings()...)
	for _, name := range []string{"TMPDIR", "GOTMPDIR"} {
		path := os.Getenv(name)
		if path == "" {
			continue
		}
		if absolute, err := stages.RealPath(path); err == nil { // a relative path means something else in dir
			cmd.Env = append(cmd.Env, name+"="+absolute)
		}
	}
	return cmd
}

// TempEnv returns the environment variables that make dir a program's temporary directory. Windows reads TMP.
func TempEnv(dir string) []string { return []string{"TMPDIR=" + dir, "TMP=" + dir} }

// end sends a termination signal to a process. Windows doesn't support that, so there it kills the process instead.
func end(process *os.Process, signal os.Signal) error {
	err := process.Signal(signal)
	if errors.Is(err, errors.ErrUnsupported) {
		return process.Kill()
	}
	return err
}

// ProgramFile returns the path for a binary called name in dir, adding the .exe suffix on Windows.
func ProgramFile(dir, name string) string {
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	return filepath.Join(dir, name)
}

// unwanted matches the environment variables that commands don't inherit.
var unwanted = regexp.MustCompile(`^(` + strings.Join([]string{
	`(GNU)?MAKE\w+|MFLAGS`,                   // set by the make that started this tool
	`BASH_ENV|CDPATH|SHELLOPTS|GREP_\w+`,     // shell and grep settings
	`GODEBUG|GORACE|GOTRACEBACK`,             // these change how Go programs report failures
	`RAFT_(SERVERS|CLUSTER_ID|TLS_\w+|SOAK)`, // left over from the reader's own experiments
}, "|") + `)=`)

// goSettings returns variables that override both the user's environment and "go env -w". None of the values is empty,
// because an empty value wouldn't override "go env -w".
func goSettings() []string {
	flags := "-buildvcs=false -ldflags=-w" // linking is much faster without debug information
	if builtWithTrimpath() {
		flags += " -trimpath" // match the user's builds, so that we can reuse their build cache
	}

	return []string{
		"GOFLAGS=" + flags,
		"GOWORK=off",
		"GO111MODULE=on",
		"GOOS=" + runtime.GOOS,
		"GOARCH=" + runtime.GOARCH,
	}
}

// Adopt applies the same Go settings to this process that [Command] applies to its children. This is needed for
// libraries that run go themselves, such as golang.org/x/tools/imports.
func Adopt() {
	for _, setting := range goSettings() {
		name, value, _ := strings.Cut(setting, "=")
		os.Setenv(name, value)
	}
}

func builtWithTrimpath() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-trimpath", Value: "true"})
}
