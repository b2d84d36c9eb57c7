package toy

import (
	"errors"

	"raftworkbook/common/check/core"
)

// Member is a toy with a configuration, which the test sets.
type Member struct {
	*Core
	Latest core.Config
}

func (c *Member) ChangeMembers(voters []string) error {
	if c.Role != core.Leader {
		return errors.New("not the leader")
	}
	c.Latest = core.Config{Voters: voters}
	return nil
}

func (c *Member) TransferLeadership(string) error { return errors.New("not supported") }

func (c *Member) Configs() (latest, applied core.Config) { return c.Latest, core.Config{} }

// WithMembers returns a toy whose members can change.
func WithMembers() core.Algorithm {
	a := Algorithm("")
	a.Start = func(o core.Options, disk []any) core.Core {
		return &Member{Core: start(o, disk, ""), Latest: core.Config{Voters: o.Nodes}}
	}
	a.Bootstrap = func(members []string) core.Save {
		entries := []core.Entry{{Index: 1, Term: 1, Config: &core.Config{Voters: members}}}
		return core.Save{Record: record{term: 1, entries: entries}, Term: 1, Entries: entries}
	}
	return a
}
