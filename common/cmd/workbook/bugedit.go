package main

import (
	"bytes"
	"errors"
	"fmt"
	"go/format"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// An edit replaces code in one declaration. In the catalogue it looks like a diff:
//
//	in server Node.run
//	 	n.cancel()
//	-	n.leave()
//	+	n.log("left")
//	...
//	-	ticker.Stop()
//
// The declaration is "Func", "Type" or "Type.Method"; "file.go" is a whole file. "..." begins
// another edit further down in it. The code is found by its tokens, so white space, comments
// and line numbers don't matter, and a '-' line may be a part of a line. The first place counts.
type edit struct {
	pkg, decl string // pkg is the directory in the stage
	// context is the code before old. Without old, replacement is inserted after it.
	context, old, replacement string
}

func (e *edit) parseLine(line string) error {
	text := line[1:] + "\n"
	switch {
	case line[0] == '-' && e.replacement == "":
		e.old += text
	case line[0] == '+':
		e.replacement += text
	case line[0] == ' ' && e.old+e.replacement == "":
		e.context += text
	default:
		return errors.New(`an edit has context, then "-" lines, then "+" lines; write "..." before the next edit`)
	}
	return nil
}

// apply returns the files of a stage that the bug changes, with their new content. dir is the
// directory of the stage or of a copy. Nothing is written.
func (v variant) apply(dir string) (map[string][]byte, error) {
	files := map[string][]byte{}
	var places []place
	for i, e := range v.edits {
		in, err := findDecl(filepath.Join(dir, e.pkg), e.decl)
		if err != nil {
			return nil, err
		}
		if i > 0 && v.edits[i-1].pkg == e.pkg && v.edits[i-1].decl == e.decl {
			in.start = places[i-1].end
		}
		p, err := e.find(in)
		if err != nil {
			return nil, err
		}
		files[p.file] = p.src
		places = append(places, p)
	}
	slices.SortStableFunc(places, func(a, b place) int { return b.start - a.start }) // from the end, so that offsets hold
	for _, p := range places {
		files[p.file] = slices.Concat(files[p.file][:p.start], []byte(p.replacement), files[p.file][p.end:])
	}
	for file, src := range files {
		formatted, err := format.Source(src)
		if err != nil {
			return nil, fmt.Errorf("%s isn't Go with the bug in it: %w", filepath.Base(file), err)
		}
		files[file] = formatted
	}
	return files, nil
}

// A place is a range of bytes in a source file, and what will stand there.
type place struct {
	file        string
	src         []byte
	start, end  int
	replacement string
}

// find returns the place of the edit's old code, which must begin in the given one.
func (e edit) find(in place) (place, error) {
	have, context, old := tokens(in.src[in.start:]), tokens([]byte(e.context)), tokens([]byte(e.old))
	want, replacement := slices.Concat(context, old), strings.TrimSuffix(e.replacement, "\n")
	for i := 0; len(want) > 0 && i+len(want) <= len(have) && in.start+have[i].start < in.end; i++ {
		if !slices.EqualFunc(have[i:i+len(want)], want, func(a, b piece) bool { return a.text == b.text }) {
			continue
		}
		end := in.start + have[i+len(want)-1].end
		if len(old) == 0 {
			end += bytes.IndexByte(in.src[end:], '\n') // of the line, which may have a comment
			return place{in.file, in.src, end, end, "\n" + replacement}, nil
		}
		return place{in.file, in.src, in.start + have[i+len(context)].start, end, replacement}, nil
	}
	return place{}, fmt.Errorf("%s.%s doesn't have this code:\n%s%s", e.pkg, e.decl, e.context, e.old)
}

// A piece is a token of Go code, and the range of bytes that it takes.
type piece struct {
	text       string
	start, end int
}

// tokens splits Go code, complete or not, and leaves comments and ends of lines out.
func tokens(src []byte) []piece {
	file := token.NewFileSet().AddFile("", 1, len(src))
	var s scanner.Scanner
	s.Init(file, src, func(token.Position, string) {}, 0)
	var all []piece
	for {
		pos, tok, text := s.Scan()
		switch {
		case tok == token.EOF:
			return all
		case tok == token.SEMICOLON && text != ";":
			continue
		case tok.IsOperator():
			text = tok.String()
		}
		start := file.Offset(pos)
		all = append(all, piece{text, start, start + len(text)})
	}
}

// findDecl returns the place of a declaration in the package in dir: from its first line to the next declaration.
// It relies on gofmt, which puts declarations, and nothing else, at the beginning of a line.
func findDecl(dir, name string) (place, error) {
	start := `func|type|var|const) ` + name
	if receiver, method, ok := strings.Cut(name, "."); ok {
		start = `func) \((?:\w+ )?\*?` + receiver + `\) ` + method
	}
	decl := regexp.MustCompile(`(?m)^(?:` + start + `\b`)
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return place{}, err
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		src, err := os.ReadFile(file)
		if err != nil {
			return place{}, err
		}
		if filepath.Base(file) == name {
			return place{file: file, src: src, end: len(src)}, nil
		}
		if at := decl.FindIndex(src); at != nil {
			end := len(src)
			if next := nextDecl.FindIndex(src[at[1]:]); next != nil {
				end = at[1] + next[0]
			}
			return place{file: file, src: src, start: at[0], end: end}, nil
		}
	}
	return place{}, fmt.Errorf("package %s has no %s", filepath.Base(dir), name)
}

var nextDecl = regexp.MustCompile(`(?m)^(?:func|type|var|const)\b`)
