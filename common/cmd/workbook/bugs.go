package main

import (
	"context"
	"io"

	"raftworkbook/common/internal/catalogue"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
)

type bugStage struct {
	Stage string `placeholder:"N" help:"The stage to put the bug into; by default, the first that has the code."`
}

type bugCommand struct {
	bugStage
	Name string `arg:"" optional:"" help:"The bug. Without it, list the bugs."`
}

func (c bugCommand) Run(ctx context.Context, out io.Writer, w stages.Workbook) error {
	if c.Name == "" {
		return c.list(out, w)
	}

	experiment, err := mutate.Choose(w, c.Name, c.Stage)
	if err != nil {
		return err
	}
	return experiment.Show(ctx, out)
}

func (c bugCommand) list(out io.Writer, w stages.Workbook) error {
	selected, err := w.Select(c.Stage)
	if err != nil {
		return err
	}
	bugs, err := catalogue.Load(w)
	if err != nil {
		return err
	}
	return bugs.List(out, selected)
}

type testCommand struct {
	bugStage
	Bug string `required:"" placeholder:"NAME" help:"The bug."`
}

func (c testCommand) Run(ctx context.Context, out io.Writer, w stages.Workbook) error {
	experiment, err := mutate.Choose(w, c.Bug, c.Stage)
	if err != nil {
		return err
	}
	return experiment.Test(ctx, out)
}
