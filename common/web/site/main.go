//go:build !js

// Command site writes a directory with a page on which one can play with a simulated cluster. It needs no server: any
// host of static files can serve the directory, below any path.
//
// The simulator and the algorithm of the last stage are the same ones that the tests use, compiled to WebAssembly.
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"raftworkbook/common/web/player"
)

// The stage's adapter to the simulator is part of its tests. To the site, it's part of the package.
const (
	algorithm = "stage7-membership/raft"
	export    = "package raft\n\n// Algorithm connects this stage's core to the simulator.\nvar Algorithm = algorithm\n"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./common/web/site DIRECTORY")
		os.Exit(2)
	}
	if err := write(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Printf("%s is ready for any host of static files. To try it: python3 -m http.server -d %[1]s\n", os.Args[1])
}

func write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := compile(filepath.Join(dir, "raft.wasm")); err != nil {
		return err
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return err
	}
	loader, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "lib", "wasm", "wasm_exec.js"))
	if err != nil {
		return fmt.Errorf("no loader for WebAssembly in the directory of Go: %w", err)
	}
	return os.WriteFile(filepath.Join(dir, "index.html"), player.Site(loader), 0o644)
}

func compile(file string) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	temp, err := os.MkdirTemp("", "site-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)
	exported, overlay := filepath.Join(temp, "export.go"), filepath.Join(temp, "overlay.json")
	if err := os.WriteFile(exported, []byte(export), 0o644); err != nil {
		return err
	}
	dir := filepath.Join(root, algorithm)
	text, err := json.Marshal(map[string]map[string]string{"Replace": {
		filepath.Join(dir, "adapter.go"): filepath.Join(dir, "adapter_test.go"),
		filepath.Join(dir, "export.go"):  exported,
	}})
	if err != nil {
		return err
	}
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return err
	}
	build := exec.Command("go", "build", "-overlay", overlay, "-trimpath", "-ldflags", "-s -w", "-o", file, "./common/web/site")
	build.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm")
	build.Stderr = os.Stderr
	return build.Run()
}
