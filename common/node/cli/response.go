package cli

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/node/members"
)

// A response has those fields of a line that need more than printing.
type response struct {
	Found    *bool          `json:"found"`
	Swapped  *bool          `json:"swapped"`
	Keys     []string       `json:"keys"`
	Prefixes []string       `json:"prefixes"`
	Log      []string       `json:"log"`
	More     bool           `json:"more"`
	Status   jsontext.Value `json:"status"`
	Members  []Fields       `json:"members"`
	Stale    bool           `json:"stale"`
	Rest     Fields         `json:",embed"`
}

// Fields are members of a JSON object, by their names.
type Fields map[string]jsontext.Value

// envelope has the fields of a response that say nothing about its result.
var envelope = []string{"id", "ok", "index", "staleness_ms", "cluster"}

// Results returns the text of each field that's a result, in the order of their names. So the result of an operation
// shows even if this package has never heard of it.
func (f Fields) Results() (texts []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if !slices.Contains(envelope, name) {
			texts = append(texts, f.text(name))
		}
	}
	return texts
}

// text returns a string without its quotes, and any other value as JSON.
func (f Fields) text(name string) string {
	var s string
	if json.Unmarshal(f[name], &s) != nil {
		return string(f[name])
	}
	return s
}

// PrintResponse prints a response. It returns [No] if a get has found nothing, or a cas hasn't swapped.
func (c *Client) PrintResponse(line []byte) error {
	var r response
	if err := json.Unmarshal(line, &r); err != nil {
		return err
	}

	lines := []string{string(line)}
	if !c.JSON {
		lines = c.describe(r)
	}
	if err := c.Print(lines...); err != nil {
		return err
	}

	if isFalse(r.Swapped) || isFalse(r.Found) && c.Command.Name != "delete" {
		return No
	}
	return nil
}

func isFalse(b *bool) bool { return b != nil && !*b }

// describe writes the notes about a response, and returns its data for people.
func (c *Client) describe(r response) []string {
	results := r.Rest.Results()
	switch {
	case isFalse(r.Swapped) && isFalse(r.Found):
		c.Notef("not swapped: absent")
	case isFalse(r.Swapped):
		c.Notef("not swapped")
	case isFalse(r.Found):
		c.Notef("absent")
	case len(results) > 0:
	case r.Swapped != nil:
		return []string{"swapped"}
	case r.Status != nil:
		r.Status.Indent(jsontext.WithIndent("  "))
		return strings.Split(string(r.Status), "\n")
	case r.Keys != nil || r.Prefixes != nil:
		return c.describeKeys(slices.Concat(r.Keys, r.Prefixes), r.More)
	case r.Log != nil:
		if r.More {
			c.Notef("there are older entries; -limit shows up to 1000")
		}
		return r.Log
	case r.Members != nil && c.aboutMembers():
		return c.describeMembers(r)
	default:
		return []string{"ok"}
	}
	return results
}

// aboutMembers reports whether the members are the command's result. Any response may bring them along.
func (c *Client) aboutMembers() bool {
	_, isOperation := c.Operations[c.Command.Name]
	return !isOperation || c.Command.Name == "members" || c.Command.Name == "change"
}

func (c *Client) describeKeys(names []string, more bool) []string {
	if more {
		c.Notef("there are more keys; continue with -after %s", forShell(slices.Max(names)))
	}
	if slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "\n") }) {
		c.Notef("a key contains a newline, so a script must use -json to tell the keys apart")
	}
	return names
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// forShell writes a text as one word for a shell.
func forShell(s string) string {
	switch {
	case plainWord.MatchString(s):
		return s
	case strings.ContainsFunc(s, unicode.IsControl):
		quoted := strconv.Quote(s)
		return "$'" + strings.ReplaceAll(quoted[1:len(quoted)-1], "'", `\'`) + "'"
	default:
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
}

func (c *Client) describeMembers(r response) (rows []string) {
	if r.Stale {
		c.Notef("This list may be stale, because no leader has confirmed it.")
	}
	for _, m := range r.Members {
		name := members.Name(m.text("id"))
		rows = append(rows, fmt.Sprintf("%-3s  %-7s  %s  %s", name, m.text("state"), m.text("peer"), m.text("client")))
	}
	return rows
}
