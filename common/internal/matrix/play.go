package matrix

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/linker"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
	"raftworkbook/common/lab"
)

// scenesAtOnce is the number of scenes that play concurrently. It doesn't depend on the number of CPUs, because a scene
// with real processes spends most of its time waiting.
const scenesAtOnce = 4

// playAll builds the stages, plays each playable cell, and stores the outcome in the cell.
func playAll(ctx context.Context, w stages.Workbook, o Options, cells []*cell) error {
	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	build := buildInMemory
	if o.needsProcesses() {
		build = buildProcesses
	}
	labs, err := build(ctx, w, o.Stages, temp)
	if err != nil {
		return err
	}

	players, ctx := errgroup.WithContext(ctx)
	players.SetLimit(scenesAtOnce)
	for _, c := range cells {
		if !c.playable {
			continue
		}
		players.Go(func() error {
			for range max(o.Times, 1) {
				if err := c.play(ctx, labs[c.stage], temp); err != nil || c.unexpected() {
					return err
				}
			}
			return nil
		})
	}
	return players.Wait()
}

// A command starts a stage's lab.
type command struct {
	program, name string
	env           []string
}

func buildInMemory(ctx context.Context, w stages.Workbook, all []stages.Stage, dir string) (labs, error) {
	var programs []linker.Program
	for _, s := range all {
		programs = append(programs, linker.Program{Stage: s})
	}
	memlab, err := linker.Memlab(ctx, w, dir, programs...)

	built := labs{}
	for _, p := range programs {
		built[p.Stage] = command{program: memlab, name: p.Name()}
	}
	return built, err
}

func buildProcesses(ctx context.Context, _ stages.Workbook, all []stages.Stage, dir string) (labs, error) {
	built := labs{}
	for _, s := range all {
		built[s] = command{program: toolchain.ProgramFile(dir, s.Name), name: "lab", env: []string{lab.Patiently}}
		if _, err := (toolchain.Go{Dir: s.Dir}).Output(ctx, "build", "-o", built[s].program, "."); err != nil {
			return nil, err
		}
	}
	return built, nil
}

// labs maps each stage to the command that starts its lab.
type labs map[stages.Stage]command

// play runs the scene in a lab, using dir for temporary files. If the scene fails, it sets c.err.
func (c *cell) play(ctx context.Context, lab command, dir string) error {
	file := filepath.Join(dir, c.title(), c.scene+".scene")
	if err := stages.WriteFile(file, c.text); err != nil {
		return err
	}

	var stderr bytes.Buffer
	cmd := toolchain.Command(ctx, "", lab.program, lab.name, "-scene", file)
	if c.bin != "" {
		cmd.Args = append(cmd.Args, "-bin", c.bin)
	}
	cmd.Env = append(cmd.Env, lab.env...)
	cmd.Stderr = &stderr
	if c.mayFail {
		cmd.Env = append(cmd.Env, toolchain.TempEnv(dir)...) // don't keep the recording of an expected failure
	}

	if err := cmd.Run(); err != nil {
		report := strings.ReplaceAll(stderr.String(), file, c.file) // name the original, since the copy is deleted
		c.err = fmt.Errorf("%w: %s", err, strings.TrimSpace(report))
	}
	return ctx.Err()
}
