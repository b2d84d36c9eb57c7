package toolchain

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/internal/stages"
)

// Go runs the go command.
type Go struct {
	Dir     string
	Overlay Overlay  // may be nil
	Env     []string // extra environment variables, as NAME=value
}

// An Overlay maps paths to the content that the compiler should use instead of what's on disk. The files don't have to
// exist, and nil content removes a file from the build.
//
// The paths are relative to Go.Dir, such as "raft/log.go". Absolute paths would be fragile, because go silently ignores
// a path that doesn't match its own spelling, which can happen under a symbolic link.
type Overlay map[string][]byte

// Output runs "go verb args…" and returns its standard output, even if it fails. The error includes its standard error.
func (g Go) Output(ctx context.Context, verb string, args ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	err := g.Run(ctx, &stdout, &stderr, verb, args...)
	if err != nil {
		err = fmt.Errorf("go %s in %s: %w\n%s", verb, filepath.Base(g.Dir), err, OriginalPaths(stderr.String()))
	}
	return stdout.Bytes(), err
}

// Run runs "go verb args…", sending its output to stdout and stderr.
func (g Go) Run(ctx context.Context, stdout, stderr io.Writer, verb string, args ...string) error {
	cmd := Command(ctx, g.Dir, "go", verb)
	cmd.Stdout = stdout
	cmd.Stderr = stderr

	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	cmd.Env = append(cmd.Env, "GOTMPDIR="+temp) // go doesn't clean up when it's interrupted
	cmd.Env = append(cmd.Env, g.Env...)
	if slices.Contains(args, "-race") {
		cmd.Env = append(cmd.Env, "CGO_ENABLED=1") // the race detector needs cgo
	}

	if len(g.Overlay) > 0 {
		index, err := g.Overlay.Write(temp, ".")
		if err != nil {
			return err
		}
		cmd.Args = append(cmd.Args, "-overlay", index)
	}

	cmd.Args = append(cmd.Args, args...)
	return cmd.Run()
}

// ExplainStale explains the error of a go command in a nested module, such as common/engine, if its go.mod has fallen
// behind the workbook's. The go command advises "go mod tidy", but doesn't say that it has to run in that module. Any
// other error is returned unchanged.
func ExplainStale(ctx context.Context, root, module string, err error) error {
	if err == nil {
		return nil
	}

	_, listErr := Go{Dir: filepath.Join(root, module)}.Output(ctx, "list", ".")
	if listErr == nil || !staleModule.MatchString(listErr.Error()) {
		return err
	}
	return fmt.Errorf("%s has its own go.mod, which is out of date; to update it, run: go mod tidy -C %[1]s", module)
}

var staleModule = regexp.MustCompile(`updates to go\.mod needed|missing go\.sum entry`)

// copiesDir is the subdirectory in which [Overlay.Write] puts the overlay's files.
const copiesDir = "workbook-overlay"

// Write writes the overlay's files under dir and returns the path of the index file to pass to -overlay. base is
// the directory to which the overlay's paths are relative, spelled as the go command will spell it.
func (o Overlay) Write(dir, base string) (index string, err error) {
	copies := map[string]string{}
	for path, content := range o {
		replaced := filepath.Join(base, path)
		if content == nil {
			copies[replaced] = ""
			continue
		}

		name := strings.TrimPrefix(path, "../") // a stage's build may replace a file in common
		if !filepath.IsLocal(name) {
			return "", fmt.Errorf("the overlay path %s must be relative to the build directory", path)
		}

		copies[replaced] = filepath.Join(dir, copiesDir, name)
		if err := stages.WriteFile(copies[replaced], content); err != nil {
			return "", err
		}
	}

	text, err := json.Marshal(map[string]any{"Replace": copies})
	if err != nil {
		return "", err
	}
	index = filepath.Join(dir, "overlay.json")
	return index, stages.WriteFile(index, text)
}

var (
	upToPosition = regexp.MustCompile(`.*\.go:\d`)

	copyPrefix = regexp.MustCompile(`(?m)^.*?/` + copiesDir + `/`)

	// When a position comes from a //line directive, the compiler may append the position in the copy, in brackets.
	copyPosition = regexp.MustCompile(`(\.go:[\d:]+)\[.*?/` + copiesDir + `/.*?\.go:[\d:]+\]`)
)

// OriginalPaths rewrites compiler errors to refer to an overlay's original paths instead of the temporary copies. As in
// stack traces, the paths use forward slashes on every system.
func OriginalPaths(output string) string {
	output = upToPosition.ReplaceAllStringFunc(output, filepath.ToSlash)
	output = copyPosition.ReplaceAllString(output, "$1")
	return copyPrefix.ReplaceAllString(output, "")
}
