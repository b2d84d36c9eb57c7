package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"raftworkbook/common/node/files"
)

// dataFormat is the version of an etcd-raft node's data directory. Format 1 used etcd's write-ahead log. If you change
// what the node stores, raise this number, convert the older directories, and add one to testdata.
const dataFormat = 2

// markFormat defines the mark that ties a log to its format and its cluster. The log's header holds it next to the
// node's name, in the place where a stage has its cluster's fingerprint:
//
//	{"version":5,"cluster":"etcd-raft 2 n1=PEER/CLIENT,n2=PEER/CLIENT","node":"n1"}
const markFormat = "etcd-raft %d %s"

// mark returns the mark that this node's log must have.
func (c config) mark() string { return fmt.Sprintf(markFormat, dataFormat, c.memberList()) }

// memberList returns the members in the syntax of -cluster, sorted by name and with both addresses.
func (c config) memberList() string {
	var list []string
	for _, m := range c.members {
		list = append(list, m.ID+"="+m.Peer+"/"+m.Client)
	}
	return strings.Join(list, ",")
}

// explainMark returns the error for the log in dir, whose mark isn't this node's.
func (c config) explainMark(dir string) error {
	mark, err := readMark(files.LogPath(dir))
	if err != nil {
		return err
	}

	var format int
	var list string
	fmt.Sscanf(mark, markFormat, &format, &list) // another format may have something else after its number
	switch format {
	case 0:
		return fmt.Errorf("%s contains a log written by a stage; %s", dir, files.UseOtherProgram)
	case dataFormat:
		return c.otherMembersError(list)
	}
	return fmt.Errorf("%s: the directory uses format %d, but this program reads format %d; %s",
		c.data, format, dataFormat, files.UseOtherProgram)
}

// otherMembersError returns the error for a log that was created with another list of members.
func (c config) otherMembersError(list string) error {
	return fmt.Errorf("%s: %w; the log was created with -cluster %s", c.data, files.ErrOtherMembers, list)
}

// readMark returns the mark in a log's header, which storage.Open has found to be intact.
func readMark(path string) (string, error) {
	log, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer log.Close()

	line, err := bufio.NewReader(io.NewSectionReader(log, files.FirstLineSize, math.MaxInt64)).ReadBytes('\n')
	if err != nil {
		return "", err
	}
	text, _ := files.DecodeLine(line)

	var header struct {
		Mark string `json:"cluster"`
	}
	err = json.Unmarshal(text, &header)
	return header.Mark, err
}
