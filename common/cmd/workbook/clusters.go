package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"

	"raftworkbook/common/internal/matrix"
	"raftworkbook/common/internal/mutate"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab/grammar"
)

// The commands in this file run a stage's own nodes, a reader's program or an engine. The lab can't start etcd, so that
// engine is only available in the conformance suite.

type runCommand struct {
	Stage  string   `xor:"stage" placeholder:"N" help:"The stage to run; by default, the last, or the bug's first stage."`
	Bug    string   `xor:"nodes" placeholder:"NAME" help:"Inject this bug into the stage."`
	Bin    string   `xor:"nodes" placeholder:"PROGRAM" help:"The program to run for each node."`
	Engine *string  `xor:"stage,nodes" enum:"etcd-raft" help:"The engine to run on each node: ${enum}."`
	Port   string   `placeholder:"N" help:"The port for the live view."`
	Flags  []string `arg:"" optional:"" help:"Extra flags to pass to the lab, after --."`
}

func (c runCommand) Run(ctx context.Context, w stages.Workbook) (err error) {
	if c.Port != "" {
		c.Flags = append(c.Flags, "--port="+c.Port)
	}
	if c.Bug != "" {
		experiment, err := mutate.Choose(w, c.Bug, c.Stage)
		if err != nil {
			return err
		}
		return experiment.Run(ctx, c.Flags...)
	}

	if c.Engine != nil {
		c.Stage = strconv.Itoa(stages.EngineStage)
		c.Flags = append(c.Flags, "--flags=--engine="+*c.Engine)
		c.Bin, err = buildEngine(ctx, w)
		if err != nil {
			return err
		}
	}
	s, err := w.Stage(cmp.Or(c.Stage, strconv.Itoa(w.Last().Number)))
	if err != nil {
		return err
	}
	args := []string{"lab"}
	if c.Bin != "" {
		args = append(args, "--bin="+c.Bin)
	}
	return toolchain.Go{Dir: s.Dir}.Interact(ctx, append(args, c.Flags...)...)
}

type matrixCommand struct {
	Stage  string  `xor:"stage" placeholder:"N" help:"Limit the command to this stage."`
	Bin    string  `xor:"nodes" placeholder:"PROGRAM" help:"The program to run for each node."`
	Engine *string `xor:"stage,nodes" enum:"etcd-raft" help:"The engine to run on each node: ${enum}."`
	Real   bool    `help:"Use real processes instead of running the nodes in memory."`
	Times  int     `placeholder:"N" help:"Play each scene N times."`
}

func (c matrixCommand) Run(ctx context.Context, out io.Writer, w stages.Workbook) (err error) {
	o := matrix.Options{Bin: c.Bin, Real: c.Real, Times: c.Times}
	if c.Engine != nil {
		c.Stage = strconv.Itoa(stages.EngineStage)
		o.Engine, err = buildEngine(ctx, w)
		if err != nil {
			return err
		}
	}

	o.Stages, err = w.Select(c.Stage)
	if err != nil {
		return err
	}
	return matrix.Run(ctx, out, w, o)
}

type conformanceCommand struct {
	Stage  string  `xor:"stage" placeholder:"N" help:"Limit the command to this stage."`
	Bin    string  `xor:"nodes" placeholder:"PROGRAM" help:"The program to run for each node."`
	Engine *string `xor:"stage,nodes" enum:"etcd-raft,etcd" help:"Test this engine: ${enum}."`
}

func (c conformanceCommand) Run(ctx context.Context, out io.Writer, w stages.Workbook) error {
	suite, err := c.suite(w)
	if err != nil {
		return err
	}

	temp, err := stages.TempDir()
	if err != nil {
		return err
	}

	// The tests spend most of their time waiting for clusters, so parallelism can exceed the number of CPUs.
	args := append([]string{"-v", "-count=1", "-parallel=4"}, suite...)
	err = toolchain.Go{Dir: engineDir(w), Env: toolchain.TempEnv(temp)}.Run(ctx, out, os.Stderr, "test", args...)
	if pages, _ := stages.List(temp, ".html"); len(pages) == 0 { // otherwise a failed test has named them
		os.RemoveAll(temp)
	}
	return toolchain.ExplainStale(ctx, w.Root, stages.EngineDir, err)
}

// suite returns the "go test" arguments that select the tests to run.
func (c conformanceCommand) suite(w stages.Workbook) ([]string, error) {
	if c.Engine != nil {
		return []string{"-run", toolchain.Exactly([]string{"TestConformance/" + *c.Engine}), "."}, nil
	}
	if c.Bin != "" && c.Stage == "" {
		return nil, errors.New("a stage is also required, so that the suite knows which guarantees to test")
	}

	selected, err := w.Select(c.Stage)
	if err != nil {
		return nil, err
	}
	if selected[len(selected)-1].Number < grammar.FirstSession {
		return nil, fmt.Errorf("the suite needs sessions, which are introduced in stage %d", grammar.FirstSession)
	}
	return []string{"./conformance", "-args", "--stage=" + c.Stage, "--bin=" + c.Bin}, nil
}

// buildEngine builds common/engine and returns the binary's path. The binary is kept in .tools because it's slow to
// link.
func buildEngine(ctx context.Context, w stages.Workbook) (string, error) {
	dir := filepath.Join(w.Root, ".tools") + string(filepath.Separator)
	_, err := toolchain.Go{Dir: engineDir(w)}.Output(ctx, "build", "-o", dir, ".")
	return dir + "engine", toolchain.ExplainStale(ctx, w.Root, stages.EngineDir, err)
}

func engineDir(w stages.Workbook) string { return filepath.Join(w.Root, stages.EngineDir) }
