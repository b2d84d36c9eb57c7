package main

import (
	"context"
	"fmt"

	"raftworkbook/common/internal/diff"
	"raftworkbook/common/internal/stages"
)

type diffCommand struct {
	From  string `default:"-1"`
	To    string `default:"-1"`
	Tests bool
	File  string
}

func (c diffCommand) Run(ctx context.Context, w stages.Workbook) error {
	return diff.Run(ctx, w.Root, "diff", "-from", c.From, "-to", c.To, "-file", c.File, fmt.Sprint("-tests=", c.Tests))
}

type carryCommand struct {
	From string `required:""`
	File string `required:""`
	Base string `default:"HEAD"`
}

func (c carryCommand) Run(ctx context.Context, w stages.Workbook) error {
	return diff.Run(ctx, w.Root, "carry", "-from", c.From, "-file", c.File, "-base", c.Base)
}

type checkCommand struct{}

func (checkCommand) Run(ctx context.Context, w stages.Workbook) error {
	return diff.Run(ctx, w.Root, "check")
}
