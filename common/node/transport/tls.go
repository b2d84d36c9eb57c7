package transport

import (
	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/members"
	"raftworkbook/common/node/quote"
)

// TLSOnly is the reply to clients and nodes that connect without TLS to a node that requires it.
const TLSOnly = `{"error":{"code":"bad_request",` +
	`"message":"this node accepts only TLS; set -tls-cert, -tls-key and -tls-ca"}}`

// checkCertificate returns a rejection if the other end's certificate doesn't match id. Certificates are issued for
// names rather than IDs, so they stay valid when a node loses its disk and gets a new ID.
func checkCertificate(l *link, id string) *Rejection {
	certified := auth.Name(l.Conn)
	if certified == "" {
		return nil // the nodes run without TLS
	}
	if certified != members.Name(id) {
		return rejectf("%s presented a certificate for %s; give each node its own certificate",
			quote.Short(members.Name(id), 40), quote.Short(certified, 40))
	}
	return nil
}
