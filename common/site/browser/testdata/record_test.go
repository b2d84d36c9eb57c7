package browser

// recordRuns builds this file with reports_test.go and the stages, and runs it in the workbook's root.

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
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

// epilogue runs after each scene. Its keys and values resemble trace text and HTML, to check that they aren't
// interpreted.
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

// The captions of these runs used to be wrong, or to miss the point.
var trickyRuns = []struct {
	stage       int
	name, lines string
}{
	{0, "cas", "put x 1; cas x 1 2; cas x 1 3; put x 4; restart n1; get x"},
	{1, "late-requests", "stall client>n1; put x 1; append y a; get x; heal; retry; get y"},
	{1, "late-responses", "stall client<n1; put x 1; put y 2; after 1s heal; get x"},
	{1, "slow-client", "slow client>n1 2500ms; put x 1; get x; heal; slow client<n1 4s; put x 2; get x; sleep 5s"},
	{2, "late-write", "put x 1; pause n1; put x 2 @n1; after 1s resume n1; get x @n1"},
	{2, "empty-leader", "put x 1; kill n1; get x; restart n1; get x @n1"},
	{2, "missed-append", "append x a; cut n1>n5; append x b; heal; append x c; get x @n5"},
	{2, "missed-delete", "put x 1; cut n1>n4; delete x; get x @n4"},
	{3, "repeated-cas", "put x free; cut client<n1; cas x free taken; heal; retry"},
	{3, "interleaved-groups", "partition n1,n3 n2,n4 n5; put x 1"},
	{3, "late-writes", "stall client>n1; put x 1 @n1; put y 2 @n1; get x @n2; heal; get x @n2"},
	{4, "refused-retry", "put x 1; cut client<n1; put x 2 @n1; heal; lead n2; retry"},
	{5, "late-read", "put x 1; stall client>n1; get x @n1; put x 2 @n1; after 1s heal; get x @n1"},
	{5, "isolated-follower", "isolate n5; sleep 5s; heal"},
	{5, "leader-votes", "lead n5; put x 1"},
	{5, "no-majority", "kill n1 n2 n3; sleep 5s; restart n1"},
	{5, "read-in-minority", "put x 1; partition n1,n2 n3,n4,n5; get x @n1; get x within 1h @n1"},
	{5, "paused-leader", "pause n1; sleep 2s; put x 1; resume n1"},
	{6, "lost-write", "kill n4 n5; put x 1; kill n1 n2 n3; wipe n3; restart n3 n4 n5; get x"},
	{7, "removed-node", "remove n2; put x 1; status"},
	{7, "added-during-partition", "partition n1,n2,n3 n4,n5; add n6; put x 1"},
}

// TestRecordRuns records what a reader might type at the prompt: the tricky runs, and seeded random ones.
func TestRecordRuns(t *testing.T) {
	for _, run := range trickyRuns {
		recordLines(t, run.stage, run.name, strings.Split(run.lines, "; "))
	}

	const seeds = 4
	for stage := grammar.FirstCluster; stage <= grammar.FirstMembers; stage++ {
		for seed := range uint64(seeds) {
			recordLines(t, stage, fmt.Sprint("seed-", seed), randomLines(stage, seed))
		}
	}
}

func randomLines(stage int, seed uint64) []string {
	choices := []string{
		"put x $value", "put y $value", "put x $value @$a", "append y $value", "cas x 1 $value", "get x", "get x @$a",
		"retry", "kill leader", "kill $a", "kill $a $b", "restart $a", "restart all", "pause $a", "resume all",
		"isolate $a", "partition $a,$b", "cut $a>$b", "cut client<$a", "slow $a>$b 200ms", "heal", "heal", "sleep 1s",
	}
	if stage >= grammar.FirstDurable {
		choices = append(choices, "lead $a", "lead $a")
	}
	if stage >= grammar.FirstSnapshot {
		choices = append(choices, "snapshot $a")
	}
	if stage >= grammar.FirstMembers {
		choices = append(choices, "add n6", "remove $a", "transfer $a")
	}

	random := rand.New(rand.NewPCG(seed, uint64(stage)))
	lines := make([]string, 20)
	for i := range lines {
		nodes := random.Perm(lab.UsualNodes(stage))
		lines[i] = strings.NewReplacer(
			"$a", fmt.Sprint("n", nodes[0]+1),
			"$b", fmt.Sprint("n", nodes[1]+1),
			"$value", strconv.Itoa(i),
		).Replace(choices[random.IntN(len(choices))])
	}
	return lines
}

func recordLines(t *testing.T, stage int, name string, lines []string) {
	name = fmt.Sprintf("stage%d-run-%s", stage, name)
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			m := labtest.Machine(t, programs[strconv.Itoa(stage)])
			l := labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: lab.UsualNodes(stage), Record: true})
			for _, line := range lines {
				if _, err := l.Run(t.Context(), line); err != nil {
					t.Logf("%s: %v", line, err) // readers also type commands that don't apply, such as a second kill
				}
				time.Sleep(time.Second) // the reader types the next line, in virtual time
			}
			require.NoError(t, l.WriteRecording(filepath.Join(*pagesDir, name+".html")))
		})
	})
}

// record records a scene and checks that the recording's final state matches what the nodes report to a client.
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

	// The cluster is still running, so wait until the recording has caught up with it.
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

// ask queries a node through the client protocol, so that the result is independent of its trace.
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

	resp, _ = c.Do(ctx, wire.Request{Op: "log", Limit: trace.MaxLog}) // the early stages have no log
	for _, entry := range resp.Log {
		v.Log = append(v.Log, strings.Fields(entry)[0])
	}

	v.Store = askForStore(ctx, c, stage)
	return v
}

// askForStore returns a node's keys and values. It returns nil if the node can't serve reads, for example because it
// hasn't heard from a leader yet.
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
