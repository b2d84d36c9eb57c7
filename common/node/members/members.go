// Package members parses and validates node names and addresses. It never guesses: invalid input is rejected with an
// error that explains the expected format.
package members

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"raftworkbook/common/node/quote"
)

// A Member is a node of a cluster.
type Member struct {
	ID     string `json:"id"`     // the node's name, optionally followed by "#" and a random suffix
	Peer   string `json:"peer"`   // the address that other nodes connect to
	Client string `json:"client"` // the address that clients connect to
}

// Name strips the random suffix, if any, from an ID: n1#5f0c9a17e2b4d638 becomes n1. Users and certificates identify
// nodes by this name.
func Name(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}

// Parse parses a list of members, such as n1,n2 or n1=PEER/CLIENT,n2=PEER/CLIENT.
func Parse(list string) ([]Member, error) {
	if err := checkNoSpaces(list); err != nil {
		return nil, err
	}

	var all []Member
	for text := range strings.SplitSeq(list, ",") {
		m, err := parseMember(text)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, Check(all)
}

// Check returns an error unless each member has a valid name and valid addresses, none of which appears twice.
func Check(all []Member) error {
	seen := map[string]bool{}
	for _, m := range all {
		if err := cmp.Or(CheckAddress(m.Peer), CheckAddress(m.Client), CheckName(Name(m.ID))); err != nil {
			return err
		}

		for _, word := range []string{Name(m.ID), m.Peer, m.Client} {
			if seen[word] {
				return fmt.Errorf("%s appears twice", word)
			}
			seen[word] = true
		}
	}
	return nil
}

func parseMember(text string) (Member, error) {
	if m, ok := Local(text); ok {
		return m, nil
	}

	id, addrs, _ := strings.Cut(text, "=")
	peer, client, ok := strings.Cut(addrs, "/")
	if !ok || id == "" {
		return Member{}, fmt.Errorf("%s isn't a valid member; use n1 to n98 for this machine, "+
			"or NAME=HOST:PORT/HOST:PORT with the peer address first", quote.Short(text, 80))
	}
	return Member{ID: id, Peer: peer, Client: client}, nil
}

// These are the base ports for members given only by name. The number in the name is added to them.
const (
	clientPorts = 7000
	peerPorts   = 7100
)

// Local expands a bare name into a member on this machine: n2 becomes n2=127.0.0.1:7102/127.0.0.1:7002. ok is false
// unless the name consists of optional letters followed by a number from 1 to 98.
func Local(name string) (m Member, ok bool) {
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

// Find returns the member with the given ID.
func Find(all []Member, id string) (m Member, ok bool) {
	i := slices.IndexFunc(all, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return all[i], true
}

// IDs returns the members' IDs in the same order.
func IDs(all []Member) []string {
	var ids []string
	for _, m := range all {
		ids = append(ids, m.ID)
	}
	return ids
}

// Fingerprint returns a hash of the members, which identifies a cluster with fixed membership. The order of the members
// doesn't matter.
func Fingerprint(all []Member) string {
	sorted := slices.Clone(all)
	slices.SortFunc(sorted, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })

	sum := sha256.Sum256(fmt.Append(nil, sorted))
	return fmt.Sprintf("%x", sum[:8])
}

const (
	// MaxName is the maximum length of a name or address, in bytes.
	MaxName = 255
	// punctuation lists the characters allowed in names and addresses besides letters and digits. None of them needs
	// escaping in JSON.
	punctuation = "-_.:[]%"
)

// CheckName returns an error unless a name or an address is safe to write to a log or a terminal.
func CheckName(name string) error {
	fits := 1 <= len(name) && len(name) <= MaxName
	if !fits || strings.ContainsFunc(name, notAllowed) {
		return fmt.Errorf("%s: a name or address must be 1 to %d bytes of letters, digits or any of %s",
			quote.Short(name, 40), MaxName, punctuation)
	}
	return nil
}

func notAllowed(r rune) bool {
	if unicode.IsLetter(r) || unicode.IsDigit(r) {
		return false
	}
	return !strings.ContainsRune(punctuation, r)
}
