package raft

// maxCatchUpPasses is how many passes a learner may take to catch up. Type catchUp explains passes.
const maxCatchUpPasses = 10

// maxStalledTimeouts is how many election timeouts a change may go without any progress.
const maxStalledTimeouts = 10

// catchUp is what a leader knows about a learner that receives the log. In each pass, the learner receives the entries
// that were in the log when the pass started. It has caught up once a pass takes less than an election timeout.
// (D§4.2.1 calls the passes rounds.)
type catchUp struct {
	passes   int
	target   Index // the pass ends when the learner has this entry
	elapsed  int   `modelcheck:"-"` // ticks since the pass started
	caughtUp bool

	match   Index // the learner's matchIndex at the last update
	offset  int   // how many bytes of a snapshot it had then
	stalled int   // ticks since match or offset last changed
}

// promoteLearners starts joint consensus once all learners have caught up. If one can't, it abandons the change.
func (r *Raft) promoteLearners() {
	allCaughtUp := true
	for _, m := range r.config.Next {
		if r.config.isVoter(m.ID) {
			continue
		}

		p := r.progress[m.ID]
		p.catchUp.update(p, r.log.lastIndex(), r.options.ElectionTicks)
		if p.catchUp.caughtUp {
			continue
		}
		if p.catchUp.failed(r.options.ElectionTicks) {
			r.because("D§4.2.1: %s can't catch up", m.ID)
			r.abandonChange()
			return
		}
		allCaughtUp = false
	}

	if !allCaughtUp {
		r.jointWaitElapsed = 0 // the wait in enterJoint hasn't begun
		return
	}
	r.enterJoint()
}

// update records the learner's progress, and starts the next pass if it has all entries of the current one. last is the
// last index of the leader's log.
func (c *catchUp) update(p *progress, last Index, electionTicks int) {
	switch {
	case c.passes == 0:
		c.startPass(last)
	case !c.caughtUp && p.matchIndex >= c.target:
		c.caughtUp = c.elapsed < electionTicks
		c.startPass(last)
	}

	// Both entries and chunks of a snapshot are progress.
	offset := 0
	if p.snapshot != nil {
		offset = p.snapshot.offset
	}
	if p.matchIndex != c.match || offset != c.offset {
		c.match = p.matchIndex
		c.offset = offset
		c.stalled = 0
	}
}

func (c *catchUp) startPass(target Index) {
	c.passes++
	c.target = target
	c.elapsed = 0
}

// failed reports whether the learner has used up its passes, or has received nothing for too long.
func (c *catchUp) failed(electionTicks int) bool {
	tooSlow := c.passes > maxCatchUpPasses
	stuck := c.stalled > maxStalledTimeouts*electionTicks
	return tooSlow || stuck
}

// tickLearners advances the timers of a change whose new members are still learners.
func (r *Raft) tickLearners() {
	for _, p := range r.progress {
		p.catchUp.elapsed++
		p.catchUp.stalled++
	}
	r.jointWaitElapsed++
}

// learnerMustWait reports whether a node is a learner and this leader hasn't committed an entry of its term yet. Until
// it has, the leader sends the learner nothing.
//
// Another node may still have an earlier leader's joint configuration, in which the learner is a voter. To be elected,
// that node needs the learner's vote. Suppose that only the learner gets this leader's entry, and the leader fails. The
// learner would reject that node's log as less up-to-date, and can't be a candidate itself. No node might ever win.
func (r *Raft) learnerMustWait(id string) bool {
	return !r.config.isVoter(id) && !r.committedInTerm()
}
