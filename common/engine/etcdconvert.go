package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"raftworkbook/common/node/files"
)

// firstSegment is the name of the first file of a log in format 1. Without it, no version of the node uses that log.
const firstSegment = "0000000000000000-0000000000000000.wal"

// convertLog converts the log in dir if it's in format 1, or finishes a conversion that a crash interrupted.
//
// At no point do both logs have their proper names. If they did, an older program could write to one and this program
// to the other, and each would miss the other's writes.
func (c config) convertLog(sys files.System, dir string) error {
	oldLog := filepath.Join(dir, firstSegment)
	retired := oldLog + ".imported"
	draft := filepath.Join(dir, "import")
	newLog := files.LogPath(dir)

	switch {
	case !isMissing(newLog) && !isMissing(oldLog):
		return fmt.Errorf("%s contains two logs, %s and %s, and either may be out of date; %s",
			dir, files.StageLog, firstSegment, lostLogAdvice)
	case !isMissing(newLog):
		return nil
	}

	// 1. Write the new log as a draft. If anything fails up to here, the old log is as usable as it was.
	// 2. Retire the old log. From now on, the draft is the only log.
	if !isMissing(oldLog) {
		if err := c.draftFromSegments(sys, dir, draft); err != nil {
			return err
		}
		if err := sys.Rename(oldLog, retired); err != nil {
			return err
		}
	}
	if isMissing(retired) || isMissing(files.LogPath(draft)) {
		return nil // there's no log at all, which the caller reports
	}

	// 3. Once step 2 is durable, put the draft in place. storage.Open syncs this rename.
	if err := sys.SyncDir(dir); err != nil {
		return err
	}
	if err := os.Rename(files.LogPath(draft), newLog); err != nil {
		return err
	}
	c.logf("converted the log to %s; the node no longer needs the other files in that directory", newLog)
	return sys.Remove(draft)
}

// draftFromSegments reads the format 1 log in dir, and writes the same contents to a draft. It writes nothing if that
// log is damaged or isn't this node's.
func (c config) draftFromSegments(sys files.System, dir, draft string) error {
	old, err := readSegments(dir)
	if err != nil {
		return err
	}

	id, list := parseOldOwner(old.owner)
	if id != c.id {
		return files.OwnerError(c.data, id, c.id)
	}
	if list != c.memberList() {
		return c.otherMembersError(list)
	}

	if old.torn != "" {
		c.logf("%s: dropped an incomplete last record; if the node didn't crash, check its disk", old.torn)
	}
	return c.writeDraft(sys, draft, old.hard, old.entries)
}

// parseOldOwner parses format 1's owner, such as "n1 of [{n1 PEER CLIENT} {n2 PEER CLIENT}]". It returns the members in
// the syntax of -cluster.
func parseOldOwner(owner string) (id, list string) {
	id, list, _ = strings.Cut(owner, " of ")
	member := regexp.MustCompile(`\[?{(\S+) (\S+) (\S+)}]?`)
	return id, strings.ReplaceAll(member.ReplaceAllString(list, "$1=$2/$3"), " ", ",")
}
