package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/node/trace"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// maxMembers is how many members a cluster can grow to.
const maxMembers = 32

// adminRequests wait for something that the leader has begun. That goes on without them, so the outcome of a request
// that stops waiting is unknown.
type adminRequests struct {
	waiting waitList
}

func (a *adminRequests) count() int { return len(a.waiting) }

// expire abandons the requests whose deadline has passed.
func (a *adminRequests) expire(now time.Time) {
	for _, p := range a.waiting.takeExpired(now) {
		p.fail(api.Errorf(api.Timeout,
			"the change isn't complete, but may still go on; check members, or send it again"))
	}
}

func (a *adminRequests) abandonAll(why string) {
	a.waiting.failAll(api.Errorf(api.Timeout, "%s; the change may still go on", why))
}

// changes are the requests to change the members. Each waits until the configuration with its voters is committed.
type changes struct {
	adminRequests
}

// start begins a change on the leader.
func (c *changes) start(core *raft.Raft, p *pendingRequest) {
	config, _ := core.Configuration()
	voters, invalid := votersAfter(config, *p.request.Value)
	if invalid != nil {
		p.fail(invalid)
		return
	}

	err := core.ChangeMembers(voters)
	switch err {
	case nil:
		p.voters = voters
		p.term = core.Status().Term
		c.waiting = append(c.waiting, p)
	case raft.ErrNoVoters:
		p.fail(api.Errorf(api.BadRequest, "cannot remove the last voter"))
	default:
		p.fail(api.Errorf(api.Unavailable, "%v; retry", err))
	}
}

// finish answers the changes that are complete, or won't be.
func (c *changes) finish(core *raft.Raft) {
	if len(c.waiting) == 0 {
		return
	}
	status := core.Status()
	config, committed := core.Configuration()
	settled := committed && config.Next == nil

	for _, p := range c.waiting.takeAll() {
		stillLeader := status.Role == raft.Leader && status.Term == p.term
		switch {
		case settled && slices.Equal(config.Voters, p.voters):
			p.respond(api.Response{ID: p.request.ID, OK: true, Members: listMembers(&config)})
		case !stillLeader: // a later leader may have the change in its log
			p.fail(api.Errorf(api.Timeout,
				"leadership was lost; the change may still go on, and it's safe to send it again"))
		case settled: // the leader has given up
			p.fail(api.Errorf(api.NotCaughtUp, "a node that the change needs is down, slow or at another address; "+
				"the members are still %s", trace.Names(config.String())))
		default:
			c.waiting = append(c.waiting, p)
		}
	}
}

// votersAfter returns the voters after a change such as "-ID +ID=PEER/CLIENT". It applies the change to the one in
// progress, if any, so that a client can send it again.
func votersAfter(c raft.Configuration, change string) ([]raft.Member, *api.Error) {
	voters := slices.Clone(c.Voters)
	if c.Next != nil {
		voters = slices.Clone(c.Next)
	}

	for _, word := range strings.Fields(change) {
		var err error
		if id, ok := strings.CutPrefix(word, "-"); ok {
			voters, err = removeMember(voters, id)
		} else {
			voters, err = addMembers(voters, strings.TrimPrefix(word, "+"))
		}
		if err != nil {
			return nil, api.Errorf(api.BadRequest, "%v", err)
		}
	}

	grows := len(voters) > len(c.Voters)
	if grows && len(voters) > maxMembers {
		return nil, api.Errorf(api.TooLarge,
			"the cluster would have %d members; at most %d are allowed", len(voters), maxMembers)
	}

	slices.SortFunc(voters, func(a, b raft.Member) int { return strings.Compare(a.ID, b.ID) })
	return voters, nil
}

// removeMember removes a member, unless it's gone already. A name instead of an ID is an error, because by now the
// name may belong to a successor.
func removeMember(members []raft.Member, id string) ([]raft.Member, error) {
	if err := checkNodeID(id); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(members, func(m raft.Member) bool { return m.ID == id }), nil
}

// addMembers adds those of a list, ID=PEER/CLIENT,..., that aren't members already.
func addMembers(members []raft.Member, list string) ([]raft.Member, error) {
	added, err := parseIdentified(list)
	if err != nil {
		return nil, err
	}

	for _, m := range added {
		if slices.Contains(members, m) {
			continue
		}
		if err := checkUnused(members, m); err != nil {
			return nil, err
		}
		members = append(members, m)
	}
	return members, nil
}

// checkUnused returns an error if one of the members has the name or an address of m.
func checkUnused(members []raft.Member, m raft.Member) error {
	for _, other := range members {
		if api.Name(other.ID) == api.Name(m.ID) {
			return fmt.Errorf("%s is already a member, with another data directory or address; "+
				"run: replace %[1]s %[1]s=%s/%s", api.Name(m.ID), m.Peer, m.Client)
		}
		if other.Peer == m.Peer || other.Client == m.Client {
			return fmt.Errorf("%s/%s is the address of %s", m.Peer, m.Client, api.Name(other.ID))
		}
	}
	return nil
}
