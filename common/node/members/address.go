package members

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"

	"raftworkbook/common/node/quote"
)

// ParseAddresses parses a list of addresses to dial, such as 10.0.0.1:7001,db2:7001. Unlike member addresses, these are
// dialed only from this machine, so the host may be omitted, as in :7001.
func ParseAddresses(list string) ([]string, error) {
	if err := checkNoSpaces(list); err != nil {
		return nil, err
	}

	addrs := strings.Split(list, ",")
	for _, addr := range addrs {
		if _, err := hostOf(addr); err != nil {
			return nil, err
		}
	}
	return addrs, nil
}

// CheckAddress returns an error if addr is malformed or has a wildcard host, which other machines cannot dial.
func CheckAddress(addr string) error {
	host, err := hostOf(addr)
	if err != nil {
		return err
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("%s has a wildcard host; specify an address at which the node can be reached",
			quote.Short(addr, 80))
	}
	return nil
}

// hostOf returns the host of an address. It fails unless addr is HOST:PORT.
func hostOf(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("%s isn't a valid address; use HOST:PORT", quote.Short(addr, 80))
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return "", fmt.Errorf("%s has an invalid port; use one from 1 to 65535", quote.Short(addr, 80))
	}
	return host, CheckName(addr)
}

func checkNoSpaces(list string) error {
	if strings.ContainsFunc(list, unicode.IsSpace) {
		return fmt.Errorf("%s contains a space; separate the items with commas only", quote.Short(list, 80))
	}
	return nil
}

// CheckListeners returns an error if the given listen addresses don't match m's advertised addresses. Callers should
// treat it as a warning, because a proxy may be forwarding between them.
func (m Member) CheckListeners(peer, client string) error {
	if reaches(m.Peer, peer) && reaches(m.Client, client) {
		return nil
	}
	return fmt.Errorf("this node has -peer %s -listen %s, but its addresses in the cluster are %s/%s; "+
		"they must match unless a proxy forwards between them", peer, client, m.Peer, m.Client)
}

// reaches reports whether dialing addr could reach the given listen address. Host names are not resolved and are
// assumed to match.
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
