package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wording"
	"raftworkbook/common/node/trace"
)

// maxChange is how long the user waits for a membership change.
const maxChange = 30 * time.Second

// config returns the latest configuration of a node that is up, and whether the node has applied it.
func (n *node) config() (latest core.Config, applied bool) {
	latest, inForce := n.core.(core.Changer).Configs()
	return latest, latest.Equal(inForce)
}

// namesOf returns the names of nodes, in order and each only once.
func namesOf(ids []string) (names []string) {
	for _, id := range ids {
		names = append(names, nameOf(id))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// runMembers shows the leader's list, or that of @NODE.
func (c *Cluster) runMembers(call grammar.Call) (task, error) {
	if call.Node != "" {
		n := c.node(call.Node)
		if !n.isRunning() {
			return answered(notSent(n)), nil
		}
		return answered(wording.Lines(append(memberLines(n), "(may be stale)"))), nil
	}

	return c.withLeader(func(leader *node) task { return answered(wording.Lines(memberLines(leader))) }), nil
}

func memberLines(n *node) (lines []string) {
	config, _ := n.config()
	for _, id := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(config.Voters, config.Next)))) {
		state := "voter"
		if !slices.Contains(config.Voters, id) {
			state = "joining"
		} else if config.Next != nil && !slices.Contains(config.Next, id) {
			state = "leaving"
		}
		lines = append(lines, nameOf(id)+" "+state)
	}
	return lines
}

// An order waits for a leader that takes orders, and then for the task that it begins there.
type order struct {
	cluster  *Cluster
	deadline time.Duration
	begin    func(leader *node) task
	begun    task
}

func (c *Cluster) withLeader(begin func(leader *node) task) task {
	return &order{cluster: c, deadline: c.alarm(c.client.timeout), begin: begin}
}

func (o *order) poll() string {
	c := o.cluster
	if leader := c.runningLeader(); o.begun == nil && leader != nil {
		committedInTerm := leader.machine.Term == leader.state.Term
		if committedInTerm && !leader.isWaiting() {
			o.begun = o.begin(leader)
			c.record()
		}
	}

	switch {
	case o.begun != nil:
		return o.begun.poll()
	case c.now >= o.deadline:
		return noLeader
	}
	return ""
}

// ask calls the core of a node that isn't waiting, and so takes the input at once.
func (c *Cluster) ask(n *node, call func(core.Changer) error) (err error) {
	c.input(n, func() { err = call(n.core.(core.Changer)) })
	return err
}

func refused(err error) task { return answered(fmt.Sprintf("error unavailable: %v; retry", err)) }

// runChange runs the commands that change the members. It starts new nodes, and leaves removed ones alone.
func (c *Cluster) runChange(call grammar.Call) (task, error) {
	for _, name := range call.Texts {
		if !slices.Contains(core.Names(maxNodes), name) {
			return nil, wording.NotName(name, maxNodes)
		}
	}
	return c.withLeader(func(leader *node) task { return c.change(leader, call) }), nil
}

func (c *Cluster) change(leader *node, call grammar.Call) task {
	config, _ := leader.config()
	voters, err := c.votersAfter(config, call)
	if err != nil {
		return answered(err.Error())
	}

	for _, name := range call.Texts {
		if n := c.node(name); !n.isUp() {
			c.start(n)
		}
	}
	if err := c.ask(leader, func(l core.Changer) error { return l.ChangeMembers(voters) }); err != nil {
		return refused(err)
	}

	term := leader.state.Term
	deadline := c.alarm(maxChange)
	return pollFunc(func() string {
		answer := c.changeOutcome(call, voters, term)
		if answer == "" && c.now >= deadline {
			return "error timeout: " + wording.ChangeGoesOn
		}
		return answer
	})
}

// votersAfter returns the IDs of the voters that a command asks for. It builds on a change that is in progress.
func (c *Cluster) votersAfter(config core.Config, call grammar.Call) ([]string, error) {
	voters := slices.Clone(config.Voters)
	if config.Next != nil {
		voters = slices.Clone(config.Next)
	}

	for _, name := range call.Nodes {
		if !slices.Contains(namesOf(slices.Concat(config.Voters, config.Next)), name) {
			return nil, wording.NotMember(name)
		}
		voters = slices.DeleteFunc(voters, c.node(name).hasNameOf)
	}

	for _, name := range call.Texts {
		n := c.node(name)
		if slices.Contains(voters, n.id) {
			continue
		}
		if slices.ContainsFunc(voters, n.hasNameOf) {
			return nil, fmt.Errorf("error bad_request: a member has the name %s; try: replace %[1]s %[1]s", name)
		}
		voters = append(voters, n.id)
	}

	if len(voters) == 0 {
		return nil, errors.New("error bad_request: cannot remove the last voter")
	}
	slices.Sort(voters)
	return voters, nil
}

// changeOutcome is the answer to a change, once a leader has completed it or given it up. It began in term.
func (c *Cluster) changeOutcome(call grammar.Call, wanted []string, term uint64) string {
	leader := c.runningLeader()
	if leader == nil {
		return ""
	}
	config, applied := leader.config()
	if !applied || config.Next != nil {
		return ""
	}

	c.members = namesOf(config.Voters)
	if slices.Equal(config.Voters, wanted) {
		return call.Report() + wording.NewMembers(c.members)
	}
	if leader.state.Term != term {
		return "error timeout: " + wording.ChangeGoesOn // it may be in the log of a node that wins later
	}
	return "error not_caught_up: a node that the change needs is down, slow or at another address; " +
		"the members are still " + strings.Join(c.members, " ")
}

func (c *Cluster) runTransfer(call grammar.Call) (task, error) {
	return c.withLeader(func(leader *node) task { return c.transfer(leader, c.node(call.Node)) }), nil
}

func (c *Cluster) transfer(leader, to *node) task {
	if config, _ := leader.config(); !slices.Contains(config.Voters, to.id) {
		return answered(fmt.Sprintf("error bad_request: %q can't lead, because it isn't a voter (%s)",
			to.name(), trace.Names(config.String())))
	}
	if err := c.ask(leader, func(l core.Changer) error { return l.TransferLeadership(to.id) }); err != nil {
		return refused(err)
	}

	deadline := c.alarm(c.client.timeout)
	return pollFunc(func() string {
		switch {
		case to.isLeader() && to.hasCommittedAll():
			return c.introduce(to)
		case c.now >= deadline:
			return fmt.Sprintf("error timeout: %s hasn't taken over; status shows all nodes", to.name())
		}
		return ""
	})
}
