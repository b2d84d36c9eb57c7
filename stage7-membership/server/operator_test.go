package server

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/stage7-membership/client"
)

// An operator founds the cluster of a chaos, and replaces each node that loses its disk by a new one of the same name.
// It makes the same calls as the commands init and replace, and repeats those that fail.
type operator struct {
	c       *chaos
	client  *client.Client
	working sync.WaitGroup
	founded bool

	mu     sync.Mutex
	voters map[string]string // IDs by name, as of the last change that succeeded
}

// startOperator lets an operator work until the faults end.
func (c *chaos) startOperator() *operator {
	o := &operator{c: c, client: c.newClient(), voters: map[string]string{}}
	for _, m := range c.members {
		o.voters[m.ID] = c.id(m.ID)
	}
	o.working.Go(func() {
		for c.faulty.Err() == nil {
			o.work()
			time.Sleep(c.upTo(200 * time.Millisecond))
		}
	})
	c.t.Cleanup(o.working.Wait)
	return o
}

// finish requires that the rest of the work succeeds, now that nothing fails any more.
func (o *operator) finish() {
	o.working.Wait()
	begin := time.Now()
	for err := o.work(); err != nil; err = o.work() {
		require.Less(o.c.t, time.Since(begin), progressTimeout, "no progress after the faults: %v", err)
		time.Sleep(heartbeat)
	}
}

// work tries once to make all nodes members. Disks are lost only from a cluster that exists, and init can't succeed
// until they're replaced.
func (o *operator) work() error {
	ctx, cancel := context.WithTimeout(o.c.t.Context(), 2*time.Second)
	defer cancel()
	if err := o.replace(ctx); err != nil || o.founded {
		return err
	}

	var names []string
	for _, m := range o.c.members {
		names = append(names, m.ID)
	}
	_, err := o.client.Init(ctx, o.c.listed(names...))
	o.founded = err == nil
	return err
}

func (o *operator) replace(ctx context.Context) error {
	successors := o.successors()
	if len(successors) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(successors))
	if _, _, err := o.client.ChangeMembers(ctx, names, o.c.listed(names...)); err != nil {
		return err
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	maps.Copy(o.voters, successors)
	return nil
}

// successors returns the IDs of the nodes whose predecessors may still be voters, by name.
func (o *operator) successors() map[string]string {
	o.mu.Lock()
	defer o.mu.Unlock()
	successors := map[string]string{}
	for name, voter := range o.voters {
		if id := o.c.id(name); id != voter {
			successors[name] = id
		}
	}
	return successors
}

// survivesLoss reports whether the cluster must make progress without a node's disk. Each configuration that may still
// count needs a majority of its disks, and another node must have entry 1.
func (c *chaos) survivesLoss(name string) bool {
	others := c.operator.successors()
	delete(others, name)
	if left := len(c.members) - len(others) - 1; left <= len(c.members)/2 {
		return false
	}
	for _, m := range c.members {
		if m.ID != name && !c.badDisks[m.ID] && c.status(m.ID).LastIndex > 0 {
			return true
		}
	}
	return false
}
