package server

import (
	"time"
)

// A waiter is a call of await.
type waiter struct {
	deadline time.Time
	done     func() bool
	woken    chan struct{}
}

// await asks the event loop for a turn. It waits for the end of the first turn at which done is true, the deadline has
// passed, or the node has stopped.
//
// The caller holds n.mu. Like sync.Cond.Wait, await releases it while it waits. The event loop calls done, with n.mu.
func (n *Node) await(deadline time.Time, done func() bool) {
	if n.stopped() {
		return
	}

	w := waiter{deadline: deadline, done: done, woken: make(chan struct{})}
	n.waiters = append(n.waiters, w)
	n.askForTurn()

	n.mu.Unlock()
	<-w.woken
	n.mu.Lock()
}

// wake ends the waits that are over.
func (n *Node) wake() {
	now := time.Now()

	waiting := n.waiters[:0]
	for _, w := range n.waiters {
		if n.stopped() || w.done() || now.After(w.deadline) {
			close(w.woken)
		} else {
			waiting = append(waiting, w)
		}
	}

	clear(n.waiters[len(waiting):]) // so that the finished requests can be garbage collected
	n.waiters = waiting
}
