package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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
	confirmed := make([][]Fields, len(c.Servers))

	// A follower redirects to the leader's own address, which may be unreachable from here. Once any server has
	// supplied a member list, stop waiting for the followers.
	untilListed, listed := context.WithCancel(ctx)
	defer listed()

	var asking sync.WaitGroup
	for i, addr := range c.Servers {
		asking.Go(func() {
			responses[i], errs[i] = send(ctx, []string{addr}, request)
			// Don't wait for the other servers first, because a frozen one would use up all the time.
			status, limit := readStatus(responses[i]), untilListed
			if status.text("role") == "leader" {
				limit = ctx
			}
			confirmed[i] = c.leadersMembers(limit, send, addr, status)
			if confirmed[i] != nil {
				listed()
			}
		})
	}
	asking.Wait()

	var addrs, lines []string
	var statuses []Fields
	lists := map[string][]Fields{} // the members, by cluster ID
	for i, addr := range c.Servers {
		if _, ok := errs[i].(usageError); ok {
			return errs[i]
		}
		if errs[i] != nil {
			continue
		}

		status := readStatus(responses[i])
		addrs = append(addrs, addr)
		lines = append(lines, plainJSON(responses[i]))
		statuses = append(statuses, status)
		if confirmed[i] != nil {
			lists[status.text("cluster")] = confirmed[i]
		}
	}

	notes := leaderNotes(statuses...)
	notes = append(notes, markNonMembers(addrs, statuses, lists)...)
	notes = append(notes, c.unaskedNotes(statuses, lists)...)
	notes = append(notes, clusterNotes(statuses, len(c.Servers))...)
	if !c.JSON && len(lines) > 0 {
		lines = statusTable(addrs, statuses)
	}
	if err := c.Print(lines...); err != nil {
		return err
	}

	c.note(notes)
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

// readStatus returns the status in a response.
func readStatus(line []byte) Fields {
	var r struct {
		Status Fields `json:"status"`
	}
	json.Unmarshal(line, &r) // on error, the row is filled with dashes
	return r.Status
}

// leadersMembers returns the leader's member list. The server with the given status may be the leader itself or one of
// its followers. The result is nil unless the leader confirms its list within a fifth of the command's timeout, or a
// second if that's longer.
func (c *Client) leadersMembers(ctx context.Context, send Send, addr string, status Fields) []Fields {
	if status.text("leader") == "" || status["id"] == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, max(c.timeout/5, time.Second))
	defer cancel()
	line, _ := send(ctx, []string{addr}, []byte(`{"id":1,"op":"members","linearizable":true}`))

	var r response
	json.Unmarshal(line, &r) // on error, there is no list
	return r.Members
}

// leaderNotes returns a note if every status says that the leader is unknown. A leader names itself, and the stages
// without a leader don't report the field at all.
func leaderNotes(statuses ...Fields) []string {
	mayHaveLeader := func(s Fields) bool { return string(s["leader"]) != `""` }
	if len(statuses) == 0 || slices.ContainsFunc(statuses, mayHaveLeader) {
		return nil
	}
	return []string{"No server that responded is a leader or knows of one."}
}

// markNonMembers replaces the role of each node that isn't in a cluster, or that has a member's name but not its ID.
// Such a node may call itself a follower, which would make it look like a member. The result has a note about each node
// of the second kind.
//
// A note suggests "replace" only if there is a leader to do it and the node has taken over the member's address. A
// member at another address may well be this node's healthy replacement.
func markNonMembers(addrs []string, statuses []Fields, lists map[string][]Fields) (notes []string) {
	for i, s := range statuses {
		name := s.text("node")
		member := namesake(s, lists)
		newID := fmt.Sprintf("The running %s has a new ID, so it isn't the member %[1]s. Check its -data flag", name)
		if s.text("id") == "" && s.text("missed_by") == "" { // without either, a new member looks like a wiped one
			newID = fmt.Sprintf("The running %s is empty, so it has lost its data or hasn't been reached yet. "+
				"If it stays empty, check its peer address and -data flag", name)
		}

		switch {
		case member != nil && member.text("client") == addrs[i]:
			notes = append(notes, fmt.Sprintf("%s, or run: replace %s %[2]s=%s/%s",
				newID, name, member.text("peer"), member.text("client")))
		case member != nil:
			notes = append(notes, fmt.Sprintf("The %s at %s isn't the member %[1]s, which has a different ID and is "+
				"listed at %[3]s.", name, addrs[i], member.text("client")))
		case s.text("missed_by") != "":
			notes = append(notes, newID+".")
		}

		if member != nil || awaitsCluster(s) {
			s["role"] = []byte(`"non-member"`)
		}
	}
	return notes
}

// unaskedNotes returns a note for each cluster that has members other than the servers that were asked. Without it, the
// table would look complete, even if those members were dead.
func (c *Client) unaskedNotes(statuses []Fields, lists map[string][]Fields) (notes []string) {
	for _, cluster := range slices.Sorted(maps.Keys(lists)) {
		var unasked []string
		for _, m := range lists[cluster] {
			responded := findMember(statuses, m.text("id")) != nil // perhaps at another address
			if !responded && !slices.Contains(c.Servers, m.text("client")) {
				unasked = append(unasked, members.Name(m.text("id"))+" at "+m.text("client"))
			}
		}
		if unasked != nil {
			const format = "Cluster %s has %d members. The following aren't in the table, and may be down: %s."
			notes = append(notes, fmt.Sprintf(format, cluster, len(lists[cluster]), strings.Join(unasked, ", ")))
		}
	}
	return notes
}

// awaitsCluster reports whether a node has yet to join a cluster. It is false in the stages without cluster IDs.
func awaitsCluster(status Fields) bool { return string(status["cluster"]) == `""` }

// namesake returns the member that has a node's name, or nil if there is none or the node is a member itself. Once a
// node has joined a cluster, only that cluster's list counts.
func namesake(status Fields, lists map[string][]Fields) Fields {
	own := cmp.Or(status.text("cluster"), status.text("missed_by"))
	listed := lists[own]
	if own == "" && len(lists) == 1 {
		listed = slices.Collect(maps.Values(lists))[0]
	}

	i := slices.IndexFunc(listed, func(m Fields) bool { return members.Name(m.text("id")) == status.text("node") })
	if i < 0 || findMember(listed, status.text("id")) != nil {
		return nil
	}
	return listed[i]
}

// clusterNotes returns a note if the servers form more than one cluster, or if all of the servers that were asked are
// empty and no cluster is looking for them.
func clusterNotes(statuses []Fields, asked int) []string {
	clusters := map[string]bool{}
	unclaimed := 0
	for _, s := range statuses {
		if id := s.text("cluster"); id != "" {
			clusters[id] = true
		}
		if awaitsCluster(s) && s.text("missed_by") == "" {
			unclaimed++
		}
	}

	switch {
	case len(clusters) > 1:
		return []string{fmt.Sprintf("These servers belong to %d separate clusters, which don't share their writes. "+
			"Choose one with -cluster-id.", len(clusters))}
	case unclaimed == asked:
		return []string{`None of these servers is in a cluster. To create a new, empty one, use "init".`}
	}
	return nil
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
