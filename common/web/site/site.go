// Package site writes a page on which one can play with a simulated cluster. It needs no server: any host of static
// files can serve it, below any path.
//
// The simulator and the algorithm of the last stage are the same ones that the tests use, compiled to WebAssembly.
package site

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/web/player"
)

// Write writes index.html and raft.wasm to dir, which it creates if needed.
func Write(ctx context.Context, w stages.Workbook, dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	dir, err := stages.RealPath(dir)
	if err != nil {
		return err
	}

	if err := compile(ctx, w, filepath.Join(dir, "raft.wasm")); err != nil {
		return err
	}
	loader, err := readLoader(ctx, w)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "index.html"), player.Site(loader), 0o644)
}

// compile builds the program in ./wasm. That needs the stage's adapter to the simulator, which is part of the stage's
// tests. So an overlay makes it part of the package, and exports it.
func compile(ctx context.Context, w stages.Workbook, file string) error {
	raft := w.Last().Name + "/raft"
	adapter, err := stages.ReadFile(filepath.Join(w.Root, raft, "adapter_test.go"))
	if err != nil {
		return err
	}

	build := toolchain.Go{
		Dir: w.Root,
		Env: []string{"GOOS=js", "GOARCH=wasm"},
		Overlay: toolchain.Overlay{
			raft + "/adapter.go": adapter,
			raft + "/export.go":  []byte("package raft\n\nvar Algorithm = algorithm\n"),
		},
	}
	_, err = build.Output(ctx, "build", "-trimpath", "-ldflags=-s -w", "-o", file, "./common/web/site/wasm")
	return err
}

// readLoader returns the JavaScript that starts a Go program. It must come from the same Go as the program.
func readLoader(ctx context.Context, w stages.Workbook) ([]byte, error) {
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
