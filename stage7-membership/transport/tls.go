package transport

import (
	"raftworkbook/common/node/auth"
	"raftworkbook/stage7-membership/api"
)

// TLSOnly is the reply to clients and nodes that connect without TLS to a node that requires it.
var TLSOnly = handshakeReply{
	Protocol: protocol,
	Error:    api.Errorf(api.BadRequest, "this node accepts only TLS; set -tls-cert, -tls-key and -tls-ca"),
}

// checkCertificate returns why the other end of a connection can't be the node with this ID, or nil. A certificate is
// for a name, so it outlasts a disk.
func checkCertificate(l *link, id string) *api.Error {
	certified := auth.Name(l.Conn)
	if certified == "" {
		return nil // the nodes run without TLS
	}
	if certified != api.Name(id) {
		return api.Errorf(api.BadRequest,
			"the certificate of %.40q is for %.40q; give each node its own", api.Name(id), certified)
	}
	return nil
}
