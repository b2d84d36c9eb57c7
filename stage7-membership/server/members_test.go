package server

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/files/crash"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
)

// add starts nodes that aren't members yet, with empty disks.
func (c *cluster) add(ids ...string) {
	c.t.Helper()
	for _, id := range ids {
		c.members = append(c.members, raft.Member{ID: id, Peer: id + ":7100", Client: id + ":7000"})
		c.disks[id] = crash.New(1)
		c.start(id)
	}
}

// replaceDisk crashes a node and starts it with an empty disk, at another address.
func (c *cluster) replaceDisk(id string) {
	c.t.Helper()
	c.crash(id)
	c.disks[id] = crash.New(1)
	c.member(id).Peer = id + ":moved"
	c.start(id)
}

// change asks for other members, such as "+n4 -n1", or "+n4:moved" for a node that replaceDisk has moved. It adds the
// addresses.
func change(words string) api.Request {
	var full []string
	for word := range strings.FieldsSeq(words) {
		id, port, _ := strings.Cut(strings.TrimPrefix(word, "+"), ":")
		if port == "" {
			port = "peer"
		}
		if id != word && !strings.Contains(word, "=") {
			word = fmt.Sprintf("+%s=%s:%s/%s:7000", id, id, port, id)
		}
		full = append(full, word)
	}
	return api.Request{ID: 7, Op: api.Change, Value: new(strings.Join(full, " ")), TimeoutMS: 9000}
}

func transfer(to string) api.Request { return api.Request{ID: 7, Op: api.Transfer, Key: to} }

// change changes the members and checks that these are all.
func (c *cluster) change(words, want string) {
	c.t.Helper()
	resp := c.do(c.waitForLeader(""), change(words))
	require.True(c.t, resp.OK, "%s: %+v", words, resp.Error)
	require.Equal(c.t, want, names(resp.Members))
	c.waitForHeartbeat()
	for id := range strings.FieldsSeq(want) {
		require.Equal(c.t, want, names(c.node(id).Members()), id)
	}
}

// names lists members, with the state of those that aren't plain voters.
func names(members []api.Member) string {
	var all []string
	for _, m := range members {
		if m.State != api.Voter {
			m.ID += "(" + m.State + ")"
		}
		all = append(all, m.ID)
	}
	return strings.Join(all, " ")
}

func TestChange_AddsRemovesAndReplacesMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4", "n5", "n6", "n7")
		c.change("+n4", "n1 n2 n3 n4")
		c.change("+n5 +n6", "n1 n2 n3 n4 n5 n6")
		c.change("-n5", "n1 n2 n3 n4 n6")
		c.change("-n6 +n7", "n1 n2 n3 n4 n7")
		c.change("-n1 -n2", "n3 n4 n7")
		c.crash("n1", "n2")
		c.put(c.waitForLeader(""), "x", "2")
		c.crash("n3")
		c.put(c.waitForLeader(""), "x", "3")
		c.requireValue("x", "3", "n4", "n7")
	})
}

func TestChange_CanBeRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")
		first, second := c.send("n1", change("+n4")), c.send("n1", change("+n4"))
		require.True(t, c.receive(first).OK)
		require.True(t, c.receive(second).OK)
		time.Sleep(2 * tick) // until the directory of n4 is recorded
		before := c.status("n1").LastIndex
		require.True(t, c.do("n1", change("+n4")).OK)
		require.True(t, c.do("n1", change("-n9")).OK, "n9 is no member already")
		require.Equal(t, before, c.status("n1").LastIndex)
	})
}

func TestChange_OnlyOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		adding := c.send("n1", change("+n9 -n3"))
		synctest.Wait()
		require.Equal(t, "n1 n2 n3(leaving) n9(joining)", names(c.node("n1").Members()))
		require.Equal(t, api.Unavailable, c.do("n1", change("-n2")).Error.Code)
		require.Empty(t, adding)
		require.Equal(t, api.NotCaughtUp, c.receive(adding).Error.Code, "n9 doesn't run")
		require.Equal(t, "n1 n2 n3", names(c.node("n1").Members()))
		c.put("n1", "x", "1")
	})
}

func TestChange_RejectsInvalidMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.status("n1").LastIndex
		for _, words := range []string{
			"+n1=a:1/b:1",              // n1 has another address
			"+n4=a:1/b:1 +n5=a:1/c:1",  // the same address for nodes
			"+n4=a:1/b:1 +n5=c:1/b:1",  // the same address for clients
			"+n4=a:1/a:1", "+n4=", "n", // no member
			"-n1 -n2 -n3",
		} {
			require.Equal(t, api.BadRequest, c.do("n1", change(words)).Error.Code, words)
			require.Equal(t, api.NotLeader, c.do("n3", change(words)).Error.Code, "a follower may know only old members")
		}
		require.Equal(t, api.BadRequest, c.do("n1", transfer("n4")).Error.Code)
		var many []string
		for i := range maxMembers - 2 {
			many = append(many, fmt.Sprintf("+m%d", i))
		}
		require.Equal(t, api.TooLarge, c.do("n1", change(strings.Join(many, " "))).Error.Code)
		require.Equal(t, before, c.status("n1").LastIndex)
	})
}

func TestChange_CanBeWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		adding := c.send("n1", change("+n9"))
		c.waitForHeartbeat()
		c.change("-n9", "n1 n2 n3")
		require.Equal(t, api.NotCaughtUp, c.receive(adding).Error.Code)
	})
}

func TestChange_ContinuesAfterTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		r := change("+n4")
		r.TimeoutMS = 100
		begin := time.Now()
		require.Equal(t, api.Timeout, c.do("n1", r).Error.Code)
		require.Less(t, time.Since(begin), 100*time.Millisecond+2*tick)
		c.add("n4")
		c.change("+n4", "n1 n2 n3 n4")
	})
}

func TestChange_ContinuesUnderNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		adding := c.send("n1", change("+n4"))
		c.waitForHeartbeat()
		c.isolate("n1")
		require.Equal(t, api.Timeout, c.receive(adding).Error.Code)
		next := c.waitForLeader("n1")
		c.heal()
		c.add("n4") // a leader gives up a new member after ten election timeouts
		time.Sleep(reconnectTime)
		require.Equal(t, "n1 n2 n3 n4", names(c.node(next).Members()))
	})
}

// The first message of the next leader removes the change from this log, so the members are as before. But another node
// may still have the change, and become the leader.
func TestChange_OutcomeUnknownWhenRemovedFromLog(t *testing.T) {
	for _, words := range []string{"+n4", "-n3", "-n3 +n3:moved"} {
		for _, leadsAgain := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.isolate("n1")
				responses := c.send("n1", change(words))
				synctest.Wait()
				n, s := c.node("n1"), c.status("n1")
				n.call(func() {
					n.core.Step(raft.Message{From: "n2", Directory: "disk of n2", To: "n1", Term: s.Term + 1, AppendEntries: &raft.AppendEntries{
						PrevLogIndex: s.LastIndex - 1, PrevLogTerm: s.Term, Entries: []raft.Entry{{Index: s.LastIndex, Term: s.Term + 1}}}})
					if leadsAgain {
						n.core.Campaign()
						n.core.Step(raft.Message{From: "n2", Directory: "disk of n2", To: "n1", Term: s.Term + 2, RequestVoteReply: &raft.RequestVoteReply{Granted: true}})
					}
				})
				require.Equal(t, leadsAgain, c.status("n1").Role == raft.Leader)
				require.Equal(t, api.Timeout, c.receive(responses).Error.Code)
				require.Equal(t, "n1 n2 n3", names(n.Members()))
			})
		}
	}
}

func TestClose_FailsWaitingChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		adding := c.send("n1", change("+n4"))
		c.crash("n1")
		require.Len(t, adding, 1)
		require.Equal(t, api.Timeout, (<-adding).Error.Code)
	})
}

func TestChange_LeaderCanRemoveItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		require.True(t, c.do("n1", change("-n1")).OK)
		begin := time.Now()
		next := c.waitForLeader("n1")
		require.Less(t, time.Since(begin), electionTimeout)
		term := c.status(next).Term
		time.Sleep(10 * electionTimeout)
		require.Equal(t, term, c.status(next).Term, "a removed node must not disturb the others")
	})
}

func TestChange_RedirectsToNewMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")
		c.change("+n4", "n1 n2 n3 n4")
		require.True(t, c.do("n1", transfer("n4")).OK)
		for _, r := range []api.Request{change("-n3"), transfer("n2"), put("x", "1")} {
			require.Equal(t, "n4:7000", c.do("n1", r).Error.Leader)
		}
	})
}

func TestTransfer_CompletesWhenOtherLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		for _, id := range []string{"n2", "n3", "n1", "n1"} {
			begin := time.Now()
			require.True(t, c.do(c.waitForLeader(""), transfer(id)).OK)
			require.Less(t, time.Since(begin), electionTimeout)
			require.Equal(t, id, c.waitForLeader(""))
		}
		c.isolate("n3")
		transferring := c.send("n1", transfer("n3"))
		require.Equal(t, api.Unavailable, c.do("n1", put("x", "1")).Error.Code)
		time.Sleep(electionTimeout + 2*tick)
		c.put("n1", "x", "1")
		require.Equal(t, api.Timeout, c.receive(transferring).Error.Code)
	})
}

func TestTransfer_ToDeadNodeDelaysNoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		leader := c.waitForLeader("")
		for _, id := range []string{"n1", "n2", "n3"} {
			if id != leader {
				c.crash(id)
				require.Equal(t, api.Unavailable, c.do(leader, transfer(id)).Error.Code)
				c.put(leader, "x", "1")
				break
			}
		}
	})
}

// A node with an empty disk has forgotten its votes and its log, so it must not take the place of the voter that it
// was.
func TestDirectory_EmptyDiskCannotVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4, withElections)
		c.replaceDisk("n3")
		c.add("n5")
		for _, words := range []string{"-n3 +n3:moved", "-n3 +n3:moved +n5"} {
			require.True(t, c.do("n1", change(words)).OK, "a voter can move")
			time.Sleep(10 * time.Second)
			require.Zero(t, c.status("n3").LastIndex)
			require.Zero(t, c.node("n3").Status().Peers)
		}
		c.crash("n2")
		c.put("n1", "x", "2")
		c.crash("n4")
		require.False(t, c.do("n1", put("x", "3")).OK, "of five members only n1 and n5 count")
	})
}

// n1 was down when n4 moved, so its configuration has the old address. It must reply to the new one.
func TestMember_RepliesToMovedLeader(t *testing.T) {
	for _, changes := range [][]string{{"-n4 +n4:moved"}, {"-n4", "+n4:moved"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 4, withElections)
			require.True(t, c.do("n1", transfer("n2")).OK)
			c.crash("n1")
			for i, words := range changes {
				if i == len(changes)-1 {
					c.crash("n4")
					c.member("n4").Peer = "n4:moved"
					c.start("n4")
				}
				require.True(t, c.do(c.waitForLeader(""), change(words)).OK)
			}
			time.Sleep(time.Second)
			require.True(t, c.do(c.waitForLeader(""), transfer("n4")).OK)
			c.start("n1")
			time.Sleep(10 * time.Second)
			require.Equal(t, c.status("n4").LastIndex, c.status("n1").LastIndex)
		})
	}
}

// Without TLS, anyone can connect under any name.
// n5 is down while n2 is removed and added again with an empty disk. To n5, the new n2 has lost its data, until another
// leader brings the new configuration.
func TestMember_LearnsOfNewDiskFromAnotherLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5, withElections)
		c.crash("n5")
		require.True(t, c.do("n1", change("-n2")).OK)
		c.replaceDisk("n2")
		require.True(t, c.do("n1", change("+n2:moved")).OK)
		require.True(t, c.do("n1", transfer("n2")).OK)
		c.start("n5")
		time.Sleep(reconnectTime)
		for _, leader := range []string{"n3", "n2"} {
			require.True(t, c.do(c.leader(), transfer(leader)).OK)
			time.Sleep(reconnectTime)
			c.put(leader, "leader", leader)
			c.requireValue("leader", leader, "n5")
		}
	})
}

func TestNode_RemembersClocksOnlyOfMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		n := c.node("n1")
		for i := range 100 {
			name := fmt.Sprint("stranger", i)
			line, err := json.Marshal(envelope{Message: raft.Message{From: name, To: "n1", AppendEntriesReply: &raft.AppendEntriesReply{}}, Stamp: 1})
			require.NoError(t, err)
			require.NoError(t, n.deliver(name, "disk of "+name, line))
		}
		c.add("n4")
		c.change("+n4", "n1 n2 n3 n4")
		c.change("-n4", "n1 n2 n3")
		time.Sleep(time.Second)
		var heard []string
		n.call(func() { heard = slices.Sorted(maps.Keys(n.staleness.heard)) })
		require.Equal(t, []string{"n2", "n3"}, heard)
	})
}

func TestNode_FindsMembersOnItsDisk(t *testing.T) {
	for _, snapshot := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, withElections)
			c.add("n4")
			c.change("+n4 -n1", "n2 n3 n4")
			if snapshot {
				require.Nil(t, <-c.snapshot("n3"))
			}
			c.crash("n3")
			c.options = append(c.options, func(config *Config) { config.Bootstrap = c.members[:1] })
			n := c.start("n3")
			time.Sleep(2 * tick) // until it has looked at its log
			require.Equal(t, "n2 n3 n4", names(n.Members()))
			require.Equal(t, c.id, n.Status().Cluster)
		})
	}
}

func TestDirectory_IsRecordedByLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")
		c.change("+n4", "n1 n2 n3 n4")
		c.waitForHeartbeat()
		for _, m := range c.node("n1").members.config.Load().Voters {
			require.Equal(t, c.node(m.ID).wal.Directory(), m.Directory, m.ID)
		}
	})
	synctest.Test(t, func(t *testing.T) { // its own too
		n, err := NewNode(Config{ID: "n1", Bootstrap: []raft.Member{{ID: "n1"}}, Data: "data", Files: crash.New(1), Logf: t.Logf,
			Heartbeat: heartbeat, Election: electionTimeout})
		require.NoError(t, err)
		defer n.Close()
		time.Sleep(time.Second)
		require.Equal(t, n.wal.Directory(), n.members.config.Load().Voters[0].Directory)
	})
}

// withBootstrap gives nodes the flags of a new cluster, n1, n2 and so on. They count while the disk is empty.
func withBootstrap(size int) func(*Config) {
	var members []raft.Member
	for i := range size {
		id := fmt.Sprintf("n%d", i+1)
		members = append(members, raft.Member{ID: id, Peer: id + ":7100"})
	}
	return func(c *Config) { c.Bootstrap = members }
}

// reinstall crashes nodes and starts them with empty disks.
func (c *cluster) reinstall(ids ...string) {
	c.t.Helper()
	c.crash(ids...)
	for _, id := range ids {
		c.disks[id] = crash.New(1)
	}
	for _, id := range ids {
		c.start(id)
	}
}

// Reinstalled machines start with their usual flags. They must not found the cluster a second time.
func TestBootstrap_RefusedWhenClusterExists(t *testing.T) {
	for _, lost := range [][]string{{"n3"}, {"n2", "n3"}} {
		synctest.Test(t, func(t *testing.T) {
			c := newFollowers(t, 3, withElections, withBootstrap(3))
			c.reinstall("n1", "n2", "n3") // to found it for the first time
			c.put(c.waitForLeader(""), "x", "1")
			c.waitForHeartbeat()

			c.reinstall(lost...)
			time.Sleep(10 * time.Second)
			for _, id := range lost {
				require.Error(t, c.node(id).Context().Err(), "%s has ended", id)
				require.ErrorContains(t, c.node(id).err, "has lost its data directory")
			}
			if len(lost) == 1 {
				c.put(c.waitForLeader(""), "x", "2")
			}
		})
	}
}
