// Package toolchain runs go, git and other programs for the tools, with the same result on every machine.
//
// It overrides the user's settings that change what is built, which tests run and what they print. Settings that say
// where things are, such as GOCACHE and GOPROXY, stay.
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

// stopTime is how long a program may take to clean up after an interrupt. Then it's killed.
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

// end sends a signal that ends a process. Windows can only kill it.
func end(process *os.Process, signal os.Signal) error {
	err := process.Signal(signal)
	if errors.Is(err, errors.ErrUnsupported) {
		return process.Kill()
	}
	return err
}

// ProgramFile returns the file in dir for a program that is to be built. Windows runs it only with the right suffix.
func ProgramFile(dir, name string) string {
	if runtime.GOOS == "windows" {
		name += ".exe"
	}
	return filepath.Join(dir, name)
}

// unwanted matches the environment variables that commands don't inherit.
var unwanted = regexp.MustCompile(`^(` + strings.Join([]string{
	`(GNU)?MAKE\w+|MFLAGS`,                   // of the make that has started the tool
	`BASH_ENV|CDPATH|SHELLOPTS|GREP_\w+`,     // of the shell
	`GODEBUG|GORACE|GOTRACEBACK`,             // how a Go program reports a failure
	`RAFT_SERVERS|RAFT_CLUSTER_ID|RAFT_SOAK`, // of the reader's own experiments
}, "|") + `)=`)

// goSettings override both the environment and "go env -w". None is empty, because that wouldn't override the latter.
func goSettings() []string {
	flags := "-buildvcs=false -ldflags=-w" // linking is much faster without data for debuggers
	if builtWithTrimpath() {
		flags += " -trimpath" // or else nothing in the user's build cache would fit
	}

	return []string{
		"GOFLAGS=" + flags,
		"GOWORK=off",
		"GO111MODULE=on",
		"GOOS=" + runtime.GOOS,
		"GOARCH=" + runtime.GOARCH,
	}
}

// Adopt gives this process the settings for go that its commands get. That is for libraries that run go themselves,
// as golang.org/x/tools/imports does.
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
