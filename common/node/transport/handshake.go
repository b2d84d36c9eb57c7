package transport

import (
	"encoding/json"
	"fmt"
	"time"

	"raftworkbook/common/node/members"
)

// handshakeTimeout limits the time to dial, and then the time for the handshake.
const handshakeTimeout = 3 * time.Second

// A Handshake is the first line on a connection. It comes from the node that dialed.
type Handshake struct {
	Protocol int    `json:"protocol"`
	Cluster  string `json:"cluster"`
	From     string `json:"from"`
	To       string `json:"to"`
}

// A Rejection says why two nodes can't talk. The node that dialed logs it, and keeps trying.
type Rejection struct {
	Reason string
	// Temporary means that it will pass without an operator.
	Temporary bool
}

func (r *Rejection) Error() string { return r.Reason }

func rejectf(format string, args ...any) *Rejection {
	return &Rejection{Reason: fmt.Sprintf(format, args...)}
}

// A handshakeReply accepts the connection unless it has an Error.
type handshakeReply struct {
	Protocol int         `json:"protocol"`
	Error    *replyError `json:"error,omitempty"`
	// OK is never sent. Only a response to a client has it, so it shows that this node has dialed the wrong port.
	OK *bool `json:"ok,omitempty"`
}

// A replyError looks like the errors that clients get, so a client on the wrong port understands it too.
type replyError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

const (
	codeRejected  = "bad_request"
	codeTemporary = "unavailable"
)

// sendHandshake introduces this node to the peer that it has dialed. It returns nil if the two can talk.
func (t *Transport) sendHandshake(l *link, id string) error {
	t.mu.Lock()
	h := Handshake{Protocol: t.config.Protocol, Cluster: t.cluster, From: t.config.ID, To: id}
	t.mu.Unlock()

	l.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := json.NewEncoder(l).Encode(h); err != nil {
		return err
	}

	line, err := l.readLine()
	if err != nil {
		return err
	}
	if r := checkReply(line, members.Name(id)); r != nil {
		return r
	}
	if r := checkCertificate(l, id); r != nil {
		return r
	}
	return nil
}

// checkReply returns nil if line accepts a handshake that was sent to the node with this name.
func checkReply(line []byte, name string) *Rejection {
	var reply handshakeReply
	err := json.Unmarshal(line, &reply)
	fromClientPort := reply.OK != nil

	switch {
	case err != nil || fromClientPort:
		return rejectf("it isn't a node, or this is the address of %s for clients; correct the address", name)
	case reply.Error != nil:
		return &Rejection{Reason: reply.Error.Message, Temporary: reply.Error.Code == codeTemporary}
	}
	return nil
}

// answerHandshake accepts or rejects a node that has dialed. It returns the ID of one that it accepts.
func (t *Transport) answerHandshake(l *link) (string, error) {
	l.SetDeadline(time.Now().Add(handshakeTimeout))
	line, err := l.readLine()
	if err != nil {
		return "", err
	}
	var h Handshake
	json.Unmarshal(line, &h) // the checks reject what's missing

	rejection := t.checkProtocol(h)
	if rejection == nil {
		rejection = checkCertificate(l, h.From)
	}
	if rejection == nil {
		rejection = t.config.Admit(h)
	}

	if err := json.NewEncoder(l).Encode(t.reply(rejection)); err != nil {
		return "", err
	}
	if rejection != nil {
		return "", rejection
	}
	return h.From, nil
}

// reply accepts a handshake if r is nil.
func (t *Transport) reply(r *Rejection) handshakeReply {
	reply := handshakeReply{Protocol: t.config.Protocol}
	switch {
	case r == nil:
	case r.Temporary:
		reply.Error = &replyError{Code: codeTemporary, Message: r.Reason}
	default:
		reply.Error = &replyError{Code: codeRejected, Message: r.Reason}
	}
	return reply
}

// checkProtocol rejects a handshake unless it has this node's version of the protocol.
func (t *Transport) checkProtocol(h Handshake) *Rejection {
	switch {
	case h.Protocol == 0:
		return rejectf("%s has this address for nodes; clients must use the other one", members.Name(t.config.ID))
	case h.Protocol != t.config.Protocol:
		return rejectf("%.40q has version %d of the protocol, and its peer has %d; run the same release on all nodes",
			members.Name(h.From), h.Protocol, t.config.Protocol)
	}
	return nil
}

// admitPeer rejects a handshake unless it's from a peer, and meant for this node.
func (t *Transport) admitPeer(h Handshake) *Rejection {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case h.Cluster != t.cluster:
		return rejectf("%.40q and its peer belong to different clusters; check the flags of both", h.From)
	case h.To != t.config.ID:
		return rejectf("this is the address of %s, not of %.40q; correct it", t.config.ID, h.To)
	case !t.isPeer(h.From):
		return rejectf("%.40q isn't among the members that its peer knows; start all nodes with the same members",
			h.From)
	}
	return nil
}
