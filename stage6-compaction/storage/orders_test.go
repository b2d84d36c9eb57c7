package storage

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage6-compaction/raft"
)

// Every kind of save, in every order.

func TestSave_AnyTwoKindsAreDurable(t *testing.T) {
	rule.Is(t, "any two saves survive a power failure, whether or not the node restarts between them")

	for _, first := range kindsOfSave {
		for _, second := range kindsOfSave {
			for _, between := range []string{"then", "then a restart, then"} {
				rule.Try(t, fmt.Sprintf("%s, %s %s", first.name, between, second.name), func(t *testing.T) {
					m := newModel(t)

					m.save(first)
					if between != "then" {
						m.restart()
					}
					m.save(second)

					m.restart()
				})
			}
		}
	}
}

// If the process dies but the power stays on, Open may find a save that is still only in the operating system's cache.
// The node will act on that save, so Open must make it durable. The second restart cuts the power to check this.
func TestSave_EveryKindIsAtomic(t *testing.T) {
	rule.Is(t, "at whichever step a save is interrupted, a restart finds all of that save or none of it, and the "+
		"next restart finds the same")

	for _, kind := range append(kindsOfSave, largeSave) {
		for _, failure := range []struct {
			name string
			err  error
			keep memdisk.Keep
		}{
			{"a power failure", memdisk.ErrPowerFailure, memdisk.Some},
			{"a killed process", memdisk.ErrPowerFailure, memdisk.Memory},
			{"a disk error", syscall.EIO, memdisk.Memory},
		} {
			rule.Try(t, fmt.Sprintf("%s, interrupted by %s", kind.name, failure.name), func(t *testing.T) {
				for nth := 1; ; nth++ { // fail each disk operation in turn, until the save has none left to fail
					m := newModel(t)
					m.approachSectorBoundary()
					before := *m

					m.disk.Fault = memdisk.Nth(nth, failure.err)
					if kind.run(m) == nil {
						require.Greater(t, nth, 2, "a save must fail if its write or its fsync fails")
						return
					}
					m.disk.Restart(failure.keep)

					_, found := mustOpen(t, m.disk)
					if found.equal(before.want) {
						m = &before // the whole save was lost, which is allowed
					}
					require.True(t, found.equal(m.want),
						"after disk operation %d failed, Open found neither the old nor the new state: %+v", nth, found)
					m.restart()
				}
			})
		}
	}
}

func TestCompaction_KeepsAnyTwoSaves(t *testing.T) {
	rule.Is(t, "any two saves survive a compaction, whichever of its steps they come between (§7)")

	moments := []string{"before BeginCompaction", "before Write", "before Switch", "after Switch"}
	for _, first := range kindsOfSave {
		for _, second := range kindsOfSave {
			for i, early := range moments[:len(moments)-1] {
				for _, late := range moments[i:] {
					name := fmt.Sprintf("%s %s, then %s %s", first.name, early, second.name, late)
					rule.Try(t, name, func(t *testing.T) {
						m := newModel(t)

						m.compact(func(now string) {
							if now == early {
								m.save(first)
							}
							if now == late {
								m.save(second)
							}
						})

						m.restart()
					})
				}
			}
		}
	}
}

// Write runs in its own goroutine, so a save can also come between any two of its disk operations.
func TestCompaction_KeepsSaveAtAnyMoment(t *testing.T) {
	rule.Is(t, "a save at any moment of a compaction survives both that compaction and the next one")

	var moments []string
	newModel(t).compact(func(now string) { moments = append(moments, now) })
	require.Contains(t, moments, "at disk operation 5 of Write", "this test needs to interrupt Write")

	for _, kind := range kindsOfSave {
		for _, moment := range moments {
			for _, next := range []string{"a compaction", "a restart and a compaction"} {
				rule.Try(t, fmt.Sprintf("%s %s, then %s", kind.name, moment, next), func(t *testing.T) {
					m := newModel(t)

					m.compact(func(now string) {
						if now == "before Write" {
							m.save(newEntries) // so that Write has something to copy
						}
						if now == moment {
							m.save(kind)
						}
					})
					if next != "a compaction" {
						m.restart()
					}
					m.compact(func(string) {})

					m.restart()
				})
			}
		}
	}
}

func TestCompaction_KeepsSaveInProgress(t *testing.T) {
	rule.Is(t, "a save survives a compaction whose Write runs between any two of that save's disk operations")

	for _, kind := range kindsOfSave {
		rule.Try(t, kind.name, func(t *testing.T) {
			for nth, operations := 1, 1; nth <= operations; nth++ { // until the save has no operation left
				m := newModel(t)
				operations = 0

				m.compact(func(now string) {
					if now == "before Write" {
						m.disk.Fault = func(memdisk.Op, string) error {
							if operations++; operations == nth {
								m.write()
							}
							return nil
						}
						m.save(kind)
					}
				})

				require.Greater(t, operations, 2, "this test needs to interrupt the save")
				m.restart()
			}
		})
	}
}

// A kindOfSave makes one call to the model's WAL, and returns that call's error.
type kindOfSave struct {
	name string
	run  func(m *model) error
}

// kindsOfSave lists what a node may save in one call. Numbers such as 10 and 20 are the sizes of the entries' commands.
var kindsOfSave = []kindOfSave{
	newEntries,
	{"a term", func(m *model) error { return m.run(saveTerm(m.term()+1, 0)) }},
	{"a term with entries", func(m *model) error { return m.run(saveTerm(m.term()+1, m.next(), 10, 0)) }},
	{"a term with a shorter log", func(m *model) error { return m.run(saveTerm(m.term()+1, m.committed+1, 20)) }},
	{"a shorter log", func(m *model) error { return m.run(saveEntries(m.term(), m.committed+1, 30)) }},
	{"a vote", func(m *model) error { return m.run(saveVote(m.term(), "n2")) }},
	{"a vote with entries of the same term", func(m *model) error {
		return m.run(save(&raft.HardState{Term: m.term(), VotedFor: "n3"}, entries(m.term(), m.next(), 10, 0)...))
	}},
	{"a term with a vote and an entry", func(m *model) error {
		return m.run(save(&raft.HardState{Term: m.term() + 1, VotedFor: "n3"}, entries(m.term()+1, m.next(), 0)...))
	}},
	{"a snapshot from the leader", func(m *model) error { return m.install(nil) }},
	{"a snapshot with a term, a vote and entries", func(m *model) error {
		return m.install(&raft.HardState{Term: m.term() + 1, VotedFor: "n3"}, 10, 20)
	}},
}

var newEntries = kindOfSave{"entries", func(m *model) error { return m.run(saveEntries(m.term(), m.next(), 10, 0)) }}

var largeSave = kindOfSave{"a term with entries that make the file grow", func(m *model) error {
	return m.run(saveTerm(m.term()+1, m.committed+1, files.GrowBy, files.GrowBy))
}}

// A model is a WAL, together with plain variables that hold what the WAL must contain.
type model struct {
	t    *testing.T
	disk *memdisk.Disk
	w    *WAL

	want      contents
	committed raft.Index   // no save may replace the entries up to here
	write     func() error // calls the current compaction's Write, unless that has already been called
}

// newModel returns a model whose log has four entries from term 1, of which the first is committed.
func newModel(t *testing.T) *model {
	m := &model{t: t, disk: memdisk.New(1), committed: 1}
	m.w, m.want = mustOpen(t, m.disk)
	require.NoError(t, m.run(saveTerm(1, 1, 1, 2, 3, 4)))
	return m
}

func (m *model) term() raft.Term { return m.want.hard.Term }

func (m *model) next() raft.Index { return raft.Index(len(m.want.entries)) + 1 }

// run performs a step on the WAL, and records its intended effect in m.want even if the step fails.
func (m *model) run(step walStep) error {
	err := step.run(m.w, m.want)
	m.want = step.expect(m.want)
	return err
}

func (m *model) save(kind kindOfSave) { require.NoError(m.t, kind.run(m), "saving %s", kind.name) }

// approachSectorBoundary saves entries so that the next record, however short, will straddle two sectors. Open writes
// to the log's first and last sectors anyway, so a record that lies within those would become durable by accident.
func (m *model) approachSectorBoundary() {
	const sector = 512
	const target = 2*sector - 5 // every record is longer than five bytes

	require.NoError(m.t, m.run(saveEntries(m.term(), m.next(), 1)))
	overhead := len(m.w.line) - 1 // the record's size without its one letter
	require.NoError(m.t, m.run(saveEntries(m.term(), m.next(), target-int(m.w.end.Load())-overhead)))
	require.EqualValues(m.t, target, m.w.end.Load(), "this test needs the log to end just before a sector boundary")
}

// restart simulates a power failure, and checks what Open finds afterwards.
func (m *model) restart() {
	m.disk.Restart(memdisk.Nothing)
	w, found := mustOpen(m.t, m.disk)
	requireContents(m.t, m.want, found)
	m.w = w
}

// install installs a snapshot whose last entry takes the place of the first uncommitted one. sizes gives the
// lengths of the commands in the entries that follow the snapshot.
func (m *model) install(hard *raft.HardState, sizes ...int) error {
	m.want = save(hard).expect(m.want)
	m.committed++
	covered := slices.Concat(m.want.entries[:m.committed-1], entries(m.term(), m.committed, 40))
	rest := entries(m.term(), m.committed+1, sizes...)
	m.want.entries = slices.Concat(covered, rest)
	return m.w.Install(snapshotOf(covered), hard, rest)
}

// compact replaces the committed entries with a snapshot, as the server does. Whenever the node could save something,
// compact passes the name of that moment to the callback.
func (m *model) compact(at func(moment string)) {
	at("before BeginCompaction")
	snapshot := snapshotOf(m.want.entries[:m.committed])
	c := m.w.BeginCompaction(m.want.entries[m.committed:])
	m.write = sync.OnceValue(func() error { return writeSnapshot(c, snapshot) })

	at("before Write")
	operations := 0
	m.disk.Fault = func(_ memdisk.Op, name string) error {
		if name == takenPath {
			operations++
			at(fmt.Sprintf("at disk operation %d of Write", operations))
		}
		return nil
	}
	err := m.write()
	m.disk.Fault = nil

	at("before Switch")
	if m.committed > snapshot.LastIncludedIndex { // a newer snapshot has been installed
		c.Discard()
	} else {
		require.NoError(m.t, err)
		require.NoError(m.t, m.w.Switch(c))
	}
	at("after Switch")
}
