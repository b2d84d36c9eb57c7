package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/members"
)

// statusOfAll prints the status of each server that responds and a note about each server that doesn't. The command
// fails if no server responds.
func (c *Client) statusOfAll(ctx context.Context, send Send, request []byte) error {
	responses := make([][]byte, len(c.Servers))
	errs := make([]error, len(c.Servers))
	var asking sync.WaitGroup
	for i, addr := range c.Servers {
		asking.Go(func() { responses[i], errs[i] = send(ctx, []string{addr}, request) })
	}
	asking.Wait()

	var addrs, lines []string
	for i, addr := range c.Servers {
		if _, ok := errs[i].(usageError); ok {
			return errs[i]
		}
		if errs[i] == nil {
			addrs = append(addrs, addr)
			lines = append(lines, plainJSON(responses[i]))
		}
	}
	statuses := readStatuses(lines)
	lostDisk := markNonMembers(statuses, leadersMembers(ctx, send, addrs, statuses))
	if !c.JSON && len(lines) > 0 {
		lines = statusTable(addrs, statuses)
	}
	if err := c.Print(lines...); err != nil {
		return err
	}

	for _, name := range lostDisk {
		c.Notef("The running %s has a new ID, so it isn't the member %[1]s. Check its -data flag, or run: "+
			"replace %[1]s %[1]s (with =PEER/CLIENT if you chose its addresses)", name)
	}
	for i, err := range errs {
		if err != nil {
			c.Notef("%s did not report its status: %v", c.Servers[i], err)
		}
	}
	if len(addrs) == 0 {
		return Failed
	}
	return nil
}

// statusColumns are the fields of a status that the table shows, if the servers report them.
var statusColumns = []string{"node", "role", "leader", "keys", "term", "last_index", "commit_index", "cluster"}

// readStatuses returns the status in each response.
func readStatuses(responses []string) (statuses []Fields) {
	for _, line := range responses {
		var r struct {
			Status Fields `json:"status"`
		}
		json.Unmarshal([]byte(line), &r) // on error, the row is filled with dashes
		statuses = append(statuses, r.Status)
	}
	return statuses
}

// leadersMembers returns the member list, provided that the servers have IDs and one of them is a leader that can
// confirm the list within a second.
func leadersMembers(ctx context.Context, send Send, addrs []string, statuses []Fields) []Fields {
	i := slices.IndexFunc(statuses, func(s Fields) bool { return s.text("role") == "leader" && s["id"] != nil })
	if i < 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	line, _ := send(ctx, addrs[i:i+1], []byte(`{"id":1,"op":"members","linearizable":true}`))

	var r response
	json.Unmarshal(line, &r) // on error, the list is empty
	return r.Members
}

// markNonMembers replaces the role of each node that isn't in a cluster, or that has a member's name but not its ID
// because it has lost its disk. Such a node calls itself a follower, which would make it look like a member. The result
// lists the names of the second kind.
func markNonMembers(statuses, listed []Fields) (lostDisk []string) {
	for _, s := range statuses {
		hasName := func(m Fields) bool { return members.Name(m.text("id")) == s.text("node") }
		hasOtherID := slices.ContainsFunc(listed, hasName) && findMember(listed, s.text("id")) == nil
		if hasOtherID || s.text("missed_by") != "" {
			lostDisk = append(lostDisk, s.text("node"))
		}
		if hasOtherID || string(s["cluster"]) == `""` {
			s["role"] = []byte(`"non-member"`)
		}
	}
	return lostDisk
}

// statusTable returns a heading, and a row for each server's status.
func statusTable(addrs []string, statuses []Fields) []string {
	heading := "server"
	rows := slices.Clone(addrs)
	for _, column := range statusColumns {
		if statuses[0][column] == nil {
			continue
		}
		heading += "\t" + strings.TrimSuffix(column, "_index")
		for i, s := range statuses {
			rows[i] += "\t" + cmp.Or(s.text(column), "-")
		}
	}

	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, heading+"\n"+strings.Join(rows, "\n"))
	table.Flush()
	return strings.Split(b.String(), "\n")
}
