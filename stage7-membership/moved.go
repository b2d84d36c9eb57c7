package main

import (
	"flag"

	"raftworkbook/common/node/members"
)

// movedFlag declares -moved. If all nodes get new addresses at once, they must find each other and elect a leader
// before the log can record that.
func movedFlag(flags *flag.FlagSet, moved *[]members.Member) {
	const usage = "also look for `members` here, after all have moved at once: n1=PEER/CLIENT,n2=PEER/CLIENT,..."
	flags.Func("moved", usage, func(list string) (err error) {
		*moved, err = members.Parse(list)
		return err
	})
}
