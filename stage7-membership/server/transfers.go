package server

import (
	"slices"

	"raftworkbook/common/node/trace"
	"raftworkbook/common/node/transport"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// transfers are the requests to make another node the leader (D§3.10). A request's key is the name of that node. It
// waits until this node knows the other as its leader.
type transfers struct {
	adminRequests
}

// start begins a transfer on the leader.
func (t *transfers) start(core *raft.Raft, peers *transport.Transport, p *pendingRequest) {
	name := p.request.Key
	config, _ := core.Configuration()
	id, ok := findVoter(config, name)
	if !ok {
		p.fail(api.Errorf(api.BadRequest, "%.40q can't lead; the voters are %s", name, trace.Names(config.String())))
		return
	}
	if peers.Disconnected(id) { // writes would wait for it in vain
		p.fail(api.Errorf(api.Unavailable,
			"%s isn't connected, so it can't lead now; start it, or choose another", name))
		return
	}

	if err := core.TransferLeadership(id); err != nil {
		p.fail(api.Errorf(api.Unavailable, "%v; retry", err))
		return
	}
	t.cancelOthers(name)
	t.waiting = append(t.waiting, p)
}

// findVoter returns the ID of the voter with this name.
func findVoter(c raft.Configuration, name string) (id string, ok bool) {
	voters := c.Voters
	if c.Joint {
		voters = slices.Concat(c.Next, c.Voters) // of two with one name, the new one comes first
	}

	for _, m := range voters {
		if api.Name(m.ID) == name {
			return m.ID, true
		}
	}
	return "", false
}

// cancelOthers answers the transfers to other nodes than the named one. Their clients would otherwise retry them.
func (t *transfers) cancelOthers(name string) {
	toOther := func(p *pendingRequest) bool { return p.request.Key != name }
	for _, p := range t.waiting.take(toOther) {
		p.fail(api.Errorf(api.Canceled, "a transfer to %s has replaced this one", name))
	}
}

// finish answers the transfers to the node that's the leader now.
func (t *transfers) finish(leader string) {
	toLeader := func(p *pendingRequest) bool { return p.request.Key == api.Name(leader) }
	for _, p := range t.waiting.take(toLeader) {
		p.respond(api.Response{ID: p.request.ID, OK: true})
	}
}
