package main

import (
	"flag"
	"fmt"
	"os"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/raft"
	"raftworkbook/stage7-membership/server"
	"raftworkbook/stage7-membership/storage"
)

// recoverCluster runs the command recover.
func recoverCluster(args []string) int {
	const usage = "usage: recover -data DIRECTORY [n1=PEER/CLIENT]"
	flags := flag.NewFlagSet("recover", flag.ContinueOnError)
	dir := flags.String("data", "", "data `directory` of a stopped node, or a copy of it")
	flags.Usage = func() {
		fmt.Fprintln(flags.Output(), usage)
		flags.PrintDefaults()
	}

	args, err := parse(flags, args)
	if err != nil {
		return exitCode(err)
	}
	if *dir == "" || len(args) > 1 {
		return usageError(usage)
	}

	var moved *raft.Member
	if len(args) == 1 {
		members, err := server.ParseCluster(args[0])
		if err != nil {
			return usageError("%v", err)
		}
		if len(members) > 1 {
			return usageError(usage)
		}
		moved = &members[0]
	}

	return recoverDirectory(*dir, moved)
}

// recoverDirectory makes a new cluster of the node in dir. moved has the node's new addresses, or is nil.
func recoverDirectory(dir string, moved *raft.Member) int {
	wal, saved, err := storage.OpenExisting(files.OS{}, dir)
	if err != nil {
		return failure(err)
	}
	defer wal.Close()
	for _, repair := range wal.Repairs() {
		fmt.Fprintln(os.Stderr, repair)
	}

	last, err := server.Recover(wal, saved, moved)
	if err != nil {
		return failure(err)
	}

	fmt.Printf("%s is the only member of the new cluster %s, with the entries up to %v; later writes are lost.\n",
		api.Name(wal.Identity().ID), wal.Identity().Cluster, last)
	fmt.Println("Stop all old nodes, start this one, add empty nodes, and restart the clients.")
	return exitOK
}
