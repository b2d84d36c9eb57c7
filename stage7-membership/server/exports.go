package server

import (
	"raftworkbook/common/node/limits"
	"raftworkbook/stage7-membership/api"
)

// beginExport is the last step of a linearizable read, which has ended in state s. It returns the store's first page,
// and keeps a view of the store for the others, so that they all show the same moment.
func (n *Node) beginExport(r api.Request, s *state) api.Response {
	view := n.store.View()
	view.Index = max(view.Index, uint64(s.AppliedIndex)) // so that a later export never has a lower index

	resp := view.Page(r.Prefix, r.After)
	if !resp.More {
		return resp
	}

	cursor, ok := n.exports.Open(view)
	if !ok {
		return fail(api.Unavailable, "%s is already serving %d exports; retry later", n.ID, limits.MaxCursors)
	}
	resp.Cursor = cursor
	return resp
}

// continueExport returns a later page. The view doesn't change, so it doesn't matter whether this node still leads.
func (n *Node) continueExport(r api.Request) api.Response {
	view, ok := n.exports.Use(r.Cursor)
	if !ok {
		return fail(api.Unavailable, "this node didn't begin the export, or has dropped it after a restart or a pause")
	}

	resp := view.Page(r.Prefix, r.After)
	if resp.More {
		resp.Cursor = r.Cursor
	} else {
		n.exports.Close(r.Cursor)
	}
	return resp
}
