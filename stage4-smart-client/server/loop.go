package server

import (
	"fmt"
	"runtime"
	"time"

	jsonv2 "github.com/go-json-experiment/json" // several times as fast as encoding/json with entries
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/stage4-smart-client/api"
	"raftworkbook/stage4-smart-client/raft"
)

// protocol is the version of the messages between nodes.
const protocol = 1

// tick is how often the event loop looks at the time.
const tick = 10 * time.Millisecond

// run is the event loop. Each turn takes in what has arrived, does what the core then wants, and answers clients.
func (n *Node) run() {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()

	for {
		select {
		case <-n.requests.ready: // drain takes them
		case m := <-n.inbox:
			n.step(m)
		case f := <-n.calls:
			f()
		case now := <-ticker.C:
			n.core.Tick()
			n.expireRequests(now)
		case <-n.ctx.Done():
			return
		}
		n.drain()

		n.err = n.handleReady()
		if n.err != nil {
			return
		}
		n.afterReady()
	}
}

// call makes the event loop run f. It returns when f has returned or the node has stopped.
func (n *Node) call(f func()) {
	done := make(chan struct{})
	run := func() {
		f()
		close(done)
	}

	select {
	case n.calls <- run:
		<-done
	case <-n.ctx.Done():
	}
}

// deliver passes a message from another node to the event loop.
func (n *Node) deliver(from string, line []byte) error {
	var m envelope
	err := jsonv2.Unmarshal(line, &m)
	misdirected := m.From != from || m.To != n.ID
	if err != nil || misdirected {
		return fmt.Errorf("not a message from %s to %s: %.100q", from, n.ID, line)
	}

	select {
	case n.inbox <- m:
	case <-n.ctx.Done():
	}
	return nil
}

// drain takes in everything that has arrived before the core is asked what to do, so that many clients share one fsync.
func (n *Node) drain() {
	runtime.Gosched() // lets connections queue more requests

	for range len(n.inbox) {
		n.step(<-n.inbox)
	}
	for _, p := range n.requests.take() {
		n.tracer.request(p.request)
		n.startRequest(p)
	}
}

// step passes a message to the core.
func (n *Node) step(m envelope) {
	n.tracer.receive(m.Message)
	n.core.Step(m.Message)

	n.staleness.unwrap(m, time.Now())
}

// startRequest passes a request to the place where it waits.
func (n *Node) startRequest(p *pendingRequest) {
	waiting := n.writes.count()

	switch {
	case waiting >= maxWaiting:
		p.fail(errBusy)
	case p.request.Kind() == api.Read:
		n.staleReads.add(p)
	default:
		n.writes.start(n.core, p)
	}
}

// handleReady saves, sends and applies each Ready, until ok is false. After an error, which is the disk's,
// nothing that depends on the write has been sent or applied.
//
// Each [raft.Ready] comes from n.core.Ready, and its fields go to n.send, n.persist and n.writes.apply.
// n.tracer.ready gets each one first, even if it's empty, so that traces and the page can show it.
func (n *Node) handleReady() error {
	for {
		rd, ok := n.core.Ready()
		n.tracer.ready(rd)
		if !ok {
			return nil
		}

		n.logDamaged(rd.DamagedFollowers)

		n.send(rd.Appends) // they promise nothing, so they needn't wait for the disk
		if err := n.persist(rd); err != nil {
			return err
		}
		n.send(rd.Messages)
		for _, e := range rd.Committed {
			n.traceRetry(e)
			n.writes.apply(e)
		}
	}
}

// persist makes durable what the core wants.
func (n *Node) persist(rd raft.Ready) error {
	return n.wal.Save(rd.HardState, rd.Entries)
}

// sameBytes passes commands on as they are, so that all logs are equal byte for byte.
var sameBytes = jsonv2.JoinOptions(
	jsontext.PreserveRawStrings(true),
	jsontext.AllowInvalidUTF8(true),
	jsontext.AllowDuplicateNames(true),
)

// send passes messages to the transport, which never blocks.
func (n *Node) send(messages []raft.Message) {
	for _, m := range messages {
		line, err := jsonv2.Marshal(n.staleness.wrap(m, time.Now()), sameBytes)
		if err != nil {
			panic(err) // its commands are JSON already
		}
		n.transport.Send(m.To, append(line, '\n'))
	}
}

// logDamaged tells the operator about followers that have lost entries.
func (n *Node) logDamaged(followers []string) {
	for _, id := range followers {
		n.Logf("%s has lost log entries that it had acknowledged, and gets them again; "+
			"check its disk, and don't restore old copies of its data", id)
	}
}

// afterReady ends a turn: it acts on how the core's status has changed.
func (n *Node) afterReady() {
	before := n.lastStatus
	after := n.core.Status()
	n.lastStatus = after

	stillLeader := after.Role == raft.Leader && after.Term == before.Term
	if before.Role == raft.Leader && !stillLeader {
		n.writes.abandonAll("leadership was lost")
	}

	n.traceTurn(before, after)
	if after.Role != before.Role || after.Leader != before.Leader {
		n.Logf("now %s", traceState(after).Summary())
	}

	n.staleness.update(after, n.core.AckedRound(), time.Now())
	n.staleReads.publish(after, n.staleness.freshAt)
	n.staleReads.finish()
}

// expireRequests answers the requests whose deadline has passed.
func (n *Node) expireRequests(now time.Time) {
	n.writes.expire(now)
	n.staleReads.expire(now)
}

// cleanUp runs when the event loop has ended. It answers every request that still waits.
func (n *Node) cleanUp() {
	n.cancel() // in case the event loop has ended by itself

	reason := shuttingDown(n.ID)
	n.requests.close(reason)
	n.writes.abandonAll(reason.Message)
	n.staleReads.failAll(reason)

	n.wal.Close()
}
