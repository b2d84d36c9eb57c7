package matrix

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/toolchain"
)

// scenesAtOnce doesn't depend on the CPUs, because a scene spends most of its time waiting.
const scenesAtOnce = 4

// playAll builds the stages, plays the cells that are playable, and leaves the outcomes in them.
func playAll(ctx context.Context, selected []stages.Stage, cells []*cell) error {
	temp, err := stages.TempDir()
	if err != nil {
		return err
	}
	defer os.RemoveAll(temp)

	for _, s := range selected {
		build := toolchain.Go{Dir: s.Dir}
		if _, err := build.Output(ctx, "build", "-o", filepath.Join(temp, s.Name), "."); err != nil {
			return err
		}
	}

	players, ctx := errgroup.WithContext(ctx)
	players.SetLimit(scenesAtOnce)
	for _, c := range cells {
		if c.playable {
			players.Go(func() error { return c.play(ctx, temp) })
		}
	}
	return players.Wait()
}

// play runs the scene in the lab of the stage's program, which is in dir. A scene that fails sets c.err.
func (c *cell) play(ctx context.Context, dir string) error {
	file := filepath.Join(dir, c.title(), c.scene+".scene")
	if err := stages.WriteFile(file, c.text); err != nil {
		return err
	}

	var stderr bytes.Buffer
	cmd := toolchain.Command(ctx, "", filepath.Join(dir, c.stage.Name), "lab", "-scene", file)
	if c.bin != "" {
		cmd.Args = append(cmd.Args, "-bin", c.bin)
	}
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil {
		c.err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(stderr.Bytes()))
	}
	return ctx.Err()
}
