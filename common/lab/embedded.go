package lab

import (
	"context"
	"io"

	"raftworkbook/common/web/recording"
)

// An Embedded lab is the prompt for a program that has its own screen and keyboard, such as a browser. It's meant for
// virtual time, which stands still between two calls. It ends with its process.
type Embedded struct{ console *console }

// Embed starts a stage's usual cluster, and records it.
func Embed(ctx context.Context, opt Options) (Embedded, error) {
	opt.Nodes = UsualNodes(opt.Stage)
	opt.Record = true

	c, err := startConsole(ctx, opt)
	return Embedded{console: c}, err
}

// Run runs a line like the prompt. The cluster's errors are errors here, and that of "exit" is io.EOF. A scene is
// printed to out while it plays.
func (e Embedded) Run(ctx context.Context, line string, out io.Writer) (answer string, err error) {
	return e.console.runTyped(ctx, line, out)
}

// Settle waits until the cluster has reacted to the last line.
func (e Embedded) Settle(ctx context.Context) {
	l := e.console.lab()
	l.settle(ctx)
	l.recordSilent()
}

// Recording returns that of the current cluster. After "reset" or "play" it's another one.
func (e Embedded) Recording() *recording.Recording { return e.console.lab().recorder.Recording }
