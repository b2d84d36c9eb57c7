package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"

	"raftworkbook/common/node/members"
)

// ParseMembers parses arguments such as n6 and n6=PEER/CLIENT.
func ParseMembers(args []string) ([]members.Member, error) {
	if len(args) == 0 {
		return nil, nil
	}

	all, err := members.Parse(strings.Join(args, ","))
	if err != nil {
		return nil, Usagef("%v", err)
	}
	return all, nil
}

// parseChange parses the arguments of a membership change such as "-ID +ID=PEER/CLIENT".
func (c *Client) parseChange() (remove []string, add []members.Member, err error) {
	var joining []string
	for word := range strings.FieldsSeq(strings.Join(c.Args, " ")) {
		if id, ok := strings.CutPrefix(word, "-"); ok {
			remove = append(remove, id)
		} else {
			joining = append(joining, strings.TrimPrefix(word, "+"))
		}
	}
	if remove == nil && joining == nil {
		return nil, nil, c.Misused()
	}

	add, err = ParseMembers(joining)
	return remove, add, err
}

// PrintChange prints after, the response to a membership change. It also writes a summary of the change to standard
// error, by comparing it with before, the response to an earlier "members" request.
func (c *Client) PrintChange(before, after []byte) error {
	var was, is response
	if err := errors.Join(json.Unmarshal(before, &was), json.Unmarshal(after, &is)); err != nil {
		return printError{err}
	}

	c.Notef("%s", describeChange(was.Members, is.Members))
	return c.PrintResponse(after)
}

// describeChange summarizes a membership change, for example "removed n2, added n6".
func describeChange(before, after []Fields) string {
	var did []string
	for _, old := range before {
		if findMember(after, old.text("id")) == nil {
			did = append(did, "removed "+members.Name(old.text("id")))
		}
	}

	for _, m := range after {
		name := members.Name(m.text("id"))
		old := findMember(before, m.text("id"))
		switch {
		case old == nil || old.text("state") == "joining":
			did = append(did, "added "+name)
		case old.text("state") == "leaving":
			did = append(did, "kept "+name)
		case old.text("state") == "moving",
			old.text("peer") != m.text("peer") || old.text("client") != m.text("client"):
			did = append(did, "moved "+name)
		}
	}

	if len(did) == 0 {
		return "nothing changed, because the cluster already has these members"
	}
	return strings.Join(did, ", ")
}

// findMember returns the member with the given ID, or nil.
func findMember(all []Fields, id string) Fields {
	i := slices.IndexFunc(all, func(m Fields) bool { return m.text("id") == id })
	if i < 0 {
		return nil
	}
	return all[i]
}
