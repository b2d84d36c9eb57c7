package cli

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/node/auth"
	"raftworkbook/common/node/files"
)

// tlsSettings pairs each flag for TLS with the environment variable that sets its default.
var tlsSettings = []struct{ flag, variable string }{
	{"tls-cert", "RAFT_TLS_CERT"},
	{"tls-key", "RAFT_TLS_KEY"},
	{"tls-ca", "RAFT_TLS_CA"},
}

// declareTLS declares the flags for TLS. Pass the result to loadTLS once they're parsed.
func (c *Call) declareTLS() *auth.Credentials {
	named := auth.Flags(c.Flags)
	for _, s := range tlsSettings {
		c.Flags.Lookup(s.flag).Usage += "; " + s.variable + " sets the default"
	}
	return named
}

// loadTLS loads the files that the flags or the environment name. It returns nil if they name none.
func (c *Call) loadTLS(named *auth.Credentials) (*auth.Credentials, error) {
	// The variables aren't the flags' real defaults, which the help would print, because one may hold the key itself.
	for _, s := range tlsSettings {
		file := setting(c.Getenv(s.variable))
		if file == "" || c.Flags.Lookup(s.flag).Value.String() != "" {
			continue
		}
		if err := c.setFlag("-" + s.flag + "=" + file); err != nil {
			return nil, fmt.Errorf("%s: %w", s.variable, err)
		}
	}

	credentials, err := named.Load()
	if err != nil {
		return nil, Usagef("%v", err)
	}
	return credentials, nil
}

// Certs is the command that creates an authority, and adds or renews certificates.
var Certs = Command{Name: "certs", Help: "create or renew the certificates for TLS", Run: certs}

// A holder is a node or a client that is to get a certificate.
type holder struct {
	name   string
	isNode bool
	renews bool
}

func certs(c *Call) error {
	if auth.InBrowser {
		return errors.New("cannot write certificate files in a browser")
	}

	var holders []holder
	add := func(isNode bool) func(string) error {
		return func(names string) error {
			for name := range strings.SplitSeq(names, ",") {
				holders = append(holders, holder{name: strings.TrimSpace(name), isNode: isNode})
			}
			return nil
		}
	}
	dir := c.Flags.String("dir", "", "`directory` for the authority and its certificates")
	c.Flags.Func("nodes", "`names` of the nodes that get a new certificate, as n1,n2,n3", add(true))
	c.Flags.Func("clients", "`names` of the clients that get a new certificate, as alice,bob", add(false))
	if err := c.Parse(); err != nil {
		return err
	}
	if *dir == "" || len(holders) == 0 {
		return Usagef("certs needs -dir, and -nodes or -clients, as in: certs -dir tls -nodes n1,n2,n3 -clients alice")
	}
	for i, h := range holders {
		if err := auth.CheckName(h.name); err != nil {
			return Usagef("name %d: %v", i+1, err)
		}
		if slices.ContainsFunc(holders[:i], func(other holder) bool { return strings.EqualFold(other.name, h.name) }) {
			return Usagef("%s is listed twice", h.name)
		}
	}

	if err := os.MkdirAll(*dir, 0o700); err != nil {
		return err
	}
	lock, err := files.OS{}.Lock(*dir) // otherwise two commands could each create an authority
	if err != nil {
		return err
	}
	defer lock.Close()
	return c.issue(*dir, holders)
}

// issue gives each holder a certificate from the authority in dir, which it creates if there is none.
func (c *Call) issue(dir string, holders []holder) error {
	var report []string
	authority, err := auth.OpenAuthority(dir)
	if errors.Is(err, auth.ErrNoAuthority) {
		if authority, err = auth.NewAuthority(dir); err == nil {
			report = append(report, "created the authority, valid until "+authority.Expiry().Format(time.DateOnly))
		}
	}
	if err != nil {
		return err
	}

	for i, h := range holders {
		if holders[i].renews, err = authority.CheckIssue(h.name, h.isNode); err != nil {
			return fmt.Errorf("no certificate was written: %w", err)
		}
	}
	for _, h := range holders {
		issued, err := authority.Issue(h.name, h.isNode)
		if err != nil {
			return fmt.Errorf("not every certificate was written, so run the command again: %w", err)
		}
		report = append(report, h.describe()+", valid until "+issued.Expiry().Format(time.DateOnly))
	}
	return c.Print(report...)
}

// describe says what has been done for h, such as "renewed node n1".
func (h holder) describe() string {
	verb, role := "created", "client"
	if h.renews {
		verb = "renewed"
	}
	if h.isNode {
		role = "node"
	}
	return verb + " " + role + " " + h.name
}
