package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/backup"
)

// A Target is a client of the cluster that an import writes to.
type Target interface {
	backup.Store
	Close()
}

// Import runs the "import" command. It calls connect once the input has been checked and the cluster is known.
func (c *Client) Import(limits backup.Limits, connect func() Target) error {
	overwrite := c.Flags.Bool("overwrite", false,
		"also write the keys that exist with a different value, instead of exiting with 3")
	onlyCheck := c.Flags.Bool("check", false, "only check the input, without contacting a cluster")
	c.timeoutIsPerRequest()
	if err := c.Parse(); err != nil {
		return err
	}
	if len(c.Args) > 1 || len(c.Args) == 0 && isTerminal(c.Stdin) {
		return c.Misused()
	}

	in := c.Stdin
	if name := c.fileArgument(); name != "" {
		file, err := os.Open(name)
		if failed, ok := errors.AsType[*fs.PathError](err); ok { // the "name" may be the data itself
			return Usagef("can't open the file in %s: %v", c.describe(name, c.positions[0]), failed.Err)
		}
		defer file.Close()
		in = file
	}

	progress := c.newProgress()
	input, err := backup.Check(in, limits, func(keys int) { progress.show("checked %d keys", keys) })
	progress.clear()
	if err != nil {
		return fmt.Errorf("nothing was imported: %w", err)
	}
	defer input.Close()

	if *onlyCheck {
		return c.report(map[string]int{"keys": input.Keys}, "the input is valid, and has "+countKeys(input.Keys))
	}
	return c.load(input, *overwrite, connect)
}

// load writes a checked input to the cluster, and reports the result.
func (c *Client) load(input *backup.Input, overwrite bool, connect func() Target) error {
	ctx, stop := c.UntilSignal()
	defer stop()
	if err := c.chooseCluster(ctx); err != nil {
		return err
	}
	target := connect()
	defer target.Close()

	progress := c.newProgress()
	notef := func(format string, args ...any) {
		progress.clear()
		c.Notef(format, args...)
	}
	loader := backup.Loader{
		Store:     target,
		Overwrite: overwrite,
		Timeout:   c.timeout,
		Differs:   func(key string) { notef("the key %q has a different value", key) },
		Progress:  func(keys int) { progress.show("imported %d of %d keys", keys, input.Keys) },
		Notef:     notef,
	}
	counts, err := loader.Load(ctx, input.Each)
	progress.clear()
	if err != nil {
		return fmt.Errorf("the import stopped after %d of %d keys; run it again to finish: %w",
			counts.Total(), input.Keys, err)
	}

	summary := "imported " + countKeys(counts.Written)
	if counts.Present > 0 {
		summary += fmt.Sprintf(", and found %d already present", counts.Present)
	}
	if err := c.report(counts, summary); err != nil || counts.Different == 0 {
		return err
	}
	c.Notef("left %s with a different value alone; -overwrite would replace what the cluster has",
		countKeys(counts.Different))
	return No
}

// timeoutIsPerRequest corrects the help of a command that takes as long as its data needs.
func (c *Client) timeoutIsPerRequest() {
	c.Flags.Lookup("timeout").Usage = "maximum `duration` of each request"
}

// fileArgument returns the file that the command's argument names, or "" for a standard stream.
func (c *Client) fileArgument() string {
	if len(c.Args) == 0 || c.Args[0] == "-" {
		return ""
	}
	return c.Args[0]
}

// chooseCluster sets c.Cluster with the help of OneCluster.
func (c *Client) chooseCluster(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	c.Cluster, err = c.OneCluster(ctx)
	return err
}

// report prints a command's result: the summary, or with -json the numbers in it.
func (c *Client) report(numbers any, summary string) error {
	if !c.JSON {
		return c.Print(summary)
	}
	line, err := json.Marshal(numbers)
	if err != nil {
		return err
	}
	return c.Print(escapeControls(line))
}

func countKeys(n int) string {
	if n == 1 {
		return "1 key"
	}
	return fmt.Sprintf("%d keys", n)
}
