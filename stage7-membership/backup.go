package main

import (
	"context"
	"errors"
	"fmt"

	"raftworkbook/common/node/backup"
	"raftworkbook/common/node/cli"
	"raftworkbook/stage7-membership/api"
	"raftworkbook/stage7-membership/client"
	"raftworkbook/stage7-membership/kv"
	"raftworkbook/stage7-membership/storage"
)

// importKeys implements the "import" command.
func importKeys(call *cli.Call) error {
	cmd := newCommand(call, adminTimeout)
	limits := backup.Limits{Key: api.MaxKey, Value: api.MaxValue}
	return cmd.Import(limits, func() cli.Target { return clientFor(cmd, cmd.Servers) })
}

// exportKeys implements the "export" command.
func exportKeys(call *cli.Call) error {
	cmd := newCommand(call, adminTimeout)
	return cmd.Export(func() cli.Source { return &clusterSource{Client: clientFor(cmd, cmd.Servers)} }, openLog)
}

// A clusterSource exports a running cluster.
type clusterSource struct {
	*client.Client
	export *client.Export // the latest export that Page has begun
}

func (s *clusterSource) Page(ctx context.Context, prefix string, previous *cli.Page) (*cli.Page, error) {
	if previous == nil {
		s.export = s.NewExport(prefix)
	}

	resp, err := s.export.Next(ctx)
	if failed, ok := errors.AsType[*api.Error](err); ok && failed.Code == api.UnknownOp {
		return nil, errors.New("the server can't export, because it's an older version, an earlier stage or an engine")
	}
	if err != nil {
		return nil, err
	}
	if resp.More && resp.Cursor == 0 { // asking for more would begin another export
		return nil, errors.New("the server says that there are more keys, but not how to get them")
	}
	return newPage(resp, backup.Header{Cluster: resp.Cluster, Prefix: prefix, Index: resp.Index}), nil
}

// A logSource exports the store that results from applying a whole log.
type logSource struct {
	view    kv.View
	cluster string
}

// openLog applies every entry in the log at path, because one node can't know which of them were committed.
func openLog(path string) (cli.Source, error) {
	identity, saved, err := storage.Read(path)
	if err != nil {
		return nil, err
	}
	last := uint64(saved.Snapshot.LastIncludedIndex)
	if last == 0 && len(saved.Entries) == 0 {
		return nil, fmt.Errorf("%s has no log entries; use another node's directory", path)
	}

	store := kv.New()
	if err := store.Restore(last, saved.Snapshot.Data); err != nil {
		return nil, fmt.Errorf("%s has a snapshot that only a newer version can read", path)
	}
	for _, e := range saved.Entries {
		last = uint64(e.Index)
		if len(e.Command) == 0 {
			continue
		}
		r, isWrite := api.DecodeCommand(e.Command)
		if !isWrite {
			return nil, fmt.Errorf("%s has the entry %v, which only a newer version can apply", path, e)
		}
		store.Apply(last, r)
	}

	view := store.View()
	view.Index = last
	return logSource{view: view, cluster: identity.Cluster}, nil
}

func (s logSource) Page(_ context.Context, prefix string, previous *cli.Page) (*cli.Page, error) {
	header := backup.Header{Cluster: s.cluster, Prefix: prefix, Index: s.view.Index, FromLog: true}
	return newPage(s.view.Page(prefix, previous.LastKey()), header), nil
}

func (logSource) Close() {}

func newPage(resp api.Response, header backup.Header) *cli.Page {
	page := &cli.Page{Header: header, More: resp.More}
	for _, p := range resp.Pairs {
		page.Pairs = append(page.Pairs, backup.Pair(p))
	}
	return page
}
