package members

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"unicode"
)

// ParseAddresses reads a list of addresses to dial, such as 10.0.0.1:7001,db2:7001. Unlike a member's address, these
// are only for this machine, so :7001 will do.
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

// CheckAddress returns an error unless others can dial addr.
func CheckAddress(addr string) error {
	host, err := hostOf(addr)
	if err != nil {
		return err
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		return fmt.Errorf("%.80q has a wildcard host; write the address that others use to reach the node", addr)
	}
	return nil
}

// hostOf returns the host of an address. It fails unless addr is HOST:PORT.
func hostOf(addr string) (string, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", fmt.Errorf("%.80q isn't an address; write HOST:PORT", addr)
	}
	if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
		return "", fmt.Errorf("%.80q has an invalid port; use one from 1 to 65535", addr)
	}
	return host, CheckName(addr)
}

func checkNoSpaces(list string) error {
	if strings.ContainsFunc(list, unicode.IsSpace) {
		return fmt.Errorf("%.80q has a space; write the list with commas and without spaces", list)
	}
	return nil
}

// CheckListeners returns an error if a node that listens on these addresses isn't where others look for m. That's worth
// only a warning, because a proxy may connect the addresses.
func (m Member) CheckListeners(peer, client string) error {
	if reaches(m.Peer, peer) && reaches(m.Client, client) {
		return nil
	}
	return fmt.Errorf("this node has -peer %s -listen %s, but its addresses in the cluster are %s/%s; "+
		"correct that, unless a proxy connects them", peer, client, m.Peer, m.Client)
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
