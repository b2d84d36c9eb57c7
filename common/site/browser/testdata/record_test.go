package browser

// TestRecordings_OfScenes builds this file with reports_test.go and the stages, and runs it in the workbook's root.

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"io"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/watch"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/inmem"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/lab/wire"
	"raftworkbook/common/node/trace"
)

var (
	programs = map[string]inmem.Program{}
	pagesDir = flag.String("pages", "", "the directory for the recordings")
)

// epilogue follows each scene. Its keys and values look like traces and markup.
var epilogue = []string{
	`timeout 300ms`,
	`put order "3@5 each, 1..9@7 no-op"`,
	`append "</script><img src=x>" "<b>n1#5f0c9a17e2b4d638 members n9</b>"`,
}

func TestRecord(t *testing.T) {
	w, err := stages.Open(".")
	require.NoError(t, err)

	for stage, scenes := range firstAndLast(t, w, watch.Scene) {
		for _, scene := range scenes {
			t.Run(sampleName(stage, scene.Name), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { record(t, stage, scene) })
			})
		}
	}
}

// record records a scene, and requires that the recording ends as the nodes say they do.
func record(t *testing.T, stage stages.Stage, scene watch.Script) {
	m := labtest.Machine(t, programs[strconv.Itoa(stage.Number)])
	nodes := lab.UsualNodes(stage.Number)
	l := labtest.Start(t, lab.Options{Stage: stage.Number, Machine: m, Nodes: nodes, Record: true})

	text, err := os.ReadFile(scene.File(stage))
	require.NoError(t, err)
	require.NoError(t, l.Scene(t.Context(), bytes.NewReader(text), io.Discard))
	for _, line := range epilogue {
		_, err := l.Run(t.Context(), line)
		require.NoError(t, err)
	}

	// The cluster goes on, so wait for a moment in which nothing is on its way to the recording.
	file := scenePage(*pagesDir, stage, scene)
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, l.WriteRecording(file))
		recorded := lastReports(readEvents(c, file))

		for _, n := range l.Nodes() {
			if report, runs := recorded[n.ID]; runs {
				ask(c, l, n, stage).requireIn(c, report, n.ID)
			}
		}
	}, 10*time.Second, 50*time.Millisecond)
}

// ask asks a node as a client does, so the answer doesn't depend on its trace.
func ask(t require.TestingT, l *lab.Lab, n lab.Node, stage stages.Stage) (v nodeView) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	conn, err := l.Dial(ctx, "tcp", n.Client)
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
