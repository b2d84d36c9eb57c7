package client_test

import (
	"context"
	"log"

	"raftworkbook/common/node/auth"
	"raftworkbook/stage7-membership/client"
)

// A program needs three files to connect with TLS. This example needs a running cluster.
func Example_tls() {
	credentials, err := auth.Load("tls/alice.pem", "tls/alice.key", "tls/ca.pem")
	if err != nil {
		log.Fatal(err)
	}

	c := client.New("10.0.0.1:7001", "10.0.0.2:7001", "10.0.0.3:7001")
	c.Credentials = credentials
	c.Cluster = "8a21b004f92339ed"
	defer c.Close()

	if err := c.Put(context.Background(), "/app/color", "red"); err != nil {
		log.Print(err)
	}
}
