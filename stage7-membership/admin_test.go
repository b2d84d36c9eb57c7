package main

import (
	"encoding/json"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/lab"
	"raftworkbook/common/lab/grammar"
	"raftworkbook/common/lab/labtest"
	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/host"
	"raftworkbook/stage7-membership/api"
)

// Admin commands, run from a shell.

func TestAdmin_CommandsSayWhatTheyDid(t *testing.T) {
	rule.Is(t, "the remove, add, replace and recover commands each report what they did, or suggest what to do instead")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		n1 := l.Nodes()[0]
		n3 := l.Nodes()[2]
		member := "n3=" + n3.Peer + "/" + n3.Client
		expect := func(line, answer string) { require.Regexp(t, answer, do(t, l, line), line) }

		expect("run remove N3", `^error .*"N3" isn't a member; the members are n1 n2 n3$`)
		expect("run remove n3", `^removed n3\nn1 +voter .*\nn2 +voter .*$`)
		expect("run add "+member, `^added n3\n`)
		expect("run add "+member, `^nothing changed`)

		do(t, l, "kill n3 => ok", "wipe n3 => ok", "restart n3 => ok")
		expect("run add "+member, `^error .*run: replace n3 n3=`)
		expect("run replace n3 "+member, `^removed n3, added n3\n`)
		expect("run replace n3 "+strings.Replace(member, "127.0.0.1", "localhost", 1), `^moved n3\n`)

		do(t, l, "kill n2 n3 => ok")
		expect("run members -timeout 2s -servers "+addr, `\nThis list may be stale`)
		expect("run recover -data "+grammar.Quote(n1.Dir), `^error .*another process`)

		do(t, l, "kill n1 => ok")
		expect("run recover -data "+grammar.Quote(n1.Dir), `^n1 is the only member of the new cluster`)
		do(t, l, "restart n1 => ok")
		expect("run members", `^n1 +voter .*$`)
	})
}

func TestCommands_RefuseServersOfTwoClusters(t *testing.T) {
	rule.Is(t, "a command without a cluster ID changes nothing if its servers belong to different clusters")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)
		stray := l.Nodes()[2]
		do(t, l, "put x 1 => ok", "kill n3 => ok", "run recover -data "+grammar.Quote(stray.Dir), "restart n3 => ok")

		for _, command := range []string{"get x", "put x 2", "remove n2", "transfer n2"} {
			args := append(strings.Fields(command), "-servers", addr+","+stray.Client)
			stdout, stderr, code := output(labtest.Host(l), args...)

			require.Empty(t, stdout, command)
			require.Contains(t, stderr, "the servers belong to different clusters", command)
			require.Equal(t, cli.Failed, code, command)
		}
		require.Equal(t, "1", do(t, l, "run get x -servers "+addr))
	})
}

func TestStatus_WaitsForSlowLeadersList(t *testing.T) {
	rule.Is(t, "with a generous timeout, status compares the nodes with the leader's members even on a slow cluster")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "kill n2", "wipe n2", "restart n2", "slow n1 n3 600ms")

		require.Contains(t, do(t, l, "run status -timeout 1m"), "run: replace n2 n2=")
	})
}

func TestStatus_NamesMembersThatWereNotAsked(t *testing.T) {
	rule.Is(t, "if the status command can reach the leader, a note below its table names the members that weren't "+
		"asked, even if the leader is one of them")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "add n4 => ok", "kill n4")
		n := l.Nodes()

		require.NotContains(t, do(t, l, "run status"), "aren't in the table")
		require.Contains(t, do(t, l, "run status -servers "+n[1].Client+","+n[2].Client),
			"4 members. The following aren't in the table, and may be down: n1 at "+n[0].Client+", n4 at "+n[3].Client)
	})
}

func TestStatus_ComparesMembersDespiteFrozenServer(t *testing.T) {
	rule.Is(t, "the status command spots a node that isn't the member of that name, even if a frozen server uses up "+
		"the command's timeout")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "add n4 n5 => ok", "kill n2", "wipe n2", "restart n2")
		do(t, l, "cut n2 n1", "replace n2 n2 => error not_caught_up", "heal") // the new n2 now looks like a follower

		answer := do(t, l, "pause n3", "run status")

		require.Contains(t, answer, l.Nodes()[2].Client+" did not report its status")
		require.Regexp(t, `(?s)n2 +non-member .*run: replace n2 n2=`, answer)
	})
}

func TestAdd_AbandonedOneBlamesNewNode(t *testing.T) {
	rule.Is(t, "if an add has a wrong peer address, its error blames the new node, even if the leader abandons the "+
		"change between two attempts")

	// The leader abandons the change after ten election timeouts, and responds to an attempt after ten seconds at most.
	for _, election := range []string{"900ms", "1s", "1100ms", "10s"} {
		synctest.Test(t, func(t *testing.T) {
			l, addr := startLab(t, "-election="+election, "-heartbeat=300ms")
			do(t, l, "remove n3", "kill n3", "wipe n3", "restart n3")

			_, stderr, code := output(labtest.Host(l),
				"add", "n3=127.0.0.1:1/"+l.Nodes()[2].Client, "-timeout=45s", "-servers="+addr)

			require.Regexp(t, `n3 .*catch up with the log \(down, slow or at a different address\?\)`, stderr)
			require.NotEqual(t, cli.Done, code)
		})
	}
}

func TestStatus_ShowsThatWipedNodeIsNotMember(t *testing.T) {
	rule.Is(t, "status shows a wiped node as a non-member until the replace command has made it a member again")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "kill n2 => ok", "wipe n2 => ok", "restart n2 => ok", "sleep 2s")

		requireNonMember := func() {
			for _, command := range []string{"status", "run status"} {
				require.Regexp(t, `(?s)n2 +(running +)?non-member .*isn't the member n2`, do(t, l, command))
			}
		}
		requireNonMember()

		// A replacement that is abandoned leaves the new n2 in the cluster, but not among its members.
		do(t, l, "cut n2 n1", "replace n2 n2 => error not_caught_up", "heal")
		requireNonMember()

		do(t, l, "replace n2 n2 => ok")
		for _, command := range []string{"status", "run status"} {
			require.NotContains(t, do(t, l, command), "member")
		}
	})
}

func TestStatus_TellsUnreachedNodeFromWipedOne(t *testing.T) {
	rule.Is(t, "although an empty node reports no ID, status says that it isn't the member only if it has lost "+
		"its disk")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")

		do(t, l, "remove n3", "kill n3", "wipe n3", "restart n3", "isolate n3", "add n3 => error timeout")
		require.NotContains(t, do(t, l, "status"), "has a new ID")
		require.Contains(t, do(t, l, "run status"), "has lost its data or hasn't been reached yet")

		do(t, l, "heal", "add n3 => ok", "isolate n3", "kill n3", "wipe n3", "restart n3")
		require.Contains(t, do(t, l, "status"), "n3 has a new ID")
	})
}

func TestStatus_SuggestsReplaceOnlyWithMajority(t *testing.T) {
	rule.Is(t, "status suggests replacing a wiped node only if there is a majority to commit the change")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		do(t, l, "kill n2 n3", "wipe n3", "restart n3", "sleep 2s")
		for _, command := range []string{"status", "run status"} {
			answer := do(t, l, command)
			require.Contains(t, answer, "n3 has a new ID")
			require.NotContains(t, answer, "replace")
		}

		do(t, l, "restart n2", "wait put x 1 => ok")
		require.Regexp(t, `isn't the member n3$`, do(t, l, "status"), "at the prompt, the node prints its own advice")
		_, advice, _ := strings.Cut(do(t, l, "run status"), "run: ")
		require.Contains(t, do(t, l, advice), "replaced n3 with n3")
	})
}

func TestStatus_MarksRemovedNode(t *testing.T) {
	rule.Is(t, "the lab's status says that a running node has been removed, and still shows the role that the node "+
		"believes it has")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		const marked = `\nn3 +running +(follower|precandidate) .*\nn3 has been removed from the cluster$`

		require.Regexp(t, marked, do(t, l, "remove n3", "status"))
		require.Regexp(t, marked, do(t, l, "kill n1", "status"), "without a leader")

		do(t, l, "restart n1", "wait put x 1 => ok", "add n3 => ok")
		require.NotContains(t, do(t, l, "status"), "removed")
	})
}

func TestStatus_ShowsBothLeadersAfterRecovery(t *testing.T) {
	rule.Is(t, "if a recovered node leads its own cluster beside the old one, status shows both leaders and warns")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		began := time.Now()
		do(t, l, "kill n3", "run recover -data "+grammar.Quote(l.Nodes()[2].Dir), "restart n3", "sleep 1s")
		require.Less(t, time.Since(began), 2*time.Second, "the lab must not wait for the two clusters to connect")

		for _, command := range []string{"status", "run status"} {
			answer := do(t, l, command)
			require.Regexp(t, `(?s)n1 +(running +)?leader .*n3 +(running +)?leader .*separate clusters`, answer)
			require.NotContains(t, answer, "replace")
		}
	})
}

func TestAdmin_ExplainsMistakes(t *testing.T) {
	rule.Is(t, "an admin command with an invalid argument explains the mistake")

	requireMistakes(t, []mistake{
		{[]string{"init"}, "usage: init n1[=PEER/CLIENT] ...", cli.Usage},
		{[]string{"init", "n1", "n1"}, "n1 appears twice", cli.Usage},
		{[]string{"add"}, "usage: add n6[=PEER/CLIENT] ...", cli.Usage},
		{[]string{"add", "n4=0.0.0.0:7104/a:7004"}, "wildcard", cli.Usage},
		{[]string{"remove"}, "usage: remove n2 ...", cli.Usage},
		{[]string{"replace", "n2"}, "usage: replace n2 n6[=PEER/CLIENT]", cli.Usage},
		{[]string{"replace", "n2", "n6", "n7"}, "usage: replace n2 n6[=PEER/CLIENT]", cli.Usage},
		{[]string{"replace", "n3", "n4=a:71040/a:7004"}, "invalid port", cli.Usage},
		{[]string{"change"}, `usage: change "-ID +ID=PEER/CLIENT"`, cli.Usage},
		{[]string{"change", "+n4#1=a:1"}, "isn't a valid member", cli.Usage},
		{[]string{"transfer"}, "usage: transfer n2", cli.Usage},
		{[]string{"transfer", "n2", "n3"}, "usage: transfer n2", cli.Usage},
		{[]string{"recover"}, "usage: recover -data DIRECTORY", cli.Usage},
		{[]string{"recover", "-data", t.TempDir()}, "no log", cli.Failed},
		{[]string{"recover", "-data", t.TempDir(), "n1"}, "no log", cli.Failed},
		{[]string{"recover", "-data", t.TempDir(), "n1", "n2"}, "usage: recover -data DIRECTORY", cli.Usage},
		{[]string{"get", "x", "-tls-cert", "none", "-tls-key", "none", "-tls-ca", "none"}, "open none: ", cli.Usage},
	})
}

func TestAdd_ChecksAddressForClients(t *testing.T) {
	rule.Is(t, "the add command rejects a node that doesn't respond at its client address")

	synctest.Test(t, func(t *testing.T) {
		l, n1 := startLab(t)
		h := labtest.Host(l)
		n2 := l.Nodes()[1].Client

		for addr, why := range map[string]string{"127.0.0.1:1": "connection refused", n2: "n2 is listening there"} {
			_, stderr, code := output(h, "add", "n9=127.0.0.1:2/"+addr, "-servers", n1, "-timeout=1s")
			require.Contains(t, stderr, addr)
			require.Contains(t, stderr, why)
			require.Equal(t, cli.Failed, code)
		}

		stdout, _, _ := output(h, "members", "-servers", n1)
		require.NotContains(t, stdout, "n9")
	})
}

func TestRemove_InOtherClusterGetsNoAdviceToRecover(t *testing.T) {
	rule.Is(t,
		"a command whose -cluster-id names another cluster reports the mismatch and doesn't suggest running recover")

	synctest.Test(t, func(t *testing.T) {
		l, addr := startLab(t)

		_, stderr, code := output(labtest.Host(l), "remove", "n2", "-servers", addr, "-cluster-id=other", "-timeout=1s")
		require.Contains(t, stderr, "wrong_cluster")
		require.NotContains(t, stderr, "use recover")
		require.Equal(t, cli.Failed, code)

		_, _, code = output(labtest.Host(l), "members", "-servers", addr, "-cluster-id=")
		require.Equal(t, cli.Done, code, "an empty ID means any cluster")
	})
}

func TestChange_CommandTakesIDs(t *testing.T) {
	rule.Is(t, "the change command removes and adds members by their full IDs")

	synctest.Test(t, func(t *testing.T) {
		l, n1 := startLab(t)
		members := func(args ...string) []api.Member {
			stdout, stderr, code := output(labtest.Host(l), slices.Insert(args, 1, "-json", "-servers", n1)...)
			require.Equal(t, cli.Done, code, stderr)
			var resp api.Response
			require.NoError(t, json.Unmarshal([]byte(stdout), &resp))
			return resp.Members
		}
		all := members("members")
		n3 := all[2]

		require.Equal(t, all[:2], members("change", "--", "-"+n3.ID))
		require.Equal(t, all, members("change", "+"+n3.ID+"="+n3.Peer+"/"+n3.Client))
	})
}

func TestTransfer_FrozenFollowerCostsLittleTime(t *testing.T) {
	rule.Is(t, "a transfer between two healthy nodes takes less than two seconds, even if the command first asks a "+
		"frozen follower")

	synctest.Test(t, func(t *testing.T) {
		l, n1 := startLab(t)
		do(t, l, "pause n3")
		h := labtest.Host(l)
		h.Random = func(int) int { return 0 } // always pick the first server

		began := time.Now()
		_, stderr, code := output(h, "transfer", "n2", "-servers", l.Nodes()[2].Client+","+n1)

		require.Equal(t, cli.Done, code, stderr)
		require.Less(t, time.Since(began), 2*time.Second)
	})
}

// Recovery appends an entry in a new term, so without the cluster's ID, an old backup that has been recovered twice
// could look newer than a recent one.
func TestRecover_NamesClusterOfPosition(t *testing.T) {
	rule.Is(t, "the recover command prints the last log position and the ID of the cluster that it came from, so that "+
		"backups can be compared")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		cluster := regexp.MustCompile(`[0-9a-f]{16}`).FindString(do(t, l, "run status"))
		do(t, l, "kill all")

		for range 2 {
			answer := do(t, l, "run recover -data "+grammar.Quote(l.Nodes()[0].Dir))

			ids := regexp.MustCompile(`new cluster (\w+), .* \d+@\d+ of cluster (\w+);`).FindStringSubmatch(answer)
			require.NotNil(t, ids, answer)
			require.Equal(t, cluster, ids[2])
			cluster = ids[1]
		}
	})
}

// Membership changes in the lab.

func TestLab_InitCommandCreatesCluster(t *testing.T) {
	rule.Is(t, "the program's init command creates a cluster that accepts writes")

	synctest.Test(t, func(t *testing.T) {
		var ranInit atomic.Bool
		m := labtest.Machine(t, func(h *host.Host, args []string) int {
			if args[0] == "init" {
				ranInit.Store(true)
			}
			return run(h, args)
		})

		l := labtest.Start(t, lab.Options{Stage: stage, Machine: m, Nodes: 3, RunInit: true})

		require.True(t, ranInit.Load())
		require.Equal(t, "ok", do(t, l, "put x 1"))
	})
}

func TestLab_RemovedNodeCanBeRestartedByName(t *testing.T) {
	rule.Is(t, `a removed node can be restarted or wiped by name, but while it's dead, "all" and status leave it out`)

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		do(t, l, "kill n3", "replace n3 n4 => ok")

		do(t, l, "restart n3", "members @n3 => n1 voter n2 voter n3 voter (may be stale)")
		do(t, l, "kill n3", "wipe n3 => wiped n3", "restart all => restarted n1 n2 n4")
		require.NotContains(t, do(t, l, "status"), "n3")
	})
}

func TestLab_DoesNotWaitForIgnoredCandidate(t *testing.T) {
	rule.Is(t, "the lab doesn't expect an election while a majority still hears from the leader (D§4.2.3)")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "cut n1>n3", "sleep 1s", "put x 1 => ok")

		began := time.Now()
		require.Contains(t, do(t, l, "status"), "precandidate")

		require.Less(t, time.Since(began), time.Second, "the lab gives up waiting after two seconds")
	})
}

func TestLab_SaysThatLostElectionDeposedLeader(t *testing.T) {
	rule.Is(t, "if a candidate deposes the leader without winning, the lab says so")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		do(t, l, "remove n3")
		do(t, l, "lead n3 => n3 lost the election for term 3, but its higher term deposed the leader n1")

		do(t, l, "wait put x 1 => ok", "isolate n3")
		require.NotContains(t, do(t, l, "lead n3"), "deposed")
	})
}

func TestLab_WinnerThatRemovesItselfHasNotLost(t *testing.T) {
	rule.Is(t, "if a node wins an election, finishes its own removal and steps down, the lab doesn't say that it lost")

	synctest.Test(t, func(t *testing.T) {
		l := startSlowLab(t)
		do(t, l, "cut n1 n3")
		do(t, l, "remove n2 => error timeout") // n1 can't finish the change without n3

		require.Equal(t, "n2 is not the leader; it has seen term 3", do(t, l, "lead n2"))
		require.Contains(t, do(t, l, "trace n2"), "became the leader of term 3")
	})
}

func TestLab_ConcludesNothingFromInterruption(t *testing.T) {
	rule.Is(t, "after Ctrl-C, the lab doesn't conclude from its canceled status requests that a node is down or isn't "+
		"the leader")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")

		do(t, l, "add n4", "remove n4", "isolate n4")
		require.Equal(t, `error timeout: the change hasn't finished but may still succeed; type "members" to check`,
			interrupt(t, l, "add n4"))

		do(t, l, "isolate n3")
		require.Equal(t, `n3 may or may not be the leader; type "status" to check`, interrupt(t, l, "lead n3"))
		require.Equal(t, "ok", do(t, l, "put x 1"), "n1 has been the leader all along")

		do(t, l, "isolate n1") // n1 is still the leader, so "members" waits for its round of heartbeats
		require.Equal(t, "error unavailable: no leader has responded", interrupt(t, l, "members"))
	})
}

func TestLab_ConcludesNothingFromOldTrace(t *testing.T) {
	rule.Is(t, "if a node's trace lags behind its status, the lab doesn't quote the votes or the members in that trace")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		const traceOff = `send {"id":1,"op":"trace","value":"off"} @n1` // as the lab does while the cluster is busy

		do(t, l, "sleep 1s", traceOff, "lead n2", "isolate n1")
		require.Equal(t, "n1 has no majority in term 4", do(t, l, "lead n1"))

		do(t, l, "heal", "lead n2", "lead n2", "replace n3 n4 => ok", "kill n2 n3 n4")
		require.NotContains(t, do(t, l, "get x"), "(")
	})
}

func TestLab_NoticesChangeThatFinishesLater(t *testing.T) {
	rule.Is(t, "if a change finishes after its command has given up, the lab stops counting the removed node")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "add n4", "remove n4", "cut n1 n4")
		interrupt(t, l, "replace n3 n4")

		do(t, l, "heal", "sleep 3s", "kill n2 n3 n4")

		require.Contains(t, do(t, l, "get x"), "(only 1 of 3 nodes are running, but writes need 2)")
		require.Equal(t, "restarted n1 n2 n4", do(t, l, "restart all"))

		// This time the change finishes while the lab is waiting for the cluster to settle.
		do(t, l, "lead n1", "restart n3", "cut n1 n3")
		interrupt(t, l, "replace n4 n3")
		began := time.Now()
		require.NoError(t, l.Scene(t.Context(), strings.NewReader("heal\nstatus"), io.Discard))
		require.Less(t, time.Since(began), 2*time.Second, "the lab must not wait for n4 to catch up")
	})
}

func TestLab_LearnsFromMembersCommand(t *testing.T) {
	rule.Is(t, `even if the links are too slow for the lab to notice a finished change, it learns of it from "members"`)

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "slow n1>n2 400ms", "slow n1>n3 400ms")
		interrupt(t, l, "remove n3")

		do(t, l, "sleep 3s", "members => n1 voter n2 voter")

		require.Len(t, l.Servers(), 2, "the members that the lab knows of")
	})
}

func TestLab_NamesTermOfLostElection(t *testing.T) {
	rule.Is(t, "if a candidate loses and learns of a later term, the lab still reports the term that it campaigned in")

	synctest.Test(t, func(t *testing.T) {
		l := startSlowLab(t)

		do(t, l, "remove n3", "lead n2", "lead n1")

		require.Equal(t, "n3 lost the election for term 3", do(t, l, "lead n3"))
	})
}

func TestLab_DoesNotBelieveDeposedLeader(t *testing.T) {
	rule.Is(t, "the lab doesn't announce a deposed leader as the new leader or trust its outdated member list")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "isolate n1", "lead n2", "add n4 n5", "isolate n1")
		do(t, l, "kill n3", "wipe n3", "restart n3", "slow n2>n3 1s") // n3 won't hear that it has become a voter
		do(t, l, "replace n3 n3 => ok", "cut n2 n3", "put x 1", "pause n2")

		require.Equal(t, "error timeout: outcome unknown: no response from n2 within 2s", do(t, l, "put x 2"))
		require.NotRegexp(t, "new ID|removed", do(t, l, "status"))
		require.Len(t, l.Servers(), 5, "the members that the lab knows of")

		for range 10 { // give n1 the longest log
			do(t, l, "put x lost @n1 => error timeout")
		}
		require.NotRegexp(t, "new ID|removed", do(t, l, "status"))
	})
}

func TestLab_KeepsMembersBesideRecoveredNode(t *testing.T) {
	rule.Is(t, "while a recovered node runs beside its old cluster, the lab keeps the old list of members, even if "+
		"that cluster loses its leader")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		do(t, l, "kill n1", "wait put x 1 => ok", "run recover -data "+grammar.Quote(l.Nodes()[0].Dir))

		require.Contains(t, do(t, l, "restart n1", "sleep 1s", "status"), "separate clusters")
		require.Len(t, l.Servers(), 3, "the members that the lab knows of")

		for _, outage := range [][]string{{"kill n2", "restart n2"}, {"pause n2 n3", "resume n2 n3"}} {
			do(t, l, outage[0], "sleep 2s", "members", outage[1]) // meanwhile, n1 is the only leader
			require.Len(t, l.Servers(), 3, "the members that the lab knows of after %q", outage[0])
		}

		do(t, l, "kill n2 n3", "status")
		require.Len(t, l.Servers(), 1, "the members that the lab knows of once the old cluster has stopped")
	})
}

func TestLab_CountsOnlyMembersThatItHasSeen(t *testing.T) {
	rule.Is(t, "when the lab explains an error, it doesn't count a wiped node's vote, or a member that no running "+
		"node knows about")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")

		do(t, l, "kill n1 n3", "wipe n3", "restart n3")
		require.Equal(t, "error unavailable: there is no leader", do(t, l, "get x"), "no timeout would help n2")

		// The change reaches only the leader, which then dies, so the lab can't know whether n4 and n5 will join.
		do(t, l, "restart n1", "lead n1", "slow n1>n2 200ms", "after 300ms cut n1 n2")
		interrupt(t, l, "add n4 n5")
		require.Equal(t, "error unavailable: there is no leader", do(t, l, "kill n1 n3 n4 n5", "get x"))
	})

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)

		// The failed replacement leaves the new n3 in the cluster, but not among its members.
		do(t, l, "add n4 n5", "kill n3", "wipe n3", "restart n3", "cut n3>n1", "replace n3 n3 => error not_caught_up")
		do(t, l, "heal", "kill n1 n2 n4")

		require.Equal(t, "error unavailable: there is no leader", do(t, l, "get x"), "n3 isn't one of the five")
	})
}

func TestLab_DoesNotBelieveOutdatedConfiguration(t *testing.T) {
	rule.Is(t,
		`after an interrupted "add" or "remove", the lab's errors don't rely on a member list that may be outdated`)

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "add n4", "isolate n4", "remove n4")
		interrupt(t, l, "add n4") // n4 is a learner now, but still believes that it's one of four voters

		require.Equal(t, "error unavailable: there is no leader", do(t, l, "kill n1 n2 n3", "get x"))
	})

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "add n4", "remove n4", "cut n1 n4")
		interrupt(t, l, "add n4")
		do(t, l, "kill n3", "heal", "sleep 3s") // the change finishes without n3

		require.Equal(t, "error unavailable: there is no leader", do(t, l, "kill n1 n2 n4", "restart n3", "get x"))
	})

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "add n4", "isolate n4", "slow n1>n2 400ms", "slow n1>n3 400ms")
		interrupt(t, l, "remove n4")
		do(t, l, "sleep 3s") // the change finishes, but the links are too slow for the lab to be sure

		require.Equal(t, "error unavailable: there is no leader", do(t, l, "kill n1 n2 n3", "get x"))
	})
}

func TestLab_ReportsOnlyWhatChanged(t *testing.T) {
	rule.Is(t, "the lab reports what a membership command did, which can be less than it asked for")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		const unchanged = "no membership change was needed; the members are n1 n2 n3"

		do(t, l, "add n2 => "+unchanged)
		do(t, l, "kill n3", "replace n3 n3 => restarted n3; "+unchanged)
		do(t, l, "init all => nothing changed, because the cluster already exists")
		do(t, l, "replace n3 n2 => removed n3; the members are n1 n2")
		do(t, l, "run remove n1", "lead n1 => n1 didn't start an election, because it isn't a voter in "+
			"its own configuration")
		do(t, l, "kill n3", "add n3 n4 => restarted n3; added n3 n4; the members are n2 n3 n4")
		do(t, l, "put x 1", "remove n2 n3 n4 => error bad_request")
		require.Contains(t, do(t, l, "retry"), `this was a retry of "put x 1"`)
	})
}

func TestLab_AddThatCancelsRemovalIsChange(t *testing.T) {
	rule.Is(t, "if an add cancels a removal that is in progress, the lab doesn't say that no change was needed")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t, "-election=1h")
		do(t, l, "kill n3")
		interrupt(t, l, "remove n2") // n1 can't finish the change without n3

		do(t, l, "add n2 => added n2; the members are n1 n2 n3")
	})
}

func TestLab_LogTellsApartNodesWithOneName(t *testing.T) {
	rule.Is(t, "when a node replaces a member with the same name, the log shows that they are two different nodes")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		oldID := regexp.MustCompile(`n3#[0-9a-f]{3}`).FindString(do(t, l, "run members -json"))

		do(t, l, "kill n3", "wipe n3", "restart n3", "replace n3 n3 => ok")

		newID := regexp.MustCompile(`n3#[0-9a-f]{3}`).FindString(do(t, l, "run members -json"))
		require.Contains(t, do(t, l, "log n3"), "old members n1 n2 "+oldID+", new members n1 n2 "+newID+"\n")
	})
}

func TestLab_SuggestsInitWhenAllNodesAreEmpty(t *testing.T) {
	rule.Is(t, "once every node has been wiped and restarted, status and errors suggest creating a new cluster")

	synctest.Test(t, func(t *testing.T) {
		l, _ := startLab(t)
		failedWrite := func() string {
			var screen strings.Builder
			require.NoError(t, l.Scene(t.Context(), strings.NewReader("put x 1 @n1 => error"), &screen))
			return screen.String()
		}

		do(t, l, "kill all", "wipe all")
		require.NotContains(t, failedWrite(), "restart", "restarting wiped nodes doesn't bring a majority back")

		do(t, l, "restart all", "snapshot n1 => n1 has no snapshot, because it hasn't applied any entries")
		require.Contains(t, failedWrite(), "type: init all")
		require.Contains(t, do(t, l, "status"), "type: init all")
		require.Contains(t, do(t, l, "run status"), `use "init"`)

		do(t, l, "init all => created a cluster of n1 n2 n3", "put x 1 => ok")
	})
}

func TestLab_ForgetsIndexOfOldCluster(t *testing.T) {
	rule.Is(t, "once a new cluster has been created, the prompt's reads no longer wait for the old cluster's index")

	for _, create := range []string{"init all", "run init n1 n2 n3"} {
		synctest.Test(t, func(t *testing.T) {
			l, _ := startLab(t)
			for range 10 { // more entries than the new cluster will have
				do(t, l, "put x old => ok")
			}

			do(t, l, "kill all", "wipe all", "restart all", create)

			do(t, l, "put x new => ok", "get x within 1s => new")

			// Repeating the command creates no cluster, so the prompt must still remember its last write.
			do(t, l, "isolate n3", "put x newer => ok", create, "get x within 1h @n3 => error stale")
		})
	}
}

func TestLab_RestartsWithSavedMembers(t *testing.T) {
	rule.Is(t, "a cluster whose only node was replaced restarts with the new node and keeps its data")
	labtest.NeedsProcesses(t)
	t.Parallel()

	dir := t.TempDir()
	ports, err := lab.ReservePorts(dir) // or another lab could take them between the two runs
	require.NoError(t, err)
	defer ports.Close()

	first := []string{"timeout 1m", "put x kept => ok", "replace n1 n2 => ok"}
	second := []string{"wait get x => kept"}
	for _, lines := range [][]string{first, second} {
		l, err := lab.Start(t.Context(), lab.Options{Stage: stage, Nodes: 1, Dir: dir, Patience: 10, Out: t.Output()})
		require.NoError(t, err)
		defer l.Close()
		require.Len(t, l.Nodes(), 1)

		do(t, l, lines...)
		require.NoError(t, l.Close())
	}
}

func TestLab_IgnoresReadersCertificates(t *testing.T) {
	rule.Is(t, "the lab's nodes and clients ignore the TLS files that the reader's environment names")
	labtest.NeedsProcesses(t)
	t.Setenv("RAFT_TLS_CERT", "missing.pem")

	l, err := lab.Start(t.Context(), lab.Options{Stage: stage, Nodes: 1, Patience: 10, Out: t.Output()})
	require.NoError(t, err)
	defer l.Close()

	do(t, l, "run put x 1 -timeout 1m => ok")
}
