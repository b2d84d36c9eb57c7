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
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/members"
	"raftworkbook/common/node/quote"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
)

const (
	// copyWorkers is the number of keys copied or compared concurrently.
	copyWorkers = 32
	// copyPage is the number of keys fetched per list request.
	copyPage = 100
	// maxNamed limits the number of mismatched keys listed in an error message.
	maxNamed = 10
)

// copyKeys implements the "copy" command.
func copyKeys(call *cli.Call) error {
	openSource := clusterFlags(call.Flags, "from", "`addresses` of the servers to read from: HOST:PORT,HOST:PORT,...")
	openTarget := clusterFlags(call.Flags, "to", "`addresses` of the servers to write to")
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
	err = copier{from: from, to: to, notef: call.Notef, interval: time.Second}.run(ctx)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted; run the same command again to finish the copy, "+
			"which overwrites any values that differ in the destination; last error: %w", err)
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

// A copier copies all keys from one cluster to another. It keeps no state between runs: a second run compares the
// clusters and writes only the keys that are missing or different.
type copier struct {
	from, to cluster
	notef    func(format string, args ...any)
	interval time.Duration // minimum time between progress messages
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

// checkTarget fails if the target contains a key that the source doesn't. An interrupted copy can't explain such a key,
// so the target holds unrelated data that must not be overwritten.
func (c copier) checkTarget(ctx context.Context) error {
	_, err := c.pass(ctx, "checking -to", c.to, func(ctx context.Context, key string) error {
		source, err := c.from.do(ctx, api.Request{Op: api.Get, Key: key})
		if err == nil && !*source.Found {
			return fmt.Errorf("nothing was copied, because the destination contains the key %s, "+
				"which the source lacks; check that -from and -to aren't swapped, and copy to an empty cluster",
				quote.Short(key, 80))
		}
		return err
	})
	return err
}

// copy writes the keys that are missing or different on the target, and reports whether it sent any writes.
func (c copier) copy(ctx context.Context) (wrote bool, err error) {
	var written atomic.Int64
	seen, err := c.pass(ctx, "copying", c.from, func(ctx context.Context, key string) error {
		value, same, err := c.read(ctx, key)
		if err != nil || same || value == nil {
			return err
		}

		written.Add(1)
		_, err = c.to.do(ctx, api.Request{Op: api.Put, Key: key, Value: value})
		return err
	})
	if err == nil {
		c.notef("copied %d keys; %d were already present", written.Load(), int64(seen)-written.Load())
	}
	return written.Load() > 0, err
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
			"then delete the keys that exist only in the destination, and copy again",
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
	printed := time.Now()
	err = side.eachKey(ctx, func(ctx context.Context, key string) error {
		if err := visit(ctx, key); err != nil {
			return err
		}

		mu.Lock()
		defer mu.Unlock()
		seen++
		if time.Since(printed) >= c.interval {
			printed = time.Now()
			c.notef("%s: %d keys so far", doing, seen)
		}
		return nil
	})
	return seen, err
}
