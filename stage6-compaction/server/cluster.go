package server

import (
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// A Member is a node of the cluster.
type Member struct {
	ID     string
	Peer   string // its address for other nodes
	Client string // its address for clients
}

// A bare name with the number N listens on these ports plus N.
const (
	clientPorts = 7000
	peerPorts   = 7100
)

// ParseCluster reads a list of members, such as n1,n2 or n1=PEER/CLIENT,n2=PEER/CLIENT.
func ParseCluster(s string) ([]Member, error) {
	var members []Member
	seen := map[string]bool{}
	for text := range strings.SplitSeq(s, ",") {
		m, err := parseMember(text)
		if err != nil {
			return nil, err
		}

		for _, word := range []string{m.ID, m.Peer, m.Client} {
			if seen[word] {
				return nil, fmt.Errorf("%s appears twice", word)
			}
			seen[word] = true
		}
		members = append(members, m)
	}
	return members, nil
}

func parseMember(text string) (Member, error) {
	if m, ok := LocalMember(text); ok {
		return m, nil
	}

	id, addrs, _ := strings.Cut(text, "=")
	peer, client, ok := strings.Cut(addrs, "/")
	if !ok || id == "" {
		return Member{}, fmt.Errorf("%.80q isn't a member; write n1 to n98 for this machine, "+
			"or NAME=HOST:PORT/HOST:PORT with the address for nodes first", text)
	}

	if err := checkAddress(peer); err != nil {
		return Member{}, err
	}
	if err := checkAddress(client); err != nil {
		return Member{}, err
	}
	return Member{ID: id, Peer: peer, Client: client}, nil
}

// LocalMember returns what a bare name stands for: n2 is n2=127.0.0.1:7102/127.0.0.1:7002. ok is false unless the name
// is letters and a number from 1 to 98.
func LocalMember(name string) (m Member, ok bool) {
	number, err := strconv.ParseUint(strings.TrimLeftFunc(name, unicode.IsLetter), 10, 64)
	inRange := 1 <= number && number <= 98
	if err != nil || !inRange {
		return Member{}, false
	}

	return Member{
		ID:     name,
		Peer:   fmt.Sprintf("127.0.0.1:%d", peerPorts+number),
		Client: fmt.Sprintf("127.0.0.1:%d", clientPorts+number),
	}, true
}

// checkAddress returns an error unless others can dial addr.
func checkAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return fmt.Errorf("%.80q isn't an address; write HOST:PORT", addr)
	}

	if host == "" || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("%.80q has a wildcard host; write the address that others use to reach the node", addr)
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return fmt.Errorf("%.80q has an invalid port; use one from 1 to 65535", addr)
	}
	return nil
}

// warnIfElsewhere logs a line if the node doesn't listen where others look for it. The node goes on, because a proxy
// may connect the two addresses.
func (c *Config) warnIfElsewhere(own Member) {
	if !reaches(own.Peer, c.PeerAddr) || !reaches(own.Client, c.ClientAddr) {
		c.Logf("warning: this node has -peer %s -listen %s, but its addresses in the cluster are %s/%s; "+
			"correct that, unless a proxy connects them", c.PeerAddr, c.ClientAddr, own.Peer, own.Client)
	}
}

// reaches reports whether dialing addr can reach a listener. It doesn't look up the names of hosts.
func reaches(addr, listener string) bool {
	host, port, _ := net.SplitHostPort(addr)
	listenerHost, listenerPort, _ := net.SplitHostPort(listener)
	if port != listenerPort {
		return false
	}

	ip := net.ParseIP(host)
	listenerIP := net.ParseIP(listenerHost)
	if ip == nil || listenerIP == nil {
		return true
	}
	return listenerIP.IsUnspecified() || listenerIP.Equal(ip)
}

// clusterID identifies a cluster by its members.
func clusterID(members []Member) string {
	sorted := slices.Clone(members)
	slices.SortFunc(sorted, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })

	sum := sha256.Sum256(fmt.Append(nil, sorted))
	return fmt.Sprintf("%x", sum[:8])
}
