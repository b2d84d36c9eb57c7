package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	jsonv2 "github.com/go-json-experiment/json"
	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"raftworkbook/common/node/files"
	stage5 "raftworkbook/stage5-election/raft"
	"raftworkbook/stage5-election/storage"
)

// etcd's raft leaves storage to its caller, and this node uses stage 5's storage package. Its log is DATA/wal/raft.log,
// one level below a stage's, so that neither program takes the other's log for its own.

// lostLogAdvice tells the operator what to do with a node that has lost data.
const lostLogAdvice = "run the cluster without this node, because an empty or old log isn't safe; " + files.StartOver

// A savedEntry is what the log holds as an entry's command.
type savedEntry struct {
	// Commit is a lower bound on the commit index, and never exceeds the entry's own index. It lets a restarted node
	// apply most of its log before an election, instead of stalling its first heartbeats as the leader.
	Commit uint64 `json:"commit"`
	Data   []byte `json:"data"` // see encodeCommand
}

// save makes rd's term, vote and entries durable, and then adds the entries to the log that the core reads.
func (n *etcdRaft) save(rd raft.Ready) error {
	if !rd.MustSync { // at most the commit index has changed
		return nil
	}

	commit := n.core.BasicStatus().GetCommit()
	if err := n.disk.Save(n.encodeState(rd.HardState), encodeEntries(rd.Entries, commit)); err != nil {
		return err
	}
	return n.log.Append(rd.Entries)
}

// encodeState converts a term and vote to stage 5's type. It returns nil if hard is nil.
func (c config) encodeState(hard *raftpb.HardState) *stage5.HardState {
	if hard == nil {
		return nil
	}
	return &stage5.HardState{Term: stage5.Term(hard.GetTerm()), VotedFor: c.name(hard.GetVote())}
}

// encodeEntries converts entries to stage 5's type. Like the storage package, it writes the JSON by hand, for speed.
func encodeEntries(entries []*raftpb.Entry, commit uint64) []stage5.Entry {
	encoded := make([]stage5.Entry, len(entries))
	for i, e := range entries {
		command := fmt.Appendf(nil, `{"commit":%d,"data":"`, min(commit, e.GetIndex()))
		command = base64.StdEncoding.AppendEncode(command, e.Data)
		command = append(command, `"}`...)
		encoded[i] = stage5.Entry{Index: stage5.Index(e.GetIndex()), Term: stage5.Term(e.GetTerm()), Command: command}
	}
	return encoded
}

// openLog opens the log as n.disk, and loads it into n.log.
func (n *etcdRaft) openLog(sys files.System) error {
	dir := filepath.Join(n.data, string(files.EtcdRaftLog))
	if err := n.prepareLog(sys, dir); err != nil {
		return err
	}

	disk, saved, err := storage.Open(sys, dir, n.mark(), n.id)
	if errors.Is(err, files.ErrOtherMembers) {
		return n.explainMark(dir)
	}
	if err != nil {
		return err
	}
	for _, repair := range disk.Repairs() {
		n.logf("%s", repair)
	}

	if err := n.load(saved); err != nil {
		disk.Close()
		return fmt.Errorf("%s: %w", files.LogPath(dir), err)
	}
	n.disk = disk
	return nil
}

// load fills n.log with what was saved.
func (n *etcdRaft) load(saved storage.State) error {
	var commit uint64
	entries := make([]*raftpb.Entry, len(saved.Entries))
	for i, e := range saved.Entries {
		var command savedEntry
		if jsonv2.Unmarshal(e.Command, &command, jsonv2.RejectUnknownMembers(true)) != nil {
			return fmt.Errorf("can't read entry %d@%d, which a newer version may have written; "+
				"upgrade this node, and start it with the same data", e.Index, e.Term)
		}
		commit = max(commit, command.Commit)
		entries[i] = &raftpb.Entry{Index: new(uint64(e.Index)), Term: new(uint64(e.Term)), Data: command.Data}
	}

	hard := &raftpb.HardState{
		Term:   new(uint64(saved.HardState.Term)),
		Vote:   new(n.number(saved.HardState.VotedFor)),
		Commit: &commit,
	}
	return errors.Join(n.log.SetHardState(hard), n.log.Append(entries))
}

// prepareLog makes sure that dir holds a log in the current format. It creates one only if nothing has dir's name yet,
// because a dangling link or a directory without a log means that a log has gone missing.
func (c config) prepareLog(sys files.System, dir string) error {
	if isMissing(dir) {
		if err := c.writeDraft(sys, dir+".tmp", nil, nil); err != nil {
			return err
		}
		return sys.Rename(dir+".tmp", dir) // storage.Open syncs the parent
	}

	if err := c.convertLog(sys, dir); err != nil {
		return err
	}
	if isMissing(files.LogPath(dir)) {
		return fmt.Errorf("%s contains no log; if it's a link to a disk that isn't mounted, mount that disk; "+
			"otherwise %s", dir, lostLogAdvice)
	}
	return nil
}

// writeDraft writes a complete, durable log to a temporary directory, in place of any draft that a crash left there.
func (c config) writeDraft(sys files.System, dir string, hard *raftpb.HardState, entries []*raftpb.Entry) error {
	if err := os.RemoveAll(dir); err != nil {
		return err
	}
	disk, _, err := storage.Open(sys, dir, c.mark(), c.id)
	if err != nil {
		return err
	}

	const perRecord = 1024 // limits the memory that a record takes
	err = disk.Save(c.encodeState(hard), nil)
	for batch := range slices.Chunk(entries, perRecord) {
		err = disk.Save(nil, encodeEntries(batch, hard.GetCommit())) // Save keeps returning its first error
	}
	return errors.Join(err, disk.Close())
}

// isMissing reports whether it's certain that nothing, not even a dangling link, has the given name.
func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
