package main

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"raftworkbook/common/internal/stages"
	"raftworkbook/common/internal/watch"
	"raftworkbook/common/web/player"
)

// defaultPort is the first port that the server tries. It differs from the live view's port so that both can run
// together.
const defaultPort = 6800

type readCommand struct {
	Page string `help:"The page to open: its directory, or its path without .html."`
	Port uint16 `help:"The port to listen on (default: the first free port from 6800)."`
}

func (c readCommand) Run(ctx context.Context, w stages.Workbook) error {
	err := c.serve(ctx, w)
	if ctx.Err() != nil {
		return nil // Ctrl-C is the normal way to stop the server
	}
	return err
}

func (c readCommand) serve(ctx context.Context, w stages.Workbook) error {
	listener, err := player.Listen(int(c.Port), defaultPort) // fail before the slow build if the port is taken
	if err != nil {
		return err
	}
	defer listener.Close()

	site, err := build(ctx, w)
	if err != nil {
		return err
	}
	page, err := site.Find(c.Page)
	if err != nil {
		return err
	}
	handler, err := site.Handler()
	if err != nil {
		return err
	}

	address := fmt.Sprintf("http://%v/%s", listener.Addr(), page)
	fmt.Printf("Open %s in your browser. Ctrl-C stops the server.\n", address)
	watch.Open(address)

	server := &http.Server{Handler: handler, ReadHeaderTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { server.Close() })
	return server.Serve(listener)
}
