// Engine serves the workbook's protocol on top of production software: etcd's raft library, or etcd itself. It accepts
// the same flags as a stage 5 node, so the lab can start it:
//
//	make run ENGINE=etcd-raft
//
// See common/docs/engines.md for how this code corresponds to stage 5.
package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"raftworkbook/common/node/cli"
	"raftworkbook/common/node/files"
	"raftworkbook/common/node/host"
	"raftworkbook/common/node/limits"
	"raftworkbook/stage5-election/api"
)

// An engine is a backend that implements the replicated store.
type engine interface {
	// do executes a request and blocks until the response is ready. It is safe for concurrent use. Package limits
	// bounds the number of calls and reserves some for each client, so a second limit here would lock clients out.
	do(r api.Request) api.Response
	// close shuts down the engine. Pending requests may never get a response.
	close()
}

// engines maps each engine's name to the function that starts it.
var engines = map[string]func(config) (engine, error){
	"etcd":      startEtcd,
	"etcd-raft": startEtcdRaft,
}

var program = cli.Program{
	Name: "engine",
	Commands: []cli.Command{
		{Name: "node", Help: "run a node; to start a cluster, use: make run ENGINE=etcd-raft", Run: node},
		{Name: "copy", Help: "copy all keys from one cluster to another", Run: copyKeys},
	},
	SendsWrites: true,
}

func main() {
	os.Exit(program.Run(host.OS(), os.Args[1:]))
}

// node runs a node until a signal arrives or, with -exit-on-stdin-close, until standard input is closed.
func node(call *cli.Call) error {
	p := cli.NewProcess(call)
	c, err := parseFlags(p)
	if err != nil {
		return err
	}

	clients, err := p.ListenForClients(c.listen)
	if err != nil {
		return err
	}
	defer clients.Close()

	if c.engine == "etcd-raft" {
		c.peers, err = p.ListenForPeers(c.peer)
		if err != nil {
			return err
		}
		defer c.peers.Close()

		lock, err := lockData(c.data)
		if err != nil {
			return fmt.Errorf("%s cannot start: %w", c.id, err)
		}
		defer lock.Close()
	}

	start := engines[c.engine]
	e, err := start(c)
	if err != nil {
		return fmt.Errorf("%s cannot start: %w", c.id, err)
	}
	defer e.close()

	go serve(limits.Listen(clients), e)
	p.Announce(clients)
	p.Wait(context.Background())
	return nil
}

// lockData creates a data directory and locks it until the returned Closer is closed. It fails if the directory is in
// use by another process or contains another program's log, or if its parent is missing.
func lockData(dir string) (io.Closer, error) {
	if err := files.MakeDir(files.OS{}, dir); err != nil {
		return nil, err
	}
	if err := files.CheckNoOtherLog(files.OS{}, dir, files.EtcdRaftLog, files.UseOtherProgram); err != nil {
		return nil, err
	}
	return files.OS{}.Lock(dir)
}
