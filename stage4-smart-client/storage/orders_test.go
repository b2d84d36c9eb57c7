package storage

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"raftworkbook/common/check/rule"
	"raftworkbook/common/fake/memdisk"
	"raftworkbook/common/node/files"
	"raftworkbook/stage4-smart-client/raft"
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
	committed raft.Index // no save may replace the entries up to here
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
	require.NoError(m.t, m.run(saveEntries(m.term(), m.next(), target-int(m.w.end)-overhead)))
	require.EqualValues(m.t, target, m.w.end, "this test needs the log to end just before a sector boundary")
}

// restart simulates a power failure, and checks what Open finds afterwards.
func (m *model) restart() {
	m.disk.Restart(memdisk.Nothing)
	w, found := mustOpen(m.t, m.disk)
	requireContents(m.t, m.want, found)
	m.w = w
}
