package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// length is that of one turn.
const length = 200 * time.Millisecond

// measureGroup starts some servers, and lets them take turns at each workload. A shared machine changes its speed
// from second to second, so only turns that follow each other closely can be compared.
func (r *run) measureGroup(ctx context.Context, servers []server) (err error) {
	var clusters []*cluster
	var names []string
	for _, s := range servers {
		c, startErr := s.start(ctx)
		if startErr != nil {
			return fmt.Errorf("%s: %w", s.name, startErr)
		}
		defer func() { err = errors.Join(err, c.stop()) }()

		clusters = append(clusters, c)
		names = append(names, s.name)
	}

	for round := range r.Rounds {
		fmt.Fprintf(r.progress, "round %d of %d: %s\n", round+1, r.Rounds, strings.Join(names, ", "))

		order := slices.Clone(clusters) // so that no server always gets what another has left in the caches
		rand.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		if err := r.measureRound(ctx, order); err != nil {
			return err
		}
	}

	for _, c := range clusters {
		r.measured = append(r.measured, c.series)
	}
	return nil
}

// measureRound adds a round to the series of each cluster. A turn may fail, if the cluster has a leader afterwards.
func (r *run) measureRound(ctx context.Context, clusters []*cluster) error {
	for w, workload := range workloads {
		for _, c := range clusters {
			sample, err := workload.measure(ctx, c, length)
			c.series.Samples[w] = append(c.series.Samples[w], sample)
			if err == nil {
				continue
			}

			if errors.Is(err, errLostKey) {
				return fmt.Errorf("%s: %w", c.series.Name, err)
			}
			if err := c.findRoles(ctx); err != nil {
				return fmt.Errorf("%s: %w", c.series.Name, err)
			}
			r.missedTurns++
			fmt.Fprintf(r.progress, "%s misses a turn: %v\n", c.series.Name, err)
		}
	}
	return nil
}

// measureFailovers prints how long the writes of each server pause when it loses its leader.
func (r *run) measureFailovers(ctx context.Context, servers []server) error {
	fmt.Fprintln(r.out, "\nPause after the leader is killed, in seconds")
	for _, s := range servers {
		var seconds []float64
		for range r.Rounds {
			pause, err := s.failOver(ctx)
			if err != nil {
				return fmt.Errorf("failover of %s: %w", s.name, err)
			}
			seconds = append(seconds, pause.Seconds())
		}
		fmt.Fprintf(r.out, nameColumn+cellColumn+"\n", s.name, cell(seconds))
	}
	return nil
}

// failOver kills the leader of a new cluster, and returns the time until a write is acknowledged again.
func (s server) failOver(ctx context.Context) (pause time.Duration, err error) {
	c, err := s.start(ctx)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()

	killed := time.Now()
	if _, err := c.Run(ctx, "kill "+c.leader.ID); err != nil {
		return 0, err
	}
	_, err = findLeader(ctx, c.followers)
	return time.Since(killed), err
}
