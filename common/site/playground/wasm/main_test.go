//go:build !js

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/sim"
	"raftworkbook/common/internal/stages"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/site/cores"
	"raftworkbook/common/site/cores/linked"
	"raftworkbook/common/web/recording"
)

var offeredStages = []int{5, 6, 7}

// TestMain builds these tests again with the stages' cores, unless it has them.
func TestMain(m *testing.M) {
	if len(linked.Cores) > 0 {
		m.Run()
		return
	}
	if err := testWithCores(); err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
}

func testWithCores() error {
	w, err := stages.Open(".")
	if err != nil {
		return err
	}

	var all []cores.Core
	for _, stage := range offeredStages {
		all = append(all, cores.Core{Name: fmt.Sprint("stage", stage), Stage: w.Stages[stage]})
	}
	build, err := cores.Link(w, "playground/wasm", all)
	if err != nil {
		return err
	}

	out, err := build.Output(context.Background(), "test", "-count=1", "-vet=off", "./playground/wasm")
	os.Stdout.Write(out)
	return err
}

// A user is at the prompt of a simulated cluster.
type user struct {
	*sim.Cluster
	t   *testing.T
	now time.Duration
}

func newUser(t *testing.T, stage int) *user {
	u := &user{Cluster: sim.NewCluster(linked.Cores[fmt.Sprint("stage", stage)], stage), t: t}
	u.run("reset")
	return u
}

// events returns the new events, and notes their time.
func (u *user) events() (events []recording.Event) {
	require.NoError(u.t, json.Unmarshal(u.Events(), &events))
	for _, e := range events {
		u.now = time.Duration(e.At * float64(time.Millisecond))
		require.NotContains(u.t, e.Caption, "panic")
	}
	return events
}

// run returns the answer to a line, and then gives the cluster time to settle.
func (u *user) run(line string) string {
	u.t.Helper()
	u.Run(line)

	for range 600 {
		for _, e := range u.events() {
			if e.Command != nil && e.Command.Done && e.Command.Line == line {
				u.Advance(u.now + 1500*time.Millisecond)
				u.events()
				return e.Command.Answer
			}
		}
		u.Advance(u.now + 100*time.Millisecond)
	}
	require.FailNow(u.t, "no answer", line)
	return ""
}

func TestGrammar_EveryCommandRunsOrSaysWhyNot(t *testing.T) {
	needProcesses := []string{"retry", "send", "run", "init", "play", "save", "exit"}

	for _, stage := range offeredStages {
		for _, name := range grammar.Names(grammar.FirstMembers) {
			help, err := grammar.Help(grammar.Call{Texts: []string{name}}, grammar.FirstMembers, nil)
			require.NoError(t, err)
			_, example, _ := strings.Cut(help, "Example: ")

			u := newUser(t, stage)
			u.run("put x 1")
			if name == "wipe" {
				u.run("kill n3")
			}
			answer := u.run(example)

			_, notYet := grammar.Find(name, stage)
			switch {
			case notYet != nil:
				require.Equal(t, notYet.Error(), answer)
			case slices.Contains(needProcesses, name):
				require.Regexp(t, fmt.Sprintf("^%s needs real processes.*make run STAGE=%d$", name, stage), answer)
			case name == "get": // its example asks a follower
				require.Contains(t, answer, "n2 is not the leader")
			default:
				require.NotRegexp(t, "^$|^error|^expected|needs|usage:|nothing to do", answer, "stage %d", stage)
			}
		}
	}
}

// experiments have lines, and the beginnings of the answers that the lab gives. A line end counts as a space.
var experiments = []struct {
	stage int
	lines string
}{
	{5, `put x 1 -> ok
		cas x 2 3 -> not swapped: 1
		cas x 1 "a b" -> swapped
		append x c -> 4
		get x -> "a bc"
		get x @n2 -> error not_leader: n2 is not the leader; ask n1
		put /a/b/c 1 -> ok
		put /a/d 1 -> ok
		list /a/ / -> /a/d /a/b/
		delete y -> absent
		log n1 1 -> 8@1 delete y
		kill leader -> killed n1
		put x 2 -> ok (n
		after 1s kill n2 n3 -> ok
		put x 3 -> error unavailable: there is no leader (only 2 of 5 nodes run, and writes need 3; restart some)`},
	{5, `reset -election 1h -> started n1 n2 n3 n4 n5 afresh; n1 leads term 1
		kill n5 -> killed n5
		put x 1 -> ok
		kill n1 n2 n3 n4 -> killed n1 n2 n3 n4
		restart n3 n4 n5 -> restarted n3 n4 n5
		lead n5 -> n5 has no majority in term 2: only n5 voted for it
		lead n3 -> n3 leads term 3
		log -> index 1 2 3 n1 dead n2 dead n3 1 1 3| leader n4 1 1 3| n5 1 1 3|`},
	{5, `reset 1 -> started n1 afresh; n1 leads term 1
		cut client<n1 -> dropping messages from n1 to client
		append x a -> error timeout: outcome unknown: no response within 2s
		stall client>n1 -> holding back
		append x b -> error timeout
		status -> node process role term leader last commit n1 running leader 1 n1 2 2 faults: stall client>n1, cut
		heal -> healed all links
		get x -> ab`},
	{6, `kill n5 -> killed n5
		put x 1 -> ok
		snapshot n1 -> n1 has a snapshot up to index 2
		log n1 -> snapshot up to index 2
		restart n5 -> restarted n5
		trace n5 -> n5: no entry 2@1; the logs can match up to 1@1 (§5.3) n5: snapshot 2@1 replaces the log
		lead n5 -> n5 leads term 2
		get x -> 1`},
	{6, `kill n4 n5 -> killed
		put x 1 -> ok
		kill all -> killed n1 n2 n3
		wipe n3 -> wiped n3
		restart n3 n4 n5 -> restarted
		get x -> absent`},
	{7, `reset 3 -> started n1 n2 n3 afresh; n1 leads term 2
		put x 1 -> ok
		add n4 n5 n6 -> added n4 n5 n6; the members are n1 n2 n3 n4 n5 n6
		remove n1 n2 n3 -> removed n1 n2 n3; the members are n4 n5 n6
		isolate n3 -> isolated n3
		add n3 -> error not_caught_up
		kill n1 n2 n3 n6 -> killed n1 n2 n3 n6
		wipe n6 -> wiped n6
		replace n6 n6 -> replaced n6 by n6; the members are n4 n5 n6
		transfer n6 -> n6 leads term
		members -> n4 voter n5 voter n6 voter
		get x -> 1`},
}

func TestCommands_AnswerLikeTheLab(t *testing.T) {
	for _, e := range experiments {
		u := newUser(t, e.stage)
		for row := range strings.Lines(e.lines) {
			line, want, _ := strings.Cut(strings.TrimSpace(row), " -> ")
			answer := strings.Join(strings.Fields(u.run(line)), " ")
			require.True(t, strings.HasPrefix(answer, want), "stage %d: %s: %s", e.stage, line, answer)
		}
	}
}

// A detour begins while each command is under way. It must leave no trace in the events, or in the cores.
func TestCheckpoint_UndoesEverything(t *testing.T) {
	detour := []string{"put x 9", "snapshot n2", "heal", "timeout 1s", "restart all", "trace", "add n8", "reset 2"}

	play := func(stage int, lines string, detour []string) (events []recording.Event) {
		u := newUser(t, stage)
		for row := range strings.Lines(lines) {
			line, _, _ := strings.Cut(strings.TrimSpace(row), " -> ")
			u.Run(line)
			events = append(events, u.events()...)
			began := u.now
			u.Advance(began + 50*time.Millisecond)

			checkpoint := u.Checkpoint()
			for i, other := range detour {
				u.Advance(began + time.Duration(i+1)*200*time.Millisecond)
				u.Run(other)
			}
			checkpoint.Restore()

			u.Advance(began + 3*time.Second)
			events = append(events, u.events()...)
		}
		return events
	}

	for _, e := range experiments {
		require.Equal(t, play(e.stage, e.lines, nil), play(e.stage, e.lines, detour))
	}
}

func TestCheckpoint_DoesNotGrowWithTime(t *testing.T) {
	u := newUser(t, 7)
	workAt := func(at time.Duration) float64 {
		u.Advance(at)
		u.Events()
		return testing.AllocsPerRun(1, func() { u.Checkpoint().Restore() })
	}

	early := workAt(5 * time.Second)
	require.InEpsilon(t, early, workAt(time.Minute), 0.1)
}

// The old leader has the change in its log, and could still win an election and complete it.
func TestChange_NewLeaderCannotSayItFailed(t *testing.T) {
	u := newUser(t, 7)
	u.Run("isolate n1") // without time to settle
	require.Contains(t, u.run("remove n5"), "may still succeed")
}

func TestReason_CountsOnlyMembers(t *testing.T) {
	u := newUser(t, 7)
	u.run("remove n4 n5")
	u.run("kill n1 n2")
	require.Contains(t, u.run("put x 1"), "1 of 3")
}
