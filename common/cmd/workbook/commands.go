package main

import (
	"context"
	"os"
	"raftworkbook/common/internal/stages"
)

type bugCommand struct {
	Stage      string
	Keep, Undo bool
	Name       string `arg:"" optional:""`
}

func (bugCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return runBug(ctx, old, os.Args[2:])
}

type bugsCommand struct {
	Stage         string
	Pkg           string
	Sample, Check bool
}

func (bugsCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return runBugs(ctx, old, os.Args[2:])
}

type learnCommand struct {
	Stage string
	Dir   string
	Check int
}

func (learnCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return learn(ctx, old, os.Args[2:])
}

type matrixCommand struct {
	Stage       string
	Bin, Engine string
}

func (matrixCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return matrix(ctx, old, os.Args[2:])
}

type modelcheckCommand struct {
	Stage  string
	Bug    string
	States int
}

func (modelcheckCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return runModelCheck(ctx, old, os.Args[2:])
}

type bookCommand struct {
	Stage  string
	Update bool
}

func (bookCommand) Run(ctx context.Context, w stages.Workbook) error {
	old, err := openWorkbook(w.Root)
	if err != nil {
		return err
	}
	return book(ctx, old, os.Args[2:])
}
