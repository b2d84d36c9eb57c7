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

	data, notes := []string{plainJSON(line)}, []string(nil)
	if !c.JSON {
		data, notes = r.describe(c.Command.Name, c.onTerminal())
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
	return string(line)
}

func isFalse(b *bool) bool { return b != nil && !*b }

// aboutMembers lists the commands whose result is the member list. Responses to other commands may include the list
// too, but it isn't printed for them.
var aboutMembers = []string{"members", "change", "add", "remove", "replace"}

// usualResults names the fields of Rest that hold the result of one of the workbook's own operations.
var usualResults = []string{"value", "length", "session"}

// describe formats the response to a command as lines of data for standard output and notes for standard error.
func (r response) describe(command string, onTerminal bool) (data, notes []string) {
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
		return strings.Split(string(r.Status), "\n"), nil
	case r.Keys != nil || r.Prefixes != nil:
		return r.describeKeys(onTerminal)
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

func (r response) describeKeys(onTerminal bool) (names, notes []string) {
	names = slices.Concat(r.Keys, r.Prefixes)
	if r.More {
		notes = append(notes, "there are more keys; continue with -after "+shellQuote(slices.Max(names)))
	}
	hasNewline := slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, "\n") })
	if hasNewline && !onTerminal { // on a terminal, Print quotes the key
		notes = append(notes, "a key contains a newline, so a script must use -json to tell the keys apart")
	}
	return names, notes
}

var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// shellQuote quotes s, if necessary, so that a shell reads it as a single word.
func shellQuote(s string) string {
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
