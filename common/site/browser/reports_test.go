package browser

import (
	"context"
	"encoding/json"
	"maps"
	"net"
	"os"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
	"raftworkbook/common/web/player"
	"raftworkbook/common/web/recording"
)

// A nodeView is a node as it describes itself, as it's recorded, or as it's drawn.
type nodeView struct {
	trace.State
	Log   []string          // positions
	Store map[string]string // nil if the node doesn't tell
}

// requireIn requires that another view agrees with all that this one knows.
func (v nodeView) requireIn(t require.TestingT, other nodeView, name string) {
	if v.Role != "" {
		require.Equal(t, v.Role, other.Role, "the role of %s", name)
	}
	require.Equal(t, v.Term, other.Term, "the term of %s", name)
	require.Equal(t, v.CommitIndex, other.CommitIndex, "the commit index of %s", name)
	require.Equal(t, v.LastIndex, other.LastIndex, "the last index of %s", name)
	require.ElementsMatch(t, v.Log, other.Log, "the log of %s", name)
	if v.Store != nil {
		require.Equal(t, v.Store, other.Store, "the store of %s", name)
	}
}

// ask asks a node as a client does, so the answer doesn't depend on its trace.
func ask(t require.TestingT, n lab.Node, stage stages.Stage) (v nodeView) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	conn, err := net.Dial("tcp", n.Client)
	require.NoError(t, err)
	c := wire.New(conn)
	defer c.Close()

	resp, err := c.Do(ctx, wire.Request{Op: "status"})
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(resp.Status, &v.State))

	resp, _ = c.Do(ctx, wire.Request{Op: "log", Limit: trace.MaxLog}) // the first stages have none
	for _, entry := range resp.Log {
		v.Log = append(v.Log, strings.Fields(entry)[0])
	}

	v.Store = askForStore(ctx, c, stage)
	return v
}

// askForStore returns nil if the node serves no reads, as before it has heard from a leader.
func askForStore(ctx context.Context, c *wire.Conn, stage stages.Stage) map[string]string {
	read := func(r wire.Request) (wire.Response, error) {
		if stage.Number >= grammar.FirstSession {
			r.MaxStalenessMS = new(uint64(time.Hour.Milliseconds()))
			r.TimeoutMS = 50
		}
		return c.Do(ctx, r)
	}

	list, err := read(wire.Request{Op: "list"})
	if err != nil {
		return nil
	}

	values := map[string]string{}
	for _, key := range list.Keys {
		if resp, _ := read(wire.Request{Op: "get", Key: key}); resp.Value != nil {
			values[key] = *resp.Value
		}
	}
	return asMap(trace.NewStore(values, false))
}

func asMap(s trace.Store) map[string]string {
	values := map[string]string{}
	for _, p := range s.Pairs {
		values[p.Key] = p.Value
	}
	return values
}

// readEvents returns the events in the file of a page.
func readEvents(t require.TestingT, file string) (events []recording.Event) {
	html, err := os.ReadFile(file)
	require.NoError(t, err)

	require.NoError(t, json.Unmarshal(player.Events(html), &events))
	return events
}

// lastReports returns what each node that runs at the end has reported last.
func lastReports(events []recording.Event) map[string]nodeView {
	views := map[string]nodeView{}
	runs := map[string]bool{}

	for _, e := range events {
		switch {
		case e.Process != nil:
			runs[e.Process.Node] = e.Process.State == "running"
		case e.Step != nil:
			name := trace.Names(e.Step.Node)
			views[name] = nodeView{State: e.Step.After, Log: positions(e.Step.Detail), Store: views[name].Store}
		case e.Store != nil:
			name := trace.Names(e.Store.Node)
			views[name] = nodeView{State: views[name].State, Log: views[name].Log, Store: asMap(e.Store.Store)}
		}
	}

	maps.DeleteFunc(views, func(name string, _ nodeView) bool { return !runs[name] })
	return views
}

func positions(d *trace.Detail) (all []string) {
	if d == nil {
		return nil
	}

	for _, run := range d.Log {
		for index := run.First; index <= run.Last; index++ {
			all = append(all, trace.Position{Index: index, Term: run.Term}.String())
		}
	}
	return all
}
