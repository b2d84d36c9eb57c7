package server

import (
	"cmp"
	"fmt"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/raft"
)

// A loader is a goroutine that fills in the chunks for one follower and sends them, so that the event loop doesn't wait
// for the disk. It keeps its snapshot's file open, so the transfer can continue after a compaction has replaced it.
type loader struct {
	index  raft.Index // the snapshot's last index
	chunks chan envelope
}

// maxQueuedChunks limits the messages that wait for a loader. The heartbeats of a transfer wait there too, because if
// one overtook a chunk, the core would take that chunk for lost.
const maxQueuedChunks = 16

// loadAndSend passes a chunk to the follower's loader, after starting one if the transfer is new.
func (n *Node) loadAndSend(e envelope) {
	index := e.InstallSnapshot.LastIncludedIndex
	l := n.loaders[e.To]
	if l == nil || l.index != index {
		n.stopLoader(e.To)
		if index != n.core.Status().SnapshotIndex {
			return // the file holds the latest snapshot, and a correct core never begins a transfer with another
		}

		snapshot, err := n.wal.OpenSnapshot()
		if err != nil {
			n.stop(fmt.Errorf("can't open the snapshot for a follower: %w", err))
			return
		}
		l = &loader{index: index, chunks: make(chan envelope, maxQueuedChunks)}
		n.loaders[e.To] = l
		n.running.Go(func() { n.runLoader(snapshot, l.chunks) })
	}

	select {
	case l.chunks <- e:
	default: // the disk is slow; the core will ask again, as it does for a chunk that the network has lost
	}
}

// runLoader loads and sends chunks until there are no more. If the snapshot turns out to be damaged, the node stops
// without sending the last chunk, so the follower never installs it.
func (n *Node) runLoader(snapshot *files.SnapshotReader, chunks <-chan envelope) {
	defer snapshot.Close()

	for e := range chunks {
		if err := loadChunk(snapshot, e.InstallSnapshot); err != nil {
			n.mu.Lock()
			n.stop(cmp.Or(n.err, err))
			n.mu.Unlock()
			return
		}
		n.sendLine(e)
	}
}

// loadChunk fills in the bytes that the core has chosen.
func loadChunk(snapshot *files.SnapshotReader, s *raft.InstallSnapshot) (err error) {
	if s.Length == 0 {
		return nil // a heartbeat
	}

	s.Data, err = snapshot.Chunk(s.Offset, s.Offset+s.Length)
	return err
}

// stopIdleLoaders stops the loaders whose transfers have ended, or all of them if the node has stopped. That closes
// their files, whose disk space isn't freed until then.
func (n *Node) stopIdleLoaders() {
	for id := range n.loaders {
		if n.stopped() || !n.core.SendsSnapshotTo(id) {
			n.stopLoader(id)
		}
	}
}

func (n *Node) stopLoader(id string) {
	if l := n.loaders[id]; l != nil {
		close(l.chunks)
		delete(n.loaders, id)
	}
}
