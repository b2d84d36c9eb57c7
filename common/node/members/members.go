// Package members reads and checks the names and addresses of nodes. What it can't use exactly as given, it rejects,
// and says how to write it.
package members

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// A Member is a node of a cluster.
type Member struct {
	ID     string `json:"id"`     // its name, which may be followed by "#" and a random part
	Peer   string `json:"peer"`   // its address for other nodes
	Client string `json:"client"` // its address for clients
}

// Name returns the part of an ID that people and certificates use: n1, both for n1 and for n1#5f0c9a17e2b4d638.
func Name(id string) string {
	name, _, _ := strings.Cut(id, "#")
	return name
}

// Parse reads a list of members, such as n1,n2 or n1=PEER/CLIENT,n2=PEER/CLIENT.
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
		return Member{}, fmt.Errorf("%.80q isn't a member; write n1 to n98 for this machine, "+
			"or NAME=HOST:PORT/HOST:PORT with the address for nodes first", text)
	}
	return Member{ID: id, Peer: peer, Client: client}, nil
}

// A bare name with the number N listens on these ports plus N.
const (
	clientPorts = 7000
	peerPorts   = 7100
)

// Local returns what a bare name stands for: n2 is n2=127.0.0.1:7102/127.0.0.1:7002. ok is false unless the name is
// letters and a number from 1 to 98.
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

// Find returns the member with an ID.
func Find(all []Member, id string) (m Member, ok bool) {
	i := slices.IndexFunc(all, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return all[i], true
}

// IDs returns the IDs of members, in their order.
func IDs(all []Member) []string {
	var ids []string
	for _, m := range all {
		ids = append(ids, m.ID)
	}
	return ids
}

// Fingerprint identifies a cluster whose members never change. Their order doesn't matter.
func Fingerprint(all []Member) string {
	sorted := slices.Clone(all)
	slices.SortFunc(sorted, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })

	sum := sha256.Sum256(fmt.Append(nil, sorted))
	return fmt.Sprintf("%x", sum[:8])
}

const (
	// MaxName is how many bytes a name or an address can have.
	MaxName = 255
	// punctuation has the characters that names and addresses may have besides letters and digits. JSON escapes none.
	punctuation = "-_.:[]%"
)

// CheckName returns an error unless a name or an address is safe to write to a log or a terminal.
func CheckName(name string) error {
	fits := 1 <= len(name) && len(name) <= MaxName
	if !fits || strings.ContainsFunc(name, notAllowed) {
		return fmt.Errorf("%.40q: a name or an address has 1 to %d letters, digits and any of %s",
			name, MaxName, punctuation)
	}
	return nil
}

func notAllowed(r rune) bool {
	if unicode.IsLetter(r) || unicode.IsDigit(r) {
		return false
	}
	return !strings.ContainsRune(punctuation, r)
}
