package cores

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// Extension ends the file of a program. The page unpacks it, with load.js, because not every host compresses
// WebAssembly. It isn't ".gz", which some hosts make the browser unpack.
const Extension = ".wasm.gzip"

// Compile builds a package as WebAssembly, and returns the content of its file.
func Compile(ctx context.Context, build toolchain.Go, pkg string) ([]byte, error) {
	temp, err := stages.TempDir()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)

	file := filepath.Join(temp, "program.wasm")
	build.Env = []string{"GOOS=js", "GOARCH=wasm"}
	if _, err := build.Output(ctx, "build", "-trimpath", "-ldflags=-s -w", "-o", file, pkg); err != nil {
		return nil, err
	}
	program, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}

	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err = w.Write(program)
	err = errors.Join(err, w.Close())
	return packed.Bytes(), err
}

// Loader returns the JavaScript that starts a Go program. It must come from the same Go as the program.
func Loader(ctx context.Context, w stages.Workbook) ([]byte, error) {
	goroot, err := toolchain.Go{Dir: w.Root}.Output(ctx, "env", "GOROOT")
	if err != nil {
		return nil, err
	}

	loader, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(goroot)), "lib", "wasm", "wasm_exec.js"))
	if err != nil {
		return nil, fmt.Errorf("no loader for WebAssembly in the directory of Go: %w", err)
	}
	return loader, nil
}
