package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"raftworkbook/common/node/files"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
	"raftworkbook/stage7-membership/raft"
	"raftworkbook/stage7-membership/server"
	"raftworkbook/stage7-membership/storage"
)

// adminArguments has the arguments of the commands that found or change a cluster.
var adminArguments = map[string]string{
	api.Init:     "n1[=PEER/CLIENT] ...",
	"add":        "n6[=PEER/CLIENT] ...",
	"remove":     "n2 ...",
	"replace":    "n2 n6[=PEER/CLIENT]",
	api.Transfer: "n2",
}

// admin runs one of the commands in adminArguments.
func admin(ctx context.Context, c *client.Client, command string, args []string, asJSON bool) int {
	names, added, err := parseAdmin(command, args)
	if err != nil {
		return usageError("%v", err)
	}

	resp := api.Response{OK: true}
	summary := "ok"
	switch command {
	case api.Init:
		resp.Cluster, err = c.Init(ctx, added)
		summary = "cluster " + resp.Cluster
	case api.Transfer:
		resp, err = c.Do(ctx, api.Request{Op: api.Transfer, Key: names[0]})
	default:
		var before []api.Member
		before, resp.Members, err = c.ChangeMembers(ctx, names, added)
		summary = changeText(before, resp.Members) + "\n" + membersText(resp)
	}

	switch {
	case err != nil:
		return failure(err)
	case asJSON:
		printJSON(resp)
	default:
		fmt.Println(summary)
	}
	return exitOK
}

// parseAdmin splits a command's arguments into the names of current members, and new members.
func parseAdmin(command string, args []string) (names []string, added []api.Member, err error) {
	switch {
	case command == "remove" && len(args) > 0, command == api.Transfer && len(args) == 1:
		return args, nil, nil
	case command == "replace" && len(args) == 2:
		names = args[:1]
	case command == "add" && len(args) > 0, command == api.Init && len(args) > 0:
		// All arguments are new members.
	default:
		return nil, nil, fmt.Errorf("usage: %s %s", command, adminArguments[command])
	}

	members, err := server.ParseCluster(strings.Join(args[len(names):], ","))
	for _, m := range members {
		added = append(added, api.Member{ID: m.ID, Peer: m.Peer, Client: m.Client})
	}
	return names, added, err
}

// changeText says what a change did: "removed n2, added n6".
func changeText(before, after []api.Member) string {
	var did []string
	for _, old := range before {
		if !slices.ContainsFunc(after, func(m api.Member) bool { return m.ID == old.ID }) {
			did = append(did, "removed "+api.Name(old.ID))
		}
	}
	for _, m := range after {
		i := slices.IndexFunc(before, func(old api.Member) bool { return old.ID == m.ID })
		switch {
		case i < 0 || before[i].State == api.Joining:
			did = append(did, "added "+api.Name(m.ID))
		case before[i].State == api.Leaving:
			did = append(did, "kept "+api.Name(m.ID))
		case before[i].Peer != m.Peer || before[i].Client != m.Client:
			did = append(did, "moved "+api.Name(m.ID))
		}
	}
	if len(did) == 0 {
		return "nothing changed, because these are the members already"
	}
	return strings.Join(did, ", ")
}

func membersText(resp api.Response) string {
	var rows []string
	for _, m := range resp.Members {
		rows = append(rows, fmt.Sprintf("%-3s  %-7s  %s  %s", api.Name(m.ID), m.State, m.Peer, m.Client))
	}
	if resp.Stale {
		rows = append(rows, "This list may be stale, because no leader has confirmed it.")
	}
	return strings.Join(rows, "\n")
}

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

	wal, saved, err := storage.OpenExisting(files.OS{}, *dir)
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

func failure(err error) int {
	fmt.Fprintln(os.Stderr, err)
	return exitFailed
}
