package mutate

import (
	"context"
	"os"

	"raftworkbook/common/internal/toolchain"
)

// Run starts the stage's lab with the bug and these flags, and returns when the reader leaves it.
// The lab runs its own program as the nodes, so those that it restarts or adds have the bug too.
func (e Experiment) Run(ctx context.Context, flags ...string) error {
	e.introduce(os.Stderr) // standard output has only the lab's answers

	args := append([]string{"lab", "-label", "bug " + e.bug.Name}, flags...)
	return toolchain.Go{Dir: e.Stage.Dir, Overlay: e.Files}.Interact(ctx, args...)
}
