package sim

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"raftworkbook/common/check/core"
)

// tick is the length of a tick on an accurate clock.
const tick = 10 * time.Millisecond

// conditions holds the randomly chosen parameters of a run: the cluster, its environment and the faults. None of them
// uses floating point, so that a seed produces the same run on every machine.
type conditions struct {
	Options core.Options
	// FaultsEnd is the time at which the cluster is healed.
	FaultsEnd time.Duration
	// FaultyEvents is the number of events after which a busy run is healed early. Trying another seed is more likely
	// to find a bug than prolonging the run.
	FaultyEvents int

	// The network: the chance that a message is lost, duplicated or late, the usual delay, and the extra delay of late
	// messages. InOrder links don't reorder messages.
	Loss, Duplicate, Late chance
	Delay, LateDelay      span
	InOrder               bool

	// The nodes: how long it takes to persist a Ready or a snapshot, whether clocks run at different speeds, and how
	// many inputs can queue up. Batching is the chance that a node's event loop is delayed and then handles several
	// inputs in one batch.
	Disk, SnapshotDisk span
	UnevenClocks       bool
	Inbox              int
	Batching           chance
	BatchDelay         span

	// FaultEvery is the mean time between faults, and Outage is the longest that a fault lasts. Faults lists the kinds
	// to choose from; repeating a kind makes it more likely.
	FaultEvery, Outage time.Duration
	Faults             []string
	// EarlyFaults is the number of extra faults at the very start of a run. Bootstrapping takes only milliseconds, so
	// the regular faults would rarely hit it.
	EarlyFaults int
	// FatalLosses allows the loss of disks that the cluster can't do without.
	FatalLosses bool
	// UnreachableLeader leaves a one-way partition when the other faults end: the leader can send but not receive,
	// until another leader commits a command.
	UnreachableLeader bool

	// RequestEvery is the mean time between client requests, and Batch is the maximum number of commands in a request.
	RequestEvery time.Duration
	Batch        int

	// CheckEvery is the mean time between the operator's checks of the cluster. The other fields are the chances that,
	// at each check, the operator replaces a healthy leader, changes the membership or transfers leadership.
	CheckEvery                     time.Duration
	Failover, NewMembers, Transfer chance

	// Snapshots is the chance that a node takes a snapshot after applying entries. SnapshotPadding is the maximum
	// number of bytes added to a snapshot to make it larger.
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

// smallBatch picks a random MaxBatch, in bytes, that fits only a few commands. It sometimes multiplies the size by ten,
// because a core may also count each entry's index and term.
func smallBatch(r *rand.Rand) int {
	size := 1 + r.IntN(20)
	if size > 14 {
		return 10 * size
	}
	return size
}

// drawConditions picks random conditions for a run. Most kinds of fault are disabled in half of the runs, because some
// bugs appear only when a particular fault is absent.
func drawConditions(r *rand.Rand) conditions {
	heartbeat := 1 + r.IntN(8)
	c := conditions{
		Options: core.Options{
			Nodes:          core.Names(oneOf(r, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5, 5, 5, 5, 6, 7)),
			HeartbeatTicks: heartbeat,
			ElectionTicks:  5*heartbeat + 5 + r.IntN(25), // exceeds the slowest node's heartbeat interval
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

// endFaults resets the conditions to describe a healthy cluster.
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

// oneOf picks one of the values at random.
func oneOf[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func (s span) draw(r *rand.Rand) time.Duration {
	return s.min + time.Duration(r.Int64N(int64(s.max-s.min)+1))
}

// magnitude picks a random duration such that each order of magnitude is equally likely. Bugs often depend on which of
// two delays is longer.
func magnitude(r *rand.Rand, least, most time.Duration) time.Duration {
	doublings := r.IntN(bits.Len64(uint64(most / least)))
	from := least << doublings
	return span{from, min(2*from, most)}.draw(r)
}

// around picks a random duration with the given mean.
func around(r *rand.Rand, mean time.Duration) time.Duration { return span{1, 2 * mean}.draw(r) }
