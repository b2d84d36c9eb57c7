package main

import (
	"context"
	"io"
	"os"

	"raftworkbook/common/internal/carry"
	"raftworkbook/common/internal/corners"
	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/lint"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

type testCommand struct {
	Stage string `placeholder:"N" help:"The stage to test. Omit it to test all stages and the tools."`
}

func (c testCommand) Run(ctx context.Context, w stages.Workbook, out io.Writer) error {
	if c.Stage == "" {
		args := []string{"-cpu", "1", "./common/..."}
		for _, s := range w.Stages {
			args = append(args, "./"+s.Name+"/...")
		}
		return toolchain.Go{Dir: w.Root}.Run(ctx, out, os.Stderr, "test", args...)
	}

	s, err := w.Stage(c.Stage)
	if err != nil {
		return err
	}
	return corners.Run(ctx, out, w, s)
}

type diffCommand struct {
	Stage string `help:"Compare this stage with the previous one."`
	Part  string `help:"Show only some parts: a number, a range such as 1-9, or required."`
	File  string `help:"Show only this file or directory, such as raft/log.go."`
	Tests bool   `help:"Show the tests too."`
}

func (c diffCommand) Run(w stages.Workbook, out io.Writer) error {
	return diff.Show(w, out, diff.Options(c))
}

type carryCommand struct {
	From string `default:"0" help:"Ignore changes to the stages before this one."`
	File string `help:"Carry only this file, such as server/loop.go."`
	Base string `default:"HEAD" help:"The Git revision before the change."`
}

func (c carryCommand) Run(ctx context.Context, w stages.Workbook, out io.Writer) error {
	from, err := w.Stage(c.From)
	if err != nil {
		return err
	}
	return carry.Run(ctx, w, out, carry.Options{From: from, File: c.File, Base: c.Base})
}

type checkCommand struct {
	Update bool   `help:"First regenerate each stage's CHANGES.md."`
	Tour   string `placeholder:"N" help:"Check only this stage's tour."`
}

func (c checkCommand) Run(ctx context.Context, w stages.Workbook, out io.Writer) error {
	if c.Tour == "" {
		return lint.Run(ctx, w, out, c.Update)
	}

	s, err := w.Stage(c.Tour)
	if err != nil {
		return err
	}
	return lint.RunTour(ctx, w, out, s, c.Update)
}
