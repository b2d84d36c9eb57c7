package transport

import (
	"encoding/json"
	"time"

	"raftworkbook/stage3-log-replication/api"
)

// protocol is the version of the protocol between nodes.
const protocol = 1

// handshakeTimeout limits the time to dial, and then the time for the handshake.
const handshakeTimeout = 3 * time.Second

// A Handshake is the first line on a connection. It comes from the node that dialed.
type Handshake struct {
	Protocol int    `json:"protocol"`
	Cluster  string `json:"cluster"`
	From     string `json:"from"`
	To       string `json:"to"`
}

// A handshakeReply accepts the connection unless it has an Error. A client on the wrong port understands the Error too.
type handshakeReply struct {
	Protocol int        `json:"protocol"`
	Error    *api.Error `json:"error,omitempty"`
}

// A rejection is why two nodes can't talk until an operator does something.
type rejection string

func (r rejection) Error() string { return string(r) }

// sendHandshake introduces this node to the peer that it has dialed. It returns nil if the two can talk.
func (t *Transport) sendHandshake(l *link, id string) error {
	t.mu.Lock()
	h := Handshake{Protocol: protocol, Cluster: t.cluster, From: t.self, To: id}
	t.mu.Unlock()

	l.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := json.NewEncoder(l).Encode(h); err != nil {
		return err
	}

	line, err := l.lines.Next()
	if err != nil {
		return err
	}
	if err := checkReply(line, id); err != nil {
		return err
	}
	return nil
}

// checkReply returns nil if line accepts a handshake that was sent to the node with this name.
func checkReply(line []byte, name string) error {
	var reply handshakeReply
	err := json.Unmarshal(line, &reply)
	fromClientPort := reply.Error != nil && reply.Protocol == 0

	switch {
	case err != nil || fromClientPort:
		return rejection("it isn't a node, or this is the address of " + name + " for clients; correct the address")
	case reply.Error == nil:
		return nil
	default:
		return rejection(reply.Error.Message)
	}
}

// answerHandshake accepts or rejects a node that has dialed. It returns the ID of one that it accepts.
func (t *Transport) answerHandshake(l *link) (string, error) {
	l.SetDeadline(time.Now().Add(handshakeTimeout))
	line, err := l.lines.Next()
	if err != nil {
		return "", err
	}
	var h Handshake
	json.Unmarshal(line, &h) // the checks reject what's missing

	reason := t.checkProtocol(h)
	if reason == nil {
		reason = t.admit(h)
	}

	reply := handshakeReply{Protocol: protocol, Error: reason}
	if err := json.NewEncoder(l).Encode(reply); err != nil {
		return "", err
	}
	if reason != nil {
		return "", reason
	}
	return h.From, nil
}

// checkProtocol returns an error unless a handshake has this node's version of the protocol.
func (t *Transport) checkProtocol(h Handshake) *api.Error {
	switch {
	case h.Protocol == 0:
		return api.Errorf(api.BadRequest,
			"%s has this address for nodes; clients must use the other one", t.self)
	case h.Protocol != protocol:
		return api.Errorf(api.BadRequest,
			"%.40q has version %d of the protocol, and its peer has %d; run the same release on all nodes",
			h.From, h.Protocol, protocol)
	}
	return nil
}

// admit returns an error unless a handshake is from a peer, and meant for this node.
func (t *Transport) admit(h Handshake) *api.Error {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case h.Cluster != t.cluster:
		return api.Errorf(api.BadRequest,
			"%.40q and its peer belong to different clusters; check the flags of both", h.From)
	case h.To != t.self:
		return api.Errorf(api.BadRequest, "this is the address of %s, not of %.40q; correct it", t.self, h.To)
	case !t.isPeer(h.From):
		return api.Errorf(api.BadRequest,
			"%.40q isn't among the members that its peer knows; start all nodes with the same members", h.From)
	}
	return nil
}
