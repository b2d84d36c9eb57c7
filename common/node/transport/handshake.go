package transport

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"raftworkbook/common/node/members"
	"raftworkbook/common/node/quote"
)

// handshakeTimeout applies separately to dialing and to the handshake.
const handshakeTimeout = 3 * time.Second

// A Handshake is the first line on a connection. It comes from the node that dialed.
type Handshake struct {
	Protocol int    `json:"protocol"`
	Cluster  string `json:"cluster"`
	From     string `json:"from"`
	To       string `json:"to"`
}

// A Rejection explains why a handshake was refused. The dialing node logs it and keeps retrying.
type Rejection struct {
	Reason string
	// Temporary is true if the problem will resolve itself without an operator.
	Temporary bool
}

func (r *Rejection) Error() string { return r.Reason }

func rejectf(format string, args ...any) *Rejection {
	return &Rejection{Reason: fmt.Sprintf(format, args...)}
}

// A handshakeReply answers a Handshake. The connection is accepted if Error is nil.
type handshakeReply struct {
	Protocol int         `json:"protocol"`
	Error    *replyError `json:"error,omitempty"`
	// OK appears only in responses to clients, never in a real handshake reply. If it is set, this node has dialed a
	// client port by mistake.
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

// sendHandshake performs the handshake on an outgoing connection. It returns nil if each node accepts the other.
func (t *Transport) sendHandshake(l *link, id string) error {
	t.mu.Lock()
	h := Handshake{Protocol: t.config.Protocol, Cluster: t.cluster, From: t.id, To: id}
	t.mu.Unlock()

	l.SetDeadline(time.Now().Add(handshakeTimeout))
	if err := json.NewEncoder(l).Encode(h); err != nil {
		return err
	}

	line, err := l.readLine(nil)
	if err != nil {
		return err
	}
	if len(line) == 0 {
		// Unlike TCP, a cut link in the lab can drop the reply and deliver a later keepalive. The address is correct,
		// so this isn't a Rejection, and the next attempt can succeed.
		return errors.New("received an empty line instead of a handshake reply")
	}
	if r := checkReply(line, members.Name(id)); r != nil {
		return r
	}
	if r := checkCertificate(l, id); r != nil {
		return r
	}
	return nil
}

// checkReply parses the named node's handshake reply and returns nil if the handshake was accepted.
func checkReply(line []byte, name string) *Rejection {
	var reply handshakeReply
	err := json.Unmarshal(line, &reply)
	fromClientPort := reply.OK != nil

	switch {
	case err != nil || fromClientPort:
		return rejectf("this is %s's client address, or not a node at all; use the peer address", name)
	case reply.Error != nil:
		return &Rejection{Reason: reply.Error.Message, Temporary: reply.Error.Code == codeTemporary}
	}
	return nil
}

// answerHandshake performs the handshake on an incoming connection. If it accepts the dialing node, it returns that
// node's ID.
func (t *Transport) answerHandshake(l *link) (string, error) {
	l.SetDeadline(time.Now().Add(handshakeTimeout))
	line, err := l.readLine(nil)
	if err != nil {
		return "", err
	}
	var h Handshake
	json.Unmarshal(line, &h) // on error, the checks below reject the missing fields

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

// reply builds a handshake reply that reports r, or that accepts the connection if r is nil.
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

// checkProtocol rejects a handshake whose protocol version differs from this node's.
func (t *Transport) checkProtocol(h Handshake) *Rejection {
	switch {
	case h.Protocol == 0:
		return rejectf("this is %s's peer address; clients must use its client address", members.Name(t.config.ID))
	case h.Protocol != t.config.Protocol:
		return rejectf("%s uses protocol version %d, but its peer uses %d; run the same program on all nodes",
			quote.Short(members.Name(h.From), 40), h.Protocol, t.config.Protocol)
	}
	return nil
}

// admitPeer rejects a handshake unless it comes from a peer in the same cluster and is addressed to this node.
func (t *Transport) admitPeer(h Handshake) *Rejection {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case h.Cluster != t.cluster:
		return rejectf("%s and its peer belong to different clusters; check the flags on both nodes",
			quote.Short(h.From, 40))
	case h.To != t.id:
		return rejectf("this address belongs to %s, not to %s; correct the peer address",
			t.id, quote.Short(h.To, 40))
	case !t.isPeer(h.From):
		return rejectf("%s isn't in its peer's member list; start all nodes with the same members",
			quote.Short(h.From, 40))
	}
	return nil
}
