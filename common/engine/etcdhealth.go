package main

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// probeTime is both the interval between probes of an etcd member and the time that it has to answer one.
const probeTime = time.Second

// health keeps a client's requests away from the etcd members that can't serve them. By itself, the client uses a
// member until its connection fails, and that takes two pingTimes if the member is paused or its machine is gone.
type health struct {
	client   *clientv3.Client // the one that serves requests
	identity *clusterIdentity
	logf     func(format string, args ...any)

	members []*probedMember
	rounds  int // how many rounds of probes have finished

	cancel  context.CancelFunc
	running sync.WaitGroup
}

// A probedMember is one address in -etcd.
type probedMember struct {
	addr    string
	client  *clientv3.Client // connects only to addr
	healthy bool             // it answered the last probe
	known   bool             // it has answered some probe, so it belongs to the same cluster as the others
}

// start probes the members in settings until close is called. It returns after the first round, so that the node has
// heard from every member that's up before it serves a request.
func (h *health) start(settings clientv3.Config) error {
	var ctx context.Context
	ctx, h.cancel = context.WithCancel(context.Background())
	addrs := settings.Endpoints
	if len(addrs) == 1 { // there's nothing to choose from
		return nil
	}

	for _, addr := range addrs {
		settings.Endpoints = []string{addr}
		client, err := clientv3.New(settings)
		if err != nil {
			return err
		}
		h.members = append(h.members, &probedMember{addr: addr, client: client})
	}

	h.probe(ctx)
	h.running.Go(func() {
		for {
			select {
			case <-time.After(probeTime):
				h.probe(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
	return h.identity.err()
}

// probe sends each member a linearizable read, and then updates the client's endpoints.
func (h *health) probe(ctx context.Context) {
	limited, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), probeTime)
	defer cancel()

	var round sync.WaitGroup
	for _, m := range h.members {
		round.Go(func() {
			m.healthy = h.identity.checkName(limited, m.client) == nil
			m.known = m.known || m.healthy
		})
	}
	round.Wait()

	usable := h.usable()
	h.rounds++
	if ctx.Err() != nil || h.identity.err() != nil || slices.Equal(usable, h.client.Endpoints()) {
		return
	}
	h.client.SetEndpoints(usable...)
	if slices.ContainsFunc(h.members, func(m *probedMember) bool { return m.known }) {
		h.logf("using %d of %d etcd members: %s", len(usable), len(h.members), strings.Join(usable, ","))
	}
}

// usable returns the addresses that should get requests. There's always one, because even if no member has answered in
// time, etcd may merely be slow or holding an election.
func (h *health) usable() []string {
	var healthy, known []string
	for _, m := range h.members {
		if m.healthy {
			healthy = append(healthy, m.addr)
		}
		if m.known {
			known = append(known, m.addr)
		}
	}

	switch {
	case len(healthy) > 0:
		return healthy
	case len(known) > 0:
		return known
	}
	return []string{h.members[h.rounds%len(h.members)].addr} // one at a time, since they may not belong together
}

func (h *health) close() {
	h.cancel()
	h.running.Wait()
	for _, m := range h.members {
		m.client.Close()
	}
}
