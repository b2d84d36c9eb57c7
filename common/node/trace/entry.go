package trace

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftworkbook/common/node/quote"
)

// MaxShown is the maximum number of characters displayed for a key or value.
const MaxShown = 40

// A Request is a client request. It prints as, for example, "put x 1", omitting an empty Key and nil values.
type Request struct {
	Op, Key       string
	Expect, Value *string
	Session, Seq  uint64

	To          string   // the target of a leadership transfer
	Remove, Add []string // member IDs, printed as in "change -n2 +n4"
}

func (r Request) String() string {
	words := []string{r.Op}
	if name := cmp.Or(r.Key, r.To); name != "" {
		words = append(words, word(name))
	}
	for _, id := range r.Remove {
		words = append(words, word("-"+Names(id)))
	}
	for _, id := range r.Add {
		words = append(words, word("+"+Names(id)))
	}
	if r.Expect != nil {
		words = append(words, word(*r.Expect))
	} else if r.Op == "cas" {
		words = append(words, "absent")
	}
	if r.Value != nil {
		words = append(words, word(*r.Value))
	}
	return strings.Join(words, " ")
}

// word returns s unchanged if it is a short, plain word. Otherwise it quotes s, and cuts it at MaxShown characters.
func word(s string) string {
	quoted := quote.Short(s, MaxShown)
	oneWord := s != "" && !strings.Contains(s, " ")
	plain := quoted == `"`+s+`"` // nothing was cut or escaped
	if oneWord && plain {
		return s
	}
	return quoted
}

// An Entry is a log entry. It prints as, for example, "7@2 put x 1".
type Entry struct {
	Position Position
	// Command is the raw command stored in the log. Request is its decoded form, or nil if it can't be decoded.
	Command []byte
	Request *Request
	// Config lists the members, if the entry is a configuration.
	Config *Config
}

func (e Entry) String() string { return fmt.Sprintf("%v %s", e.Position, e.text()) }

func (e Entry) text() string {
	switch {
	case e.Config != nil:
		return Names(e.Config.String())
	case e.Request != nil:
		return e.Request.String()
	case len(e.Command) == 0:
		return "no-op"
	default:
		return quote.Short(string(e.Command), MaxShown)
	}
}

// Content converts the entry for Event.Entries.
func (e Entry) Content() Content {
	c := Content{Index: e.Position.Index, Term: e.Position.Term, Text: e.text(), Config: e.Config}
	if e.Request != nil {
		c.Session = e.Request.Session
		c.Seq = e.Request.Seq
	}
	return c
}

// LastThatFit returns the longest suffix of texts that fits in maxBytes when encoded as JSON array elements, even with
// HTML escaping.
func LastThatFit(texts []string, maxBytes int) []string {
	size := 0
	for i, text := range slices.Backward(texts) {
		quoted, _ := json.Marshal(text) // can't fail for a string
		size += len(quoted) + len(",")
		if size > maxBytes {
			return texts[i+1:]
		}
	}
	return texts
}
