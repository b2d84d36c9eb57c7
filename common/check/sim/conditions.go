package sim

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"raftworkbook/common/check/core"
)

// tick is how long a tick takes by a correct clock.
const tick = 10 * time.Millisecond

// conditions are what a seed draws: the cluster, its environment and the faults. They're all integers, so that a seed
// gives the same run on every machine.
type conditions struct {
	Options core.Options
	// FaultsEnd is when all faults end.
	FaultsEnd time.Duration
	// FaultyEvents ends the faults of a busy run early, because another seed shows more than a longer run.
	FaultyEvents int

	// The network: the chance that a message is lost, duplicated or late, the usual delay, and the extra delay of late
	// messages. InOrder links don't reorder messages.
	Loss, Duplicate, Late chance
	Delay, LateDelay      span
	InOrder               bool

	// The nodes: how long it takes to persist a Ready or a snapshot, whether clocks run at different speeds, and how
	// many inputs can wait. Batching is the chance that a node's event loop is late, so that it takes several inputs at
	// once.
	Disk, SnapshotDisk span
	UnevenClocks       bool
	Inbox              int
	Batching           chance
	BatchDelay         span

	// A fault starts every FaultEvery on average and lasts Outage at most. Faults lists the kinds, with repetitions for
	// the more frequent ones.
	FaultEvery, Outage time.Duration
	Faults             []string
	// EarlyFaults more start in the first moments, because a cluster is founded within milliseconds.
	EarlyFaults int
	// FatalLosses allows the loss of disks that the cluster can't do without.
	FatalLosses bool
	// UnreachableLeader leaves a one-way partition when the other faults end: the leader can send but not receive,
	// until another leader commits a command.
	UnreachableLeader bool

	// Clients send requests of up to Batch commands every RequestEvery on average.
	RequestEvery time.Duration
	Batch        int

	// The operator looks at the cluster every CheckEvery on average. These are the chances that they replace a leader
	// that works, change the members, and transfer leadership.
	CheckEvery                     time.Duration
	Failover, NewMembers, Transfer chance

	// Snapshots is the chance that a node takes a snapshot after it applied something, SnapshotPadding its extra size.
	Snapshots       chance
	SnapshotPadding int
}

// A chance is a probability in thousandths.
type chance int

func (c chance) happens(r *rand.Rand) bool { return c > 0 && r.IntN(1000) < int(c) }

// A span is a range of durations, both ends included.
type span struct{ min, max time.Duration }

func (s span) String() string { return fmt.Sprintf("%v-%v", s.min, s.max) }

// fast is the delay of a healthy network or disk.
var fast = span{100 * time.Microsecond, 2 * time.Millisecond}

const largeInbox = 1 << 10

// smallBatch draws a MaxBatch, in bytes, with room for a few commands. Sometimes it's ten times that, because a core
// may count the entries' indices and terms too.
func smallBatch(r *rand.Rand) int {
	size := 1 + r.IntN(20)
	if size > 14 {
		return 10 * size
	}
	return size
}

// drawConditions draws the conditions of a run. Most faults are absent from half of the runs, because a fault that's
// always there hides bugs that only show without it.
func drawConditions(r *rand.Rand) conditions {
	heartbeat := 1 + r.IntN(8)
	c := conditions{
		Options: core.Options{
			Nodes:          core.Names(oneOf(r, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 6, 7)),
			HeartbeatTicks: heartbeat,
			ElectionTicks:  5*heartbeat + 5 + r.IntN(25), // more than the heartbeat of the slowest clock
			MaxBatch:       oneOf(r, 1<<20, smallBatch(r)),
			MaxInflight:    oneOf(r, 64, 1+r.IntN(4)),
			KeepBytes:      oneOf(r, 0, r.IntN(20), 1<<20),
		},
		FaultsEnd:    span{time.Second, 4 * time.Second}.draw(r),
		FaultyEvents: 10_000,

		Loss:      oneOf(r, 0, chance(r.IntN(300))),
		Duplicate: oneOf(r, 0, chance(r.IntN(300))),
		Late:      oneOf(r, 0, chance(r.IntN(200))),
		Delay:     span{fast.min, oneOf(r, fast.max, magnitude(r, time.Millisecond, 50*time.Millisecond))},
		LateDelay: span{0, magnitude(r, 10*time.Millisecond, 2*time.Second)},
		InOrder:   oneOf(r, true, false, false),

		Disk:         span{fast.min, oneOf(r, fast.max, magnitude(r, time.Millisecond, 50*time.Millisecond))},
		SnapshotDisk: span{fast.min, magnitude(r, time.Millisecond, 500*time.Millisecond)},
		UnevenClocks: oneOf(r, true, false),
		Inbox:        oneOf(r, largeInbox, largeInbox, largeInbox, 2+r.IntN(16)),
		Batching:     oneOf(r, 0, chance(r.IntN(1000))),
		BatchDelay:   span{0, magnitude(r, 100*time.Microsecond, 20*time.Millisecond)},

		FaultEvery:  magnitude(r, 5*time.Millisecond, 500*time.Millisecond),
		Outage:      magnitude(r, 5*time.Millisecond, 500*time.Millisecond),
		EarlyFaults: oneOf(r, 0, 1+r.IntN(4)),

		RequestEvery: magnitude(r, 2*time.Millisecond, 50*time.Millisecond),
		Batch:        oneOf(r, 1, 1+r.IntN(8)),

		CheckEvery: magnitude(r, 5*time.Millisecond, 500*time.Millisecond),
		Failover:   oneOf(r, 0, chance(r.IntN(500))),
		NewMembers: oneOf(r, 0, 1000, chance(1+r.IntN(300)), chance(1+r.IntN(300))),
		Transfer:   oneOf(r, 0, chance(r.IntN(300))),

		Snapshots:       oneOf(r, 0, 1000, chance(1+r.IntN(300)), chance(1+r.IntN(300))),
		SnapshotPadding: r.IntN(100),
	}

	for _, kind := range faultKinds {
		for range oneOf(r, 0, 1+r.IntN(4)) {
			c.Faults = append(c.Faults, kind)
		}
	}
	return c
}

// endFaults leaves only what a healthy cluster has to cope with.
func (c *conditions) endFaults() {
	c.Faults = nil

	c.Loss = 0
	c.Duplicate = 0
	c.Late = 0
	c.Delay = fast
	c.InOrder = true

	c.Disk = fast
	c.SnapshotDisk = fast
	c.Inbox = largeInbox
	c.Batching = 0

	c.Failover = 0
	c.NewMembers = 0
	c.Transfer = 0
}

// oneOf draws one of the values.
func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (s span) draw(r *rand.Rand) time.Duration {
	return s.min + time.Duration(r.Int64N(int64(s.max-s.min)+1))
}

// magnitude draws a duration so that each order of magnitude is equally likely. Bugs often depend on which of two
// delays is the longer one.
func magnitude(r *rand.Rand, least, most time.Duration) time.Duration {
	doublings := r.IntN(bits.Len64(uint64(most / least)))
	from := least << doublings
	return span{from, min(2*from, most)}.draw(r)
}

// around draws a duration with this mean.
func around(r *rand.Rand, mean time.Duration) time.Duration { return span{1, 2 * mean}.draw(r) }
