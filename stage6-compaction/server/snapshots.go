package server

import (
	"time"

	"raftworkbook/stage6-compaction/api"
	"raftworkbook/stage6-compaction/raft"
	"raftworkbook/stage6-compaction/storage"
)

const (
	// keepDivisor divides SnapshotBytes to give how much of the log stays in memory, for followers that are only slow.
	keepDivisor = 4
	// snapshotRetry is the pause after a snapshot that couldn't be written.
	snapshotRetry = 10 * time.Second
)

// never is a deadline that doesn't pass.
var never = time.Unix(1<<40, 0)

// snapshots are written by a goroutine of their own while the node goes on, one at a time (D§5.1.1).
type snapshots struct {
	writing bool                 // set from a snapshot's start until the event loop receives it from written
	written chan writtenSnapshot // buffered, so that the writing goroutine never blocks on it

	wanted  raft.Index // a client waits for a snapshot up to this entry
	failure error      // why the last snapshot failed; nil again once a client asks for another
	retryAt time.Time
}

// A writtenSnapshot is on disk, at the start of the next log file, unless it has an error.
type writtenSnapshot struct {
	snapshot   raft.Snapshot
	keep       int // how many bytes of the log before the snapshot's end stay in memory
	compaction *storage.Compaction
	err        error
}

// Snapshot takes a snapshot of everything applied so far, and returns when it's on disk.
func (n *Node) Snapshot() *api.Error {
	n.mu.Lock()
	defer n.mu.Unlock()

	index := n.state().AppliedIndex
	n.snapshots.wanted = index
	n.snapshots.failure = nil

	var failure error
	s := n.await(never, func(s *state) bool {
		failure = n.snapshots.failure
		return s.SnapshotIndex >= index || failure != nil
	})

	switch {
	case s.SnapshotIndex >= index:
		return nil
	case failure != nil:
		return api.Errorf(api.Unavailable, "%s can't write a snapshot: %v", n.ID, failure)
	default:
		return api.Errorf(api.Unavailable, "%s has stopped", n.ID)
	}
}

// startSnapshotIfDue starts to write a snapshot if a client waits for one, or the log has grown enough. The core's log
// must be saved, because the next file gets a copy of its end.
func (n *Node) startSnapshotIfDue() {
	status := n.core.Status()
	if n.snapshots.writing || status.AppliedIndex == status.SnapshotIndex {
		return
	}

	wanted := n.snapshots.wanted > status.SnapshotIndex
	halfApplied := status.AppliedIndex >= (status.SnapshotIndex+status.CommitIndex)/2 // or most of the log would remain
	needed := n.wal.NeedsSnapshot(n.SnapshotBytes) && halfApplied && !time.Now().Before(n.snapshots.retryAt)
	if !wanted && !needed {
		return
	}

	next := writtenSnapshot{snapshot: n.core.SnapshotMetadata()}
	next.compaction = n.wal.BeginCompaction(n.core.Entries(next.snapshot.LastIncludedIndex))
	if !wanted {
		next.keep = int(n.SnapshotBytes / keepDivisor)
	}

	n.snapshots.writing = true
	frozen := n.store.Freeze()
	go func() {
		next.snapshot.Data = frozen.Encode()
		next.err = next.compaction.Write(next.snapshot)
		n.snapshots.written <- next
		n.askForTurn()
	}()
}

// compactIfWritten replaces entries by a snapshot that has been written. An error means that the log file is unusable.
func (n *Node) compactIfWritten() error {
	if len(n.snapshots.written) == 0 {
		return nil
	}
	written := <-n.snapshots.written
	n.snapshots.writing = false

	if written.snapshot.LastIncludedIndex <= n.core.Status().SnapshotIndex {
		written.compaction.Discard() // the leader has sent a newer one meanwhile
		return nil
	}
	if written.err != nil {
		return n.retrySnapshotLater(written.err)
	}

	if err := n.wal.Switch(written.compaction); err != nil {
		return n.retrySnapshotLater(err)
	}

	for _, id := range n.core.Compact(written.snapshot, written.keep) {
		if !n.transport.Disconnected(id) { // for a follower that's down, it's no surprise
			n.Logf("%s is too far behind, and needs a new snapshot; "+
				"if this repeats, its link or its disk is too slow for the writes", id)
		}
	}
	return nil
}

// retrySnapshotLater lets the node go on with its long log after a snapshot has failed, unless the log is broken too.
func (n *Node) retrySnapshotLater(cause error) error {
	if err := n.wal.Err(); err != nil {
		return err
	}

	n.Logf("%s can't write a snapshot, so its log keeps growing; next attempt in %v: %v", n.ID, snapshotRetry, cause)
	n.snapshots.wanted = 0
	n.snapshots.failure = cause
	n.snapshots.retryAt = time.Now().Add(snapshotRetry)
	return nil
}

// installSnapshot persists a Ready that has a snapshot from the leader, and replaces the store by that.
func (n *Node) installSnapshot(rd raft.Ready) error {
	// The store comes first, so that a snapshot which can't be decoded never reaches the disk.
	if err := n.store.Restore(uint64(rd.Snapshot.LastIncludedIndex), rd.Snapshot.Data); err != nil {
		return err
	}
	return n.wal.Install(*rd.Snapshot, rd.HardState, rd.Entries)
}
