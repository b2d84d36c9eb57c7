package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// length is how long one workload is measured.
const length = 400 * time.Millisecond

// elections are the timeouts with which failovers are measured: our default, and that of hashicorp/raft.
var elections = []time.Duration{300 * time.Millisecond, time.Second}

// measureAll measures the servers in turn, round by round. A server that fails in one round, perhaps because its leader
// changed, is measured again in the next. It's an error if one fails in all.
func (r *run) measureAll(ctx context.Context, servers []server) error {
	all := make([]Series, len(servers))
	for round := range r.Rounds {
		for i, s := range servers {
			fmt.Fprintf(r.progress, "round %d of %d: %s\n", round+1, r.Rounds, s.name)
			samples, err := s.measure(ctx)
			if ctx.Err() != nil {
				return ctx.Err()
			}
			if err != nil {
				fmt.Fprintf(r.progress, "%s is left out of this round: %v\n", s.name, err)
				samples = nil
			}

			all[i].Name = s.name
			all[i].Rounds = append(all[i].Rounds, samples)
		}
	}

	var failed error
	for _, series := range all {
		succeeded := func(samples []Sample) bool { return samples != nil }
		if !slices.ContainsFunc(series.Rounds, succeeded) {
			failed = errors.Join(failed, fmt.Errorf("%s has failed in every round", series.Name))
		}
	}
	r.results.Servers = all
	return failed
}

// measure starts a server, measures all workloads and stops it.
func (s server) measure(ctx context.Context) (samples []Sample, err error) {
	err = s.start(ctx, func(c cluster) error {
		for _, w := range Workloads {
			sample, err := w.measure(ctx, c, length)
			if err != nil {
				return fmt.Errorf("%s with %d clients: %w", w.Op, w.Clients, err)
			}
			samples = append(samples, sample)
		}
		return nil
	})
	return samples, err
}

// measureFailovers measures each server with each timeout. They all run at once, because they do little but wait.
func (r *run) measureFailovers(ctx context.Context, servers []server) error {
	fmt.Fprintln(r.progress, "killing leaders")

	group, ctx := errgroup.WithContext(ctx)
	r.results.Failovers = make([]Failover, len(servers)*len(elections))
	for i := range r.results.Failovers {
		s := servers[i/len(elections)]
		f := &r.results.Failovers[i]
		f.Name = s.name
		f.Election = elections[i%len(elections)]

		s.cluster.Flags = []string{"-election", f.Election.String()}
		group.Go(func() (err error) {
			f.Pauses, err = s.failOver(ctx, r.Rounds)
			return err
		})
	}
	return group.Wait()
}

// failOver kills the leader of a new cluster, in each round. It returns the times until a write is acknowledged again.
func (s server) failOver(ctx context.Context, rounds int) (pauses []time.Duration, err error) {
	for range rounds {
		err := s.start(ctx, func(c cluster) error {
			killed := time.Now()
			if _, err := c.Run(ctx, "kill "+c.leader.ID); err != nil {
				return err
			}

			_, err := findLeader(ctx, c.followers)
			pauses = append(pauses, time.Since(killed))
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("failover of %s: %w", s.name, err)
		}
	}
	return pauses, nil
}
