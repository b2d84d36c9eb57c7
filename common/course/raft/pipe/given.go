//go:build unix

package raft

import given "raftworkbook/common/course/raft"

// These names let the package build here, for its tests. A build of the project has the real given.go instead.

type (
	Term               = given.Term
	Index              = given.Index
	Role               = given.Role
	Entry              = given.Entry
	HardState          = given.HardState
	Options            = given.Options
	Status             = given.Status
	Ready              = given.Ready
	Message            = given.Message
	AppendEntries      = given.AppendEntries
	AppendEntriesReply = given.AppendEntriesReply
	RequestVote        = given.RequestVote
	RequestVoteReply   = given.RequestVoteReply

	Snapshot             = given.Snapshot
	InstallSnapshot      = given.InstallSnapshot
	InstallSnapshotReply = given.InstallSnapshotReply
)

const (
	Follower  = given.Follower
	Candidate = given.Candidate
	Leader    = given.Leader
)

var (
	ErrNotLeader = given.ErrNotLeader
	ErrNotReady  = given.ErrNotReady
)
