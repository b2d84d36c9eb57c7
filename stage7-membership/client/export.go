package client

import (
	"context"

	"raftworkbook/stage7-membership/api"
)

// An Export reads keys and their values as they were at one moment, a page at a time. It isn't safe for concurrent use.
type Export struct {
	client *Client
	next   api.Request // the request for the next page
	server *node       // the server that sent the first page; no other can send the rest
}

// NewExport prepares an export of the keys that start with prefix. Its moment is chosen by the first call to Next.
func (c *Client) NewExport(prefix string) *Export {
	return &Export{client: c, next: api.Request{Op: api.Export, Prefix: prefix}}
}

// Next returns the next page. Call it again for as long as the page has More set. Any error is an [*api.Error], and
// means that you have to start over with a new export.
func (e *Export) Next(ctx context.Context) (api.Response, error) {
	ctx, end := e.client.begin(ctx)
	defer end()

	fetch := e.laterPage
	if e.server == nil {
		fetch = e.firstPage
	}
	resp, err := fetch(ctx)
	if err != nil {
		return api.Response{}, err
	}

	if len(resp.Pairs) > 0 {
		e.next.After = resp.Pairs[len(resp.Pairs)-1].Key
	}
	e.next.Cursor = resp.Cursor
	return resp, nil
}

// firstPage looks for the leader, as any linearizable read does.
func (e *Export) firstPage(ctx context.Context) (api.Response, *api.Error) {
	if len(e.client.allNodes()) == 0 {
		return api.Response{}, api.Errorf(api.BadRequest, noServers)
	}
	if err := validate(e.next); err != nil {
		return api.Response{}, err
	}

	call := e.client.newCall(ctx, e.next)
	resp, err := call.do(ctx)
	e.server = call.servedBy
	return resp, err
}

// laterPage asks only the server that began the export. It asks again if the connection breaks, but gives up once that
// server can't be dialed or responds with an error, because it has then probably lost its view of the store.
func (e *Export) laterPage(ctx context.Context) (api.Response, *api.Error) {
	for pass := 0; ; pass++ {
		resp, err := e.server.sendOnce(ctx, e.next)
		if err == nil {
			return resp, nil
		}
		if ctx.Err() != nil {
			return api.Response{}, gaveUp(ctx, api.Unavailable, e.server.addr+" didn't send the next page", reason(err))
		}
		if err.Definite() {
			return api.Response{}, err
		}
		e.client.backOff(ctx, pass)
	}
}
