package server

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
	"raftworkbook/stage7-membership/raft"
)

// Changing the members of a running cluster (§6).

func TestChange_AddsRemovesAndReplacesMembers(t *testing.T) {
	rule.Is(t, "one change can add, remove or replace several members, and majorities then use the new membership (§6)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4", "n5", "n6", "n7")

		c.change("+n4", "n1 n2 n3 n4")
		c.change("+n4 +n5 +n6", "n1 n2 n3 n4 n5 n6") // listing a member again must not keep the others out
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

func TestChange_LeaderCanRemoveItself(t *testing.T) {
	rule.Is(t, "a leader that removes itself hands over without waiting for an election timeout (D§3.10), and doesn't "+
		"disturb its successor (§6)")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)

		requireOK(t, c.do("n1", c.changeOf("-n1")))
		begin := time.Now()
		next := c.waitForLeader("n1")
		require.Less(t, time.Since(begin), electionTimeout, "the time until there is a new leader")

		term := c.status(next).Term
		time.Sleep(10 * electionTimeout) // give n1 plenty of time to start an election
		require.Equal(t, term, c.status(next).Term, "a removed node must not disturb the others")
	})
}

func TestChange_OnlyOneAtATime(t *testing.T) {
	rule.Is(t, "an unrelated membership change is rejected while the leader is still waiting for a node that an "+
		"earlier change adds")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)

		adding := c.send("n1", c.changeOf("+n9 -n3"))
		synctest.Wait()
		require.Equal(t, "n1 n2 n3(leaving) n9(joining)", names(listMembers(c.node("n1").state().config)))

		requireError(t, api.Unavailable, c.do("n1", c.changeOf("-n2")))
		c.requireWaiting(adding)

		requireError(t, api.NotCaughtUp, c.receive(adding)) // n9 isn't running
		require.Equal(t, "n1 n2 n3", names(listMembers(c.node("n1").state().config)))
		c.put("n1", "x", "1")
	})
}

func TestChange_CanBeWithdrawn(t *testing.T) {
	rule.Is(t, "while a new node is still catching up, removing it cancels the whole change, unless it shares its "+
		"name with a voter; the error for an unrelated change points out this way to cancel")

	for _, words := range []string{"+n8", "+n8 +n9", "-n3 +n8"} { // n8 and n9 aren't running
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, withElections)
			adding := c.send("n1", c.changeOf(words))
			c.waitForHeartbeat()
			requireErrorSays(t, `"remove n8" cancels that change, but first stop`, c.do("n1", c.changeOf("-n2")))

			c.change("-n8", "n1 n2 n3")

			require.Equal(t, "another request canceled the change; the members are still n1 n2 n3",
				requireError(t, api.NotCaughtUp, c.receive(adding)).Message)
		})
	}
}

func TestChange_TimeoutSaysHowToWithdraw(t *testing.T) {
	rule.Is(t, "if a request starts adding a node whose name isn't already in use, and times out while that node is "+
		"catching up, the error says how to cancel the change")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		adding := c.changeOf("+n2")
		adding.TimeoutMS = 50 // n2 isn't running, so the change can't finish

		resp := c.do("n1", adding)

		require.Contains(t, requireError(t, api.Timeout, resp).Message, `"remove n2" cancels that change`)
	})
}

func TestChange_CannotBeWithdrawnOnceJoint(t *testing.T) {
	rule.Is(t, "once joint consensus has begun, removing a new member doesn't cancel the change, and no error "+
		"suggests it")

	n1 := raft.Member{ID: newNodeID("n1")}
	n2 := raft.Member{ID: newNodeID("n2")}
	n3 := raft.Member{ID: newNodeID("n3")}
	joint := raft.Configuration{Voters: []raft.Member{n1}, Next: []raft.Member{n1, n2, n3}, Joint: true}

	voters, err := votersAfter(joint, []string{n3.ID}, nil)

	require.Nil(t, err)
	require.Equal(t, []raft.Member{n1, n2}, voters, "the removal must build on the change in progress")
	require.Empty(t, howToCancel(&joint))
}

// "remove n3" would apply to both nodes with that name.
func TestChange_NoAdviceToRemoveSharedName(t *testing.T) {
	rule.Is(t, "an error doesn't suggest removing a learner that has the same name as the voter that it's replacing")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		replace := c.changeOf("-n3 +n3")
		replace.Add[0].ID = newNodeID("n3") // this node isn't running, so it never catches up
		replacing := c.send("n1", replace)

		err := requireError(t, api.Unavailable, c.do("n1", c.changeOf("-n2")))

		require.NotContains(t, err.Message, "remove n3")
		c.requireWaiting(replacing)
	})
}

func TestChange_AbandonedOneNamesSlowNodes(t *testing.T) {
	rule.Is(t, "the error for an abandoned change blames the nodes that didn't catch up or didn't reply, and no others")

	for words, want := range map[string]string{
		"+n6 +n8 +n9": "^n8 n9 didn't catch up", // only n6 is running
		"-n1 -n2":     "but n4 n5 didn't ",
	} {
		// The leader may give up at any point between two of its quorum checks.
		for delay := time.Duration(0); delay < electionTimeout; delay += 2 * tick {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 5, withElections)
				c.add("n6")
				c.crash("n4", "n5")
				time.Sleep(delay)

				require.Regexp(t, want, requireError(t, api.NotCaughtUp, c.do("n1", c.changeOf(words))).Message)
			})
		}
	}
}

func TestChange_RetryLearnsOfAbandonedOne(t *testing.T) {
	rule.Is(t, "a retry that arrives while the leader is abandoning the change is told which node didn't catch up")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.setFault(fault{delay: 5 * tick}, "n1>n2", "n1>n3")
		adding := c.changeOf("+n8") // n8 isn't running
		c.send("n1", adding)
		require.Eventually(t, func() bool { return c.status("n1").WhyAbandoned != "" }, time.Minute, tick)

		err := requireError(t, api.Unavailable, c.do("n1", adding))

		require.Contains(t, err.Message, "n8 didn't catch up")
	})
}

func TestChange_SlowLearnerJoinsDuringWrites(t *testing.T) {
	rule.Is(t, "a learner on a slow link can join during steady writes, even if its snapshot has to start over")

	synctest.Test(t, func(t *testing.T) {
		const keys, size = 60, 10_000 // the snapshot takes three seconds to cross n4's link
		c := newCluster(t, 3, withSnapshots(keys*size), func(c *Config) { c.Election = time.Second })
		write := func(i int) { c.put("n1", fmt.Sprint(i%keys), strings.Repeat("a", size)) }
		for i := range 2 * keys {
			write(i)
		}
		c.add("n4")
		c.setFault(fault{bytesPerSecond: 2 * writeRate}, "n1>n4")

		c.send("n1", c.changeOf("+n4"))
		for i := 0; !c.node("n1").state().settled; i++ {
			require.Less(t, i, 10*keys, "the change must end")
			if i == keys/3 {
				require.Zero(t, c.status("n4").SnapshotIndex, "n4 must still be receiving its snapshot")
				c.restart("n4")
			}
			write(i)
			time.Sleep(time.Second * size / writeRate)
		}

		require.Equal(t, "n1 n2 n3 n4", names(listMembers(c.node("n1").state().config)))
		c.heal()
		time.Sleep(reconnectTime) // let the goroutines that are blocked on the slow link finish
	})
}

// The new voters would be n1 and the lost n3, so the cluster could never leave joint consensus.
func TestChange_AbandonedWithoutMajorityOfNewVoters(t *testing.T) {
	rule.Is(t, "if the leader can't reach a majority of the new voters, it abandons a change instead of starting "+
		"joint consensus, so the cluster stays repairable")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.wipe("n3")

		requireError(t, api.NotCaughtUp, c.do("n1", c.changeOf("-n2")))

		require.NoError(t, c.runReplace("n3", "n3"))
	})
}

func TestChange_RejectsInvalidMembers(t *testing.T) {
	rule.Is(t, "the leader rejects invalid, duplicate or too many members without appending an entry")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.status("n1").LastIndex

		for _, words := range []string{
			"+n1=a:1/b:1",              // n1 is already a member at another address
			"+n4=a:1/b:1 +n5=a:1/c:1",  // duplicate peer address
			"+n4=a:1/b:1 +n5=c:1/b:1",  // duplicate client address
			"+n4=a:1/a:1", "+n4=", "n", // not a valid member
			"+n4=0.0.0.0:1/a:2", "+n4=a:1/a:70000", // addresses that can't be dialed
			"+n4=a:1/b:1 +n4=c:1/d:1", "+n4 +n4", // duplicate name
			"+n\x1b4=a:1/b:1", "+n4=a\x1b:1/b:1", // terminal control characters
			"-n1 -n2 -n3", // no voter is left
		} {
			resp := c.do("n1", c.changeOf(words))
			require.Equal(t, api.BadRequest, errorOf(resp).Code, "the response to %q is %s", words, show(resp))
			requireError(t, api.NotLeader, c.do("n3", c.changeOf(words))) // a follower's member list may be stale
		}
		require.Equal(t, `"n4" can't become the leader because it isn't a voter (members n1 n2 n3)`,
			requireError(t, api.BadRequest, c.do("n1", transfer("n4"))).Message)

		byName := c.changeOf("+n4")
		byName.Remove = []string{"n3"} // a valid addition must not hide an invalid removal
		requireError(t, api.BadRequest, c.do("n1", byName))

		withState := c.changeOf("+n4")
		withState.Add[0].State = api.Joining
		require.Equal(t, api.Errorf(api.BadRequest, `a request can't set the "state" of n4; leave it out`),
			c.do("n1", withState).Error)

		var many []string
		for i := range maxMembers - 2 { // with n1 to n3, that's one too many
			many = append(many, fmt.Sprintf("+m%d", i))
		}
		requireError(t, api.TooLarge, c.do("n1", c.changeOf(strings.Join(many, " "))))

		require.Equal(t, before, c.status("n1").LastIndex)
	})
}

func TestChange_RejectsAddressInUse(t *testing.T) {
	rule.Is(t,
		"the leader rejects an address that one of the remaining members is using, whether for peers or for clients")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)

		for _, words := range []string{
			"+n4=n1:7100/a:1", "+n4=a:1/n1:7000", // n1's address for the same purpose
			"+n4=n1:7000/a:1", "+n4=a:1/n1:7100", // n1's address for the other purpose
			"-n3 +n3=n1:7000/n3:7000",
		} {
			resp := c.do("n1", c.changeOf(words))
			require.Equal(t, api.BadRequest, errorOf(resp).Code, "the response to %q is %s", words, show(resp))
			requireErrorSays(t, "is already used by n1", resp)
		}
	})
}

func TestChange_AllowsLargestCluster(t *testing.T) {
	rule.Is(t, "the leader starts a change that takes the cluster to exactly the maximum number of members")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		var others []string
		for i := range maxMembers - 1 {
			others = append(others, fmt.Sprintf("+m%d", i))
		}
		r := c.changeOf(strings.Join(others, " "))
		r.TimeoutMS = 50 // the new nodes aren't running, so the change can't finish

		requireError(t, api.Timeout, c.do("n1", r))

		require.Len(t, c.node("n1").state().config.Next, maxMembers)
	})
}

// Retried and interrupted membership changes.

func TestChange_CanBeRepeated(t *testing.T) {
	rule.Is(t, "a membership change can be retried at every step, but unrelated changes are rejected and init has no "+
		"effect; a retry right after the change has finished appends no entry")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")

		c.setFault(fault{delay: tick}, "n1>n2", "n1>n3", "n1>n4") // so that every step of the change takes a while
		attempts := []sentRequest{c.send("n1", c.changeOf("+n4"))}
		retriedWhileJoint := false
		for begin := time.Now(); len(attempts[0].response) == 0 && time.Since(begin) < maxTimeout; {
			retriedWhileJoint = retriedWhileJoint || c.node("n1").state().config.Joint
			attempts = append(attempts, c.send("n1", c.changeOf("+n4")))
			for _, words := range []string{"+n5", "-n1", "-n3 +n5", "-n3 +n3:7200"} {
				requireError(t, api.Unavailable, c.do("n1", c.changeOf(words)))
			}
			for _, id := range []string{"n1", "n2", "n4"} {
				if n := c.node(id); n.Cluster() != "" { // n4 joins when n1 first reaches it
					inspect := func() (i raft.Inspection) { n.locked(func() { i = n.core.Inspect() }); return i }
					before := []any{n.Status(), inspect()}
					require.Nil(t, n.Init(c.changeOf("+"+id).Add), "init must succeed")
					require.Equal(t, before, []any{n.Status(), inspect()}, "init must not change %s", id)
				}
			}
			time.Sleep(tick / 2)
			synctest.Wait()
		}
		c.heal()
		for _, sent := range attempts {
			requireOK(t, c.receive(sent))
		}
		require.True(t, retriedWhileJoint, "this test needs a retry during joint consensus")
		c.waitForHeartbeat() // let the delayed messages arrive

		before := c.status("n1").LastIndex
		requireOK(t, c.do("n1", c.changeOf("+n4")))
		require.True(t, c.do("n1", c.changeOf("-n9")).OK, "removing a non-member must succeed")
		require.Equal(t, before, c.status("n1").LastIndex)
	})
}

func TestChange_RetryDoesNotInheritFailure(t *testing.T) {
	rule.Is(t, "a retry of a finished change doesn't cancel an unrelated change, and succeeds even if that change is "+
		"abandoned while the retry waits")

	for words, want := range map[string]string{"-n3": "n1 n2", "+n4": "n1 n2 n3 n4", "-n3 +n3:7200": "n1 n2 n3"} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3, withElections)
			c.add("n4")
			c.change(words, want)
			adding := c.send("n1", c.changeOf("+n9")) // n9 isn't running
			c.waitForHeartbeat()
			c.requireWaiting(adding)

			retried := c.do("n1", c.changeOf(words))

			requireOK(t, retried)
			require.Equal(t, want, names(retried.Members))
			require.Contains(t, requireError(t, api.NotCaughtUp, c.receive(adding)).Message, "n9 didn't catch up")
		})
	}
}

func TestChange_LateRetryKeepsSuccessor(t *testing.T) {
	rule.Is(t, "a late retry of a removal doesn't remove a new node that has the same name")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		remove := c.changeOf("-n3")
		requireOK(t, c.do("n1", remove))

		c.wipe("n3")
		c.change("+n3", "n1 n2 n3")

		require.Equal(t, "n1 n2 n3", names(c.do("n1", remove).Members))

		remove.Remove = []string{"n3"} // without the full ID, this could mean the old n3 or the new one
		requireError(t, api.BadRequest, c.do("n1", remove))
	})
}

func TestChange_LateCopyUndoesNothing(t *testing.T) {
	rule.Is(t, "a copy of a client's change that arrives after a later change is refused, even under a new leader "+
		"that has restarted from a snapshot")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		late := c.changeOf("-n3")
		late.AsOf = uint64(c.status("n1").AppliedIndex)
		requireOK(t, c.do("n1", late))
		requireOK(t, c.do("n1", late)) // a retry still succeeds
		c.change("+n3", "n1 n2 n3")

		requireError(t, api.Outdated, c.do("n1", late))
		require.Nil(t, c.node("n2").Snapshot())
		c.restart("n2")
		c.lead("n2")
		requireError(t, api.Outdated, c.do("n2", late))

		require.Equal(t, "n1 n2 n3", names(listMembers(c.node("n2").state().config)))
	})
}

func TestChange_NeedsAsOf(t *testing.T) {
	rule.Is(t, "a change that doesn't say which membership it's meant for is refused, with advice on how to say so")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		r := c.changeOf("-n3")
		r.AsOf = 0

		resp := c.do("n1", r)
		requireError(t, api.BadRequest, resp)
		require.Contains(t, resp.Error.Message, `{"op":"members","linearizable":true}`)

		c.command(func(ctx context.Context, operator *client.Client) {
			list, err := operator.Do(ctx, api.Request{Op: api.Members, Linearizable: true})
			require.NoError(t, err)
			require.Equal(t, "n1 n2 n3", names(list.Members))
			r.AsOf = list.Index
		})
		requireOK(t, c.do("n1", r))
	})
}

func TestChange_ConcurrentCommandsBothSucceed(t *testing.T) {
	rule.Is(t, "if another change gets in the way of a client's change, the client sends it again for the new membership")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		c.setFault(fault{delay: tick}, "n1>n2", "n1>n3", "n1>n4", "n1>n5") // so that the two commands overlap

		var commands sync.WaitGroup
		for _, name := range []string{"n4", "n5"} {
			commands.Go(func() {
				c.command(func(ctx context.Context, operator *client.Client) {
					_, _, err := operator.ChangeMembers(ctx, []string{name}, nil)
					assert.NoError(t, err)
				})
			})
		}
		commands.Wait()

		require.Equal(t, "n1 n2 n3", names(listMembers(c.node("n1").state().config)))
		c.heal()
		c.waitForHeartbeat()
	})
}

func TestChange_ContinuesAfterTimeout(t *testing.T) {
	rule.Is(t, "a membership change can still complete after its request has timed out")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")
		c.crash("n4")

		const timeout = 100 * time.Millisecond // expires long before the leader gives up on n4
		r := c.changeOf("+n4")
		r.TimeoutMS = uint64(timeout.Milliseconds())
		begin := time.Now()
		requireError(t, api.Timeout, c.do("n1", r))
		requireWaited(t, timeout, begin)

		c.start("n4")
		c.change("+n4", "n1 n2 n3 n4")
	})
}

func TestChange_TimesOutUntilLastStepIsCommitted(t *testing.T) {
	rule.Is(t, "if a change times out before its last configuration is committed, its outcome is unknown, and the "+
		"error names a new member only while it's a learner (§6)")

	// The keys count the configurations that n1 appends before the other nodes fall silent.
	for steps, want := range map[raft.Index]string{
		1: "but n3 must first catch up",            // n3 is a learner
		2: "the membership change hasn't finished", // joint consensus
		3: "the membership change hasn't finished", // only the new voters
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 2)
			c.isolate("n1")
			last := c.status("n1").LastIndex + steps
			adding := c.send("n1", c.changeOf("+n3"))
			for index := c.status("n1").LastIndex; index < last; index++ {
				c.acknowledge("n2", index)
				c.acknowledge("n3", index)
			}
			require.Equal(t, last, c.status("n1").LastIndex, "this test needs n1 to take %d steps", steps)

			require.Contains(t, requireError(t, api.Timeout, c.receive(adding)).Message, want)
		})
	}
}

func TestChange_ContinuesUnderNextLeader(t *testing.T) {
	rule.Is(t, "a new leader continues an unfinished membership change that it finds in its log")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3, withElections)
		c.add("n4")
		c.crash("n4")
		adding := c.send("n1", c.changeOf("+n4"))
		c.waitForHeartbeat()

		c.isolate("n1")
		failure := requireError(t, api.Timeout, c.receive(adding))
		require.Contains(t, failure.Message, `run "members" to check`)
		next := c.waitForLeader("n1")

		c.heal()
		c.start("n4") // n4 is back in time, since the leader waits ten election timeouts for it
		time.Sleep(reconnectTime)
		require.Equal(t, "n1 n2 n3 n4", names(listMembers(c.node(next).state().config)))
	})
}

// The next leader's first message overwrites the change in this node's log, which restores the old membership. However,
// another node may still have the entry and could become the leader.
func TestChange_OutcomeUnknownWhenRemovedFromLog(t *testing.T) {
	rule.Is(t,
		"if a new leader overwrites a change's entry, the outcome is unknown, since other nodes may have that entry")

	for _, words := range []string{"+n4", "-n3", "-n3 +n3:7200"} {
		for _, leadsAgain := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.isolate("n1")
				sent := c.send("n1", c.changeOf(words))
				synctest.Wait()

				n := c.node("n1")
				s := c.status("n1")
				n.locked(func() {
					n.core.Step(raft.Message{
						From: c.id("n2"),
						To:   s.ID,
						Term: s.Term + 1,
						AppendEntries: &raft.AppendEntries{
							PrevLogIndex: s.LastIndex - 1,
							PrevLogTerm:  s.Term,
							Entries:      []raft.Entry{{Index: s.LastIndex, Term: s.Term + 1}},
						},
					})
					if leadsAgain {
						n.core.Campaign()
						n.core.Step(raft.Message{
							From:             c.id("n2"),
							To:               s.ID,
							Term:             s.Term + 2,
							RequestVoteReply: &raft.RequestVoteReply{Granted: true},
						})
					}
					n.awaitTurn()
				})

				require.Equal(t, leadsAgain, c.status("n1").Role == raft.Leader)
				requireError(t, api.Timeout, c.receive(sent))
				require.Equal(t, "n1 n2 n3", names(listMembers(n.state().config)))
				if leadsAgain { // the overwritten change must not block the next one
					c.heal()
					c.change("-n2", "n1 n3")
				}
			})
		}
	}
}

func TestClose_FailsWaitingChange(t *testing.T) {
	rule.Is(t, "when a node stops, a pending membership change returns with an unknown outcome")

	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		adding := c.send("n1", c.changeOf("+n4")) // n4 isn't running

		c.crash("n1")

		requireError(t, api.Timeout, c.requireAnswered(adding))
	})
}

func TestChange_DeposedLeaderConfirmsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "a deposed leader neither confirms a membership change or leadership transfer nor rejects "+
			"it as invalid (§8)").
			Given("n1", "is isolated, and doesn't know that n2 leads now, and has removed n3")
		c := newCluster(t, 5)
		c.isolate("n1")
		c.lead("n2")
		requireOK(t, c.do("n2", c.changeOf("-n3")))

		rule.Equal(must, "the error of add n3", api.Unavailable, errorOf(c.do("n1", c.changeOf("+n3"))).Code)
		rule.Equal(must, "the error of transfer n1", api.Unavailable, errorOf(c.do("n1", transfer("n1"))).Code)
		fromClient := []api.Request{c.asClient(c.changeOf("+n3")), c.asClient(transfer("n1"))}
		c.requireAllFail(c.sendAll("n1", fromClient), api.Unavailable)

		// It also must not reject a request as invalid, because the real leader might accept it.
		rule.Equal(must, "the error of add n3:7200", api.Unavailable, errorOf(c.do("n1", c.changeOf("+n3:7200"))).Code)
		rule.Equal(must, "the error of transfer n6", api.Unavailable, errorOf(c.do("n1", transfer("n6"))).Code)
		require.Equal(t, raft.Leader, c.status("n1").Role, "n1 must still believe that it's the leader")
	})
}

func TestChange_LateRepliesDoNotConfirmRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := rule.New(t, "the leader can't confirm a retried membership change with replies that were sent before "+
			"the retry arrived (§8)").
			Given("n1", "gets the same change again, and then only the late replies to the first")
		c := newCluster(t, 3)
		c.isolate("n1")
		move := c.changeOf("-n3 +n3:7200") // changing an address takes only one log entry
		first := c.send("n1", move)
		s := c.status("n1")

		second := c.send("n1", move)
		c.deliver(raft.Message{From: "n2", To: "n1", Term: s.Term,
			AppendEntriesReply: &raft.AppendEntriesReply{Success: true, Index: s.LastIndex}})

		requireOK(t, c.receive(first))
		rule.Equal(must, "the error of the second", api.Unavailable, errorOf(c.receive(second)).Code)
	})
}
