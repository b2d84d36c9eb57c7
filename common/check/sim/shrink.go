package sim

import (
	"slices"
	"strings"

	"raftworkbook/common/check/core"
)

// Shrinking ends when its replays have given the cores this many inputs. That isn't a time, so that a seed always
// shrinks to the same schedule. A core that's being written gets less, because a reader waits, and the core may be a
// slow program.
const (
	maxEffort      = 2_000_000
	maxLevelEffort = 200_000
)

// A shrinker leaves out parts of a schedule, as long as it still fails. Any failure counts, because each is a mistake
// of the core.
type shrinker struct {
	setup
	best   schedule
	effort int // how many more inputs the replays may use
}

// shrink returns a schedule that fails, and from which no step and no node can be left out. It's longer if the effort
// is used up. The result is false if the schedule doesn't fail, as when only the clients could see the mistake.
func (u setup) shrink(t schedule) (schedule, bool) {
	k := &shrinker{setup: u, effort: maxEffort}
	if u.level != 0 {
		k.effort = maxLevelEffort
	}
	if !k.try(t) {
		return t, false
	}

	k.takeShortcuts()
	for k.dropSteps() || k.dropNodes() || k.simplify() || k.dropTerms() || k.dropPairs() {
	}
	return k.best, true
}

// try replays a schedule, and reports whether it fails. If so, its steps up to the failure become the best schedule.
func (k *shrinker) try(t schedule) bool {
	if k.effort < 0 || len(t.options.Nodes) == 0 {
		return false
	}

	r := k.play(t, false)
	k.effort -= r.events + len(t.steps)
	failsAfterSteps := r.healed && !r.checker.failure.isLiveness() // so the report's steps wouldn't show why
	if !r.checker.failed || failsAfterSteps {
		return false
	}

	t.steps = joinWaits(r.played)
	t.heals = r.healed
	t.isAboutRounds = r.failsOnRounds()
	k.best = t
	return true
}

// trySteps tries the best schedule with other steps.
func (k *shrinker) trySteps(steps []step) bool {
	t := k.best
	t.steps = steps
	return k.try(t)
}

// joinWaits merges a node's waits into one step, unless the node does something else between them.
func joinWaits(steps []step) (joined []step) {
	latest := map[string]int{}
	for _, s := range steps {
		if i, ok := latest[s.node]; ok && s.action == wait && !s.losesSave {
			if before := &joined[i]; before.action == wait && before.batched == s.batched && !before.losesSave {
				before.count += s.count
				before.draws = slices.Concat(before.draws, s.draws)
				continue
			}
		}
		latest[s.node] = len(joined)
		joined = append(joined, s)
	}
	return joined
}

// takeShortcuts tries what usually removes most of a schedule at once.
func (k *shrinker) takeShortcuts() {
	k.trySteps(nil)
	k.simplifySchedule()
	k.trySteps(edited(k.best.steps, func(s *step) { s.batched = false }))
	for _, a := range []action{wait, read, propose, timer, crash} {
		k.trySteps(slices.DeleteFunc(slices.Clone(k.best.steps), func(s step) bool { return s.action == a }))
	}

	k.trySteps(edited(k.best.steps, func(s *step) { skipTimeout(s) }))

	for n := 8; n < len(k.best.steps); n += n / 2 {
		k.trySteps(k.best.steps[len(k.best.steps)-n:])
	}
}

func edited(steps []step, edit func(*step)) []step {
	steps = slices.Clone(steps)
	for i := range steps {
		edit(&steps[i])
	}
	return steps
}

// dropSteps tries to leave out halves of the schedule, then quarters, and so on down to single steps. It reports
// whether any could go, as the following functions do.
func (k *shrinker) dropSteps() (dropped bool) {
	for size := (len(k.best.steps) + 1) / 2; size > 0; size /= 2 {
		for start := 0; start < len(k.best.steps); {
			steps := k.best.steps
			if k.trySteps(slices.Concat(steps[:start], steps[min(start+size, len(steps)):])) {
				dropped = true
			} else {
				start += size
			}
		}
	}
	return dropped
}

// dropTerms tries to leave out all steps from one election to a later one. Another node may be the leader then, so it
// also tries with two nodes swapped in the rest.
func (k *shrinker) dropTerms() bool {
	steps := k.best.steps
	var elections []int
	for i, s := range steps {
		if s.action == lead || s.action == timeout {
			elections = append(elections, i)
		}
	}

	swaps := []*strings.Replacer{strings.NewReplacer()}
	for j, b := range k.best.initial {
		for _, a := range k.best.initial[:j] {
			swaps = append(swaps, strings.NewReplacer(a.id, b.id, b.id, a.id))
		}
	}

	for n, j := range slices.Backward(elections) {
		for _, i := range elections[:n] {
			for _, swap := range swaps {
				if k.trySteps(slices.Concat(steps[:i], renamed(steps[j:], swap.Replace))) {
					return true
				}
			}
		}
	}
	return false
}

// dropPairs tries to leave out two steps that only make sense together, or the steps from one to the other.
func (k *shrinker) dropPairs() bool {
	steps := k.best.steps
	for j := range steps {
		for i := range j {
			if k.effort < 0 {
				return false
			}
			if k.trySteps(slices.Concat(steps[:i], steps[j+1:])) ||
				k.trySteps(slices.Concat(steps[:i], steps[i+1:j], steps[j+1:])) {
				return true
			}
		}
	}
	return false
}

// dropNodes tries to leave out one node, or two, because four nodes need the same majority as five. Then it tries to
// give one node's steps to another.
func (k *shrinker) dropNodes() bool {
	best := k.best
	for j := range slices.Backward(best.initial) {
		fewer := best.without(j)
		if k.try(fewer) {
			return true
		}

		for i := range j {
			merged := best
			merged.steps = renamed(best.steps, strings.NewReplacer(best.initial[j].id, best.initial[i].id).Replace)
			if k.try(fewer.without(i)) || k.try(merged.without(j)) {
				return true
			}
		}
	}
	return false
}

// without returns the schedule without the node of this number and its successors. Later nodes are renamed to close the
// gap.
func (t schedule) without(number int) schedule {
	names := core.Names(maxNodes)
	rename := func(id string) string {
		switch place := slices.Index(names, nameOf(id)); {
		case place == number:
			return ""
		case place > number:
			return strings.Replace(id, names[place], names[place-1], 1)
		}
		return id
	}

	less := t
	less.initial = nil
	less.unreachable = rename(t.unreachable)
	less.options.Nodes = renameAll(t.options.Nodes, rename)
	for _, a := range t.initial {
		if a.id = rename(a.id); a.id != "" {
			less.initial = append(less.initial, a)
		}
	}

	less.steps = renamed(t.steps, rename)
	return less
}

// renamed returns the steps with other IDs. A node that's renamed to "" is left out.
func renamed(steps []step, rename func(id string) string) (left []step) {
	for _, s := range steps {
		s.node = rename(s.node)
		s.message.from = rename(s.message.from)
		s.message.to = rename(s.message.to)
		s.nodes = renameAll(s.nodes, rename)

		needsNodes := s.action == change || s.action == transfer || s.action == loseDisk
		if s.node != "" && (!needsNodes || len(s.nodes) > 0) {
			left = append(left, s)
		}
	}
	return left
}

func renameAll(ids []string, rename func(id string) string) (left []string) {
	for _, id := range ids {
		if id = rename(id); id != "" && !slices.Contains(left, id) {
			left = append(left, id)
		}
	}
	return left
}

// simplify tries to make the options and each step more ordinary.
func (k *shrinker) simplify() bool {
	changed := k.simplifySchedule()
	for _, edit := range plainerSteps {
		for i := 0; i < len(k.best.steps); i++ {
			steps := slices.Clone(k.best.steps)
			if edit(&steps[i]) && k.trySteps(steps) {
				changed = true
			}
		}
	}
	return changed
}

func (k *shrinker) simplifySchedule() (changed bool) {
	for _, edit := range plainerSchedules {
		t := k.best
		if edit(&t) && k.try(t) {
			changed = true
		}
	}
	return changed
}

// largeBatch is a MaxBatch that no schedule reaches.
const largeBatch = 1 << 20

// plainerSchedules and plainerSteps make one simplification each, and report whether that changed anything. None undoes
// another's, so shrinking ends.
var plainerSchedules = []func(*schedule) bool{
	func(t *schedule) bool { return set(&t.options.MaxBatch, largeBatch) },
	func(t *schedule) bool { return t.options.MaxBatch != largeBatch && set(&t.options.MaxBatch, 1) },
	func(t *schedule) bool { return set(&t.unreachable, "") },
	func(t *schedule) bool { return set(&t.unevenClocks, false) },
}

var plainerSteps = []func(*step) bool{
	func(s *step) bool { return set(&s.batched, false) },
	func(s *step) bool { return set(&s.losesSave, false) },
	func(s *step) bool { return set(&s.after, 0) },
	func(s *step) bool { return s.action == wait && set(&s.action, timer) },
	func(s *step) bool { return s.action == timer && set(&s.action, timeout) },
	skipTimeout,
}

// skipTimeout starts an election without the ticks before it.
func skipTimeout(s *step) bool { return s.action == timeout && set(&s.action, lead) }

// set sets a variable, and reports whether that has changed it.
func set[T comparable](variable *T, value T) bool {
	changed := *variable != value
	*variable = value
	return changed
}
