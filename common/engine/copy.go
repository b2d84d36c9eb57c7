package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/backup"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/members"
	"raftworkbook/common/node/quote"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
)

const (
	// copyWorkers is the number of keys read or compared concurrently.
	copyWorkers = 32
	// copyPage is the number of keys fetched per list request.
	copyPage = 100
	// copyTimeout limits how long it may take to write one key.
	copyTimeout = 10 * time.Second
	// maxNamed limits the number of mismatched keys listed in an error message.
	maxNamed = 10
)

// copyKeys implements the "copy" command.
func copyKeys(call *cli.Call) error {
	openSource := clusterFlags(call.Flags, "from", "`addresses` of the servers to read from: HOST:PORT,HOST:PORT,...")
	openTarget := clusterFlags(call.Flags, "to", "`addresses` of the servers to write to")
	overwrite := call.Flags.Bool("overwrite", false, "also replace the values that differ in the destination")
	if err := call.Parse(); err != nil {
		return err
	}

	from, err := openSource()
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := openTarget()
	if err != nil {
		return err
	}
	defer to.Close()

	for _, addr := range from.addrs {
		if slices.Contains(to.addrs, addr) {
			return cli.Usagef("%s is in both -from and -to; specify two different clusters", addr)
		}
	}

	ctx, stop := call.UntilSignal()
	defer stop()
	err = copier{from: from, to: to, overwrite: *overwrite, notef: call.Notef, interval: time.Second}.run(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted; run the same command again to finish the copy; last error: %w", err)
	}
	return err
}

// A cluster is the source or the target of a copy.
type cluster struct {
	*client.Client
	flag  string // "-from" or "-to", for error messages
	addrs []string
}

// clusterFlags defines the flags for one cluster: -NAME for its addresses, -NAME-tls-cert, and so on. Call the returned
// function after parsing the flags.
func clusterFlags(flags *flag.FlagSet, name, usage string) (open func() (cluster, error)) {
	addrs := flags.String(name, "", usage)
	var tlsFlags flag.FlagSet
	files := auth.Flags(&tlsFlags)
	tlsFlags.VisitAll(func(f *flag.Flag) { flags.Var(f.Value, name+"-"+f.Name, f.Usage) })

	return func() (c cluster, err error) {
		c.flag = "-" + name
		c.addrs, err = members.ParseAddresses(*addrs)
		if err != nil {
			return c, cli.Usagef("invalid address list for %s: %v", c.flag, err)
		}
		credentials, err := files.Load()
		if err != nil {
			return c, cli.Usagef("invalid TLS flags for %s: %v", c.flag, err)
		}

		c.Client = client.New(c.addrs...)
		c.Credentials = credentials
		return c, nil
	}
}

// do sends a request. Any error is prefixed with the cluster's flag and the operation.
func (c cluster) do(ctx context.Context, r api.Request) (api.Response, error) {
	resp, err := c.Do(ctx, r)
	if err != nil {
		return resp, fmt.Errorf("%s: %s: %w", c.flag, strings.TrimSpace(r.Op+" "+r.Key), err)
	}
	return resp, nil
}

// eachKey calls visit concurrently for every key, stopping at the first error.
func (c cluster) eachKey(ctx context.Context, visit func(ctx context.Context, key string) error) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(copyWorkers)

	for list := (api.Request{Op: api.List, Limit: copyPage}); ; {
		page, err := c.do(ctx, list)
		if err != nil {
			return cmp.Or(workers.Wait(), err) // prefer a worker's error, which may have canceled ctx
		}

		for _, key := range page.Keys {
			workers.Go(func() error { return visit(ctx, key) })
			list.After = key
		}
		if !page.More {
			return workers.Wait()
		}
	}
}

// A copier copies all keys from one cluster to another. It keeps no state between runs: a second run writes only the
// keys that are still missing, unless overwrite is set.
type copier struct {
	from, to  cluster
	overwrite bool
	notef     func(format string, args ...any)
	interval  time.Duration // minimum time between progress messages
}

func (c copier) run(ctx context.Context) error {
	if err := c.checkDifferentClusters(ctx); err != nil {
		return err
	}
	if err := c.checkTarget(ctx); err != nil {
		return err
	}

	wrote, err := c.copy(ctx)
	if err == nil {
		err = c.compare(ctx)
	}
	if err != nil && wrote {
		// Use the code for an unknown outcome, because some keys may have been copied.
		return api.Errorf(api.Timeout, "the copy may be incomplete: %v", err)
	}
	return err
}

// checkDifferentClusters fails if both sides report the same cluster ID, because copying a cluster to itself would
// appear to succeed.
func (c copier) checkDifferentClusters(ctx context.Context) error {
	list := api.Request{Op: api.List, Limit: 1}
	source, err := c.from.do(ctx, list)
	if err != nil {
		return err
	}
	target, err := c.to.do(ctx, list)
	if err != nil {
		return err
	}

	if source.Cluster != "" && source.Cluster == target.Cluster {
		return fmt.Errorf("-from and -to are both cluster %s; specify two different clusters", source.Cluster)
	}
	if source.Cluster == target.Cluster && len(target.Keys) > 0 {
		c.notef("warning: the destination isn't empty, and neither side reports a cluster ID; " +
			"check that they are different clusters")
	}
	return nil
}

// checkTarget fails if the target contains a key that the source doesn't or, unless c.overwrite is set, a different
// value. An interrupted copy can't explain either, so the target holds unrelated or newer data.
func (c copier) checkTarget(ctx context.Context) error {
	var mu sync.Mutex
	different := 0
	_, err := c.pass(ctx, "checking -to", c.to, func(ctx context.Context, key string) error {
		value, same, err := c.read(ctx, key)
		switch {
		case err != nil || same:
			return err
		case value == nil:
			return fmt.Errorf("nothing was copied, because the destination contains the key %s, "+
				"which the source lacks; check that -from and -to aren't swapped, and copy to an empty cluster",
				quote.Short(key, 80))
		case !c.overwrite:
			mu.Lock()
			defer mu.Unlock()
			different++
			c.differs(key)
		}
		return nil
	})
	if err == nil && different > 0 {
		return fmt.Errorf("nothing was copied, because %d of the destination's values differ from the source's, "+
			"and may be newer; -overwrite would replace them", different)
	}
	return err
}

func (c copier) differs(key string) {
	c.notef("the key %q has a different value in the destination", key)
}

// copy writes the source's keys to the target by the rules of "import", and reports whether it may have changed any.
func (c copier) copy(ctx context.Context) (wrote bool, err error) {
	loader := backup.Loader{
		Store:     c.to,
		Overwrite: c.overwrite,
		Timeout:   copyTimeout,
		Differs:   c.differs, // compare will fail
		Progress:  c.progress("copying"),
		Notef:     c.notef,
	}
	counts, err := loader.Load(ctx, func(ctx context.Context, add func(backup.Pair) error) error {
		return c.from.eachKey(ctx, func(ctx context.Context, key string) error {
			source, err := c.from.do(ctx, api.Request{Op: api.Get, Key: key})
			if err != nil || source.Value == nil {
				return err
			}
			return add(backup.Pair{Key: key, Value: *source.Value})
		})
	})
	if err == nil {
		c.notef("copied %d keys; %d were already present", counts.Written, counts.Present)
	}
	return loader.Changed(), err
}

// compare fails unless both sides have the same keys and values.
func (c copier) compare(ctx context.Context) error {
	var mu sync.Mutex
	different := map[string]bool{}
	check := func(ctx context.Context, key string) error {
		_, same, err := c.read(ctx, key)
		if err == nil && !same {
			mu.Lock()
			defer mu.Unlock()
			different[key] = true
		}
		return err
	}

	if _, err := c.pass(ctx, "comparing -from with -to", c.from, check); err != nil {
		return err
	}
	seen, err := c.pass(ctx, "comparing -to with -from", c.to, check)
	if err != nil {
		return err
	}

	if keys := slices.Sorted(maps.Keys(different)); len(keys) > 0 {
		return fmt.Errorf("the two sides differ in %d keys, such as %q; "+
			"stop all writers and save anything they wrote to the destination, or it will be lost; "+
			"then delete the keys that exist only in the destination, and copy again with -overwrite",
			len(keys), keys[:min(len(keys), maxNamed)])
	}
	c.notef("both sides have the same %d keys and values", seen)
	return nil
}

// read returns a key's value on the source (nil if absent) and reports whether the target matches.
func (c copier) read(ctx context.Context, key string) (value *string, same bool, err error) {
	get := api.Request{Op: api.Get, Key: key}
	source, err := c.from.do(ctx, get)
	if err != nil {
		return nil, false, err
	}
	target, err := c.to.do(ctx, get)
	if err != nil {
		return nil, false, err
	}

	if source.Value == nil || target.Value == nil {
		return source.Value, *source.Found == *target.Found, nil
	}
	return source.Value, *source.Value == *target.Value, nil
}

// pass visits every key on one side, printing its progress periodically, and returns the number of keys visited.
func (c copier) pass(
	ctx context.Context, doing string, side cluster, visit func(context.Context, string) error,
) (seen int, err error) {
	var mu sync.Mutex
	progress := c.progress(doing)
	err = side.eachKey(ctx, func(ctx context.Context, key string) error {
		if err := visit(ctx, key); err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		seen++
		progress(seen)
		return nil
	})
	return seen, err
}

// progress returns a function that prints the number of keys so far, but at most once in each interval.
func (c copier) progress(doing string) func(keys int) {
	printed := time.Now()
	return func(keys int) {
		if time.Since(printed) >= c.interval {
			printed = time.Now()
			c.notef("%s: %d keys so far", doing, keys)
		}
	}
}
