package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/go-json-experiment/json"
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
	if !c.JSON && len(lines) > 0 {
		lines = statusTable(addrs, statuses)
	}
	if err := c.Print(lines...); err != nil {
		return err
	}

	for _, s := range statuses {
		if s.text("missed_by") != "" {
			c.Notef("The running %s has lost its data directory, so it isn't the member %[1]s; "+
				"check its -data flag, or run: replace %[1]s %[1]s", s.text("node"))
		}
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

// readStatuses returns the status in each response. A node that isn't in a cluster calls itself a follower, which would
// make it look like a member, so its role is replaced.
func readStatuses(responses []string) (statuses []Fields) {
	for _, line := range responses {
		var r struct {
			Status Fields `json:"status"`
		}
		json.Unmarshal([]byte(line), &r) // on error, the row is filled with dashes
		if string(r.Status["cluster"]) == `""` {
			r.Status["role"] = []byte(`"non-member"`)
		}
		statuses = append(statuses, r.Status)
	}
	return statuses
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
