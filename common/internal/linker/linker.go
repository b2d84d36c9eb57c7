// Package linker builds several stages into one program, which can run them in memory.
//
// Package main can't be imported, so the program gets a copy of it under another name. A stage with a bug is copied
// whole. The copies exist only in an overlay.
package linker

import (
	"bytes"
	"context"
	"fmt"
	"path"
	"regexp"
	"strconv"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// A Program is a stage, perhaps with a bug.
type Program struct {
	Stage stages.Stage
	Bug   string
	// Changed has the files that the bug changes, by their paths in the stage.
	Changed toolchain.Overlay
}

// Name is the stage's number, and the bug if there is one: "5", or "5-vote_is_not_saved".
func (p Program) Name() string {
	if p.Bug == "" {
		return strconv.Itoa(p.Stage.Number)
	}
	return fmt.Sprintf("%d-%s", p.Stage.Number, p.Bug)
}

// MemlabDir has the command memlab, from the root of the workbook.
const MemlabDir = "common/cmd/memlab"

// Memlab builds the command memlab with these programs, and returns its file, which is in dir.
func Memlab(ctx context.Context, w stages.Workbook, dir string, programs ...Program) (string, error) {
	build, err := Link(w, MemlabDir+"/linked.go", "main", programs...)
	if err != nil {
		return "", err
	}

	file := toolchain.ProgramFile(dir, "memlab")
	_, err = build.Output(ctx, "build", "-o", file, "./"+MemlabDir)
	return file, err
}

// Link returns a go command for the workbook, with which package pkg has these programs, through a new file. The package
// declares a map called programs, and finds there each one's function run by its name.
func Link(w stages.Workbook, file, pkg string, programs ...Program) (toolchain.Go, error) {
	overlay := toolchain.Overlay{}
	var imports, entries string
	for i, p := range programs {
		copyDir := "common/linked/stage" + p.Name()
		if err := p.copyTo(overlay, copyDir); err != nil {
			return toolchain.Go{}, err
		}
		imports += fmt.Sprintf("import p%d %q\n", i, path.Join(stages.Module, copyDir))
		entries += fmt.Sprintf("programs[%q] = p%d.Run\n", p.Name(), i)
	}

	overlay[file] = fmt.Appendf(nil, "package %s\n%sfunc init() {\n%s}\n", pkg, imports, entries)
	return toolchain.Go{Dir: w.Root, Overlay: overlay}, nil
}

var packageMain = regexp.MustCompile(`(?m)^package main\b`)

func (p Program) copyTo(overlay toolchain.Overlay, dir string) error {
	files, err := stages.ReadTree(p.Stage.Dir)
	if err != nil {
		return err
	}
	for name, code := range p.Changed {
		if files[name] == nil {
			return fmt.Errorf("%s changes %s, but only a stage's own files can be copied", p.Bug, name)
		}
		files[name] = code
	}

	for name, code := range files {
		needed := path.Dir(name) == "." || p.Bug != ""
		if !needed || path.Ext(name) != ".go" || stages.IsTest(name) {
			continue
		}
		if p.Bug != "" {
			code = bytes.ReplaceAll(code, []byte(stages.Module+"/"+p.Stage.Name), []byte(stages.Module+"/"+dir))
		}
		overlay[dir+"/"+name] = packageMain.ReplaceAll(code, []byte("package program"))
	}
	overlay[dir+"/exported.go"] = []byte("package program\n\nvar Run = run\n")
	return nil
}
