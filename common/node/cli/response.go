package cli

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"raftworkbook/common/node/members"
	"raftworkbook/common/node/quote"
)

// A response has named fields for the results that need special treatment. Rest collects all others.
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
	Rest     Fields         `json:",embed,inline"`
}

// Fields holds the undecoded members of a JSON object, keyed by name.
//
// A map that collects a struct's other members needs the tag ",embed,inline". Our JSON library calls the option
// "embed", but on Go 1.26 with GOEXPERIMENT=jsonv2 it forwards to the standard library, which calls it "inline".
type Fields map[string]jsontext.Value

// envelope lists the response fields that are metadata rather than results.
var envelope = []string{"id", "ok", "index", "staleness_ms", "cluster"}

// Results formats every field that isn't metadata, sorted by field name. This lets the command line print the result of
// an operation that this package doesn't know about.
func (f Fields) Results() (texts []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if !slices.Contains(envelope, name) {
			texts = append(texts, f.text(name))
		}
	}
	return texts
}

// text formats the named field: a string without its quotes, and any other value as JSON.
func (f Fields) text(name string) string {
	var s string
	if json.Unmarshal(f[name], &s) != nil {
		return string(f[name])
	}
	return s
}

// PrintResponse prints a response. It returns [No] if a get found nothing or a cas didn't swap.
func (c *Client) PrintResponse(line []byte) error {
	var r response
	if err := json.Unmarshal(line, &r); err != nil {
		return err
	}

	var data, notes []string
	if c.JSON {
		data = []string{plainJSON(line)}
	} else {
		data, notes = r.describe(c.Command.Name)
	}

	hasNewline := func(name string) bool { return strings.Contains(name, "\n") }
	splitsKey := slices.ContainsFunc(r.Keys, hasNewline) || slices.ContainsFunc(r.Prefixes, hasNewline)
	switch {
	case splitsKey && !c.JSON && !c.onTerminal(): // on a terminal, Print quotes the key
		return errors.New("a key contains a newline, so it would look like two keys; use -json")
	case c.raw && !isFalse(r.Found):
		return c.write(r.Rest.text("value"))
	case c.expectsWordAbsent && !c.JSON && isFalse(r.Found):
		notes = []string{`not swapped: the key doesn't exist; to create it, write -absent, because "absent" is a value`}
	}

	notFound := isFalse(r.Found) && c.Command.Name != "delete"
	if notFound || isFalse(r.Swapped) {
		c.note(notes)
		if err := c.Print(data...); err != nil {
			return err
		}
		return No
	}
	defer c.note(notes) // print the notes last, so that a long list doesn't scroll them away
	return c.Print(data...)
}

func (c *Client) note(notes []string) {
	for _, note := range notes {
		c.Notef("%s", note)
	}
}

// plainJSON returns a line without the escapes that only HTML needs.
func plainJSON(line jsontext.Value) string {
	line.Format()
	return escapeControls(line)
}

// unescapedControl matches the control characters that JSON allows in a string.
var unescapedControl = regexp.MustCompile(`[\x7f-\x9f]`)

// escapeControls returns the same JSON value in a form that a terminal won't interpret.
func escapeControls(value jsontext.Value) string {
	escape := func(control string) string { return fmt.Sprintf(`\u%04x`, []rune(control)[0]) }
	return unescapedControl.ReplaceAllStringFunc(string(value), escape)
}

func isFalse(b *bool) bool { return b != nil && !*b }

// aboutMembers lists the commands whose result is the member list. Responses to other commands may include the list
// too, but it isn't printed for them.
var aboutMembers = []string{"members", "change", "add", "remove", "replace"}

// usualResults names the fields of Rest that hold the result of one of the workbook's own operations.
var usualResults = []string{"value", "length", "session"}

// describe formats the response to a command as lines of data for standard output and notes for standard error.
func (r response) describe(command string) (data, notes []string) {
	if _, known := operationHelp[command]; known { // hide fields from newer servers, which could break scripts
		isUnusual := func(name string, _ jsontext.Value) bool { return !slices.Contains(usualResults, name) }
		maps.DeleteFunc(r.Rest, isUnusual)
	}

	results := r.Rest.Results()
	switch {
	case isFalse(r.Swapped) && isFalse(r.Found):
		return nil, []string{"not swapped: absent"}
	case isFalse(r.Swapped):
		return results, []string{"not swapped"}
	case isFalse(r.Found):
		return nil, []string{"absent"}
	case len(results) > 0:
		return results, nil
	case r.Swapped != nil:
		return []string{"swapped"}, nil
	case r.Status != nil:
		r.Status.Format(jsontext.WithIndent("  "))
		return strings.Split(escapeControls(r.Status), "\n"), nil
	case r.Keys != nil || r.Prefixes != nil:
		return r.describeKeys()
	case r.Log != nil && r.More:
		return r.Log, []string{"there are older entries; -limit shows up to 1000"}
	case r.Log != nil:
		return r.Log, nil
	case slices.Contains(aboutMembers, command):
		return r.describeMembers()
	default:
		return []string{"ok"}, nil
	}
}

func (r response) describeKeys() (names, notes []string) {
	names = slices.Concat(r.Keys, r.Prefixes)
	if !r.More || len(names) == 0 {
		return names, nil
	}

	last := slices.Max(names)
	if strings.Contains(last, "\x00") { // no argument can contain this byte
		return names, []string{"there are more keys; raise -limit to see them"}
	}
	return names, []string{"there are more keys; continue with -after " + quote.Shell(last)}
}

func (r response) describeMembers() (rows, notes []string) {
	if r.Stale {
		notes = append(notes, "This list may be stale, because no leader has confirmed it.")
	}
	for _, m := range r.Members {
		name := members.Name(m.text("id"))
		rows = append(rows, fmt.Sprintf("%-3s  %-7s  %s  %s", name, m.text("state"), m.text("peer"), m.text("client")))
	}
	return rows, notes
}
