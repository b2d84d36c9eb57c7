package grammar

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// An argument describes one parameter of a command, which may span several words.
type argument struct {
	usage string // its placeholder in the help, in brackets if it's optional
	read  func(*reader)
}

// as returns a copy of the argument with a different placeholder.
func (a argument) as(usage string) argument { return argument{usage: usage, read: a.read} }

func (a argument) optional() bool { return strings.HasPrefix(a.usage, "[") }

var (
	key      = argument{usage: "KEY", read: func(r *reader) { r.call.Key = r.take().Text }}
	value    = argument{usage: "VALUE", read: func(r *reader) { r.call.Value = r.take().Text }}
	oldValue = argument{usage: "OLD", read: (*reader).readOldValue}
	prefix   = argument{usage: "[PREFIX [DELIMITER]]", read: (*reader).readPrefix}
	within   = argument{usage: "[within TIME]", read: (*reader).readWithin}

	node         = argument{usage: "NODE", read: func(r *reader) { r.call.Node = r.takeNode() }}
	atNode       = argument{usage: "[@NODE]", read: func(*reader) {}} // already consumed by Command.Read
	nodeAndCount = argument{usage: "[NODE [COUNT]]", read: (*reader).readNodeAndCount}
	nodes        = argument{usage: "NODE...", read: func(r *reader) { r.call.Nodes = r.takeNodeList() }}
	oldNodes     = argument{usage: "OLD", read: func(r *reader) { r.call.Nodes = r.takeNodes(nil) }}
	among        = argument{usage: "[among NODES]", read: (*reader).readAmong}

	link        = argument{usage: "LINK", read: func(r *reader) { r.call.Links = r.link(r.takeRest()) }}
	linkAndTime = argument{usage: "LINK TIME", read: (*reader).readLinkAndTime}
	group       = argument{usage: "NODE...", read: func(r *reader) { r.partition(r.takeNodeList()) }}
	groups      = argument{usage: "NODES NODES...", read: (*reader).readGroups}

	duration = argument{usage: "TIME", read: func(r *reader) { r.call.Time = r.time(r.take()) }}
	onOrOff  = argument{usage: "[on|off]", read: (*reader).readOnOrOff}
	size     = argument{usage: "[COUNT]", read: (*reader).readSize}
	flags    = argument{usage: "[FLAG...]", read: (*reader).readFlags}
	text     = argument{read: func(r *reader) { r.call.Texts = []string{r.take().Text} }}
	program  = argument{usage: "COMMAND...", read: (*reader).readClientLine}
	texts    = argument{read: func(r *reader) { r.call.Texts = Texts(r.takeRest()) }}

	// otherCommand is the argument of "wait" and "after". Parse strips these keywords when they are used correctly, so
	// reading this argument is always an error.
	otherCommand = argument{read: func(r *reader) { r.misused("can't be used here") }}
)

func (r *reader) readOldValue() {
	old := r.take()
	if !old.Is("absent") {
		r.call.Expect = &old.Text
	}
}

func (r *reader) setField(name, text string) {
	if r.call.Fields == nil {
		r.call.Fields = map[string]string{}
	}
	r.call.Fields[name] = text
}

func (r *reader) readPrefix() {
	r.call.Prefix = r.take().Text
	if len(r.words) > 0 {
		r.call.Delimiter = r.take().Text
	}
}

// readClientLine reads the arguments of "run". It rejects the prompt's own keywords unless they are quoted, because the
// client would take them for keys or values.
func (r *reader) readClientLine() {
	words := r.takeRest()
	r.call.Texts = Texts(words)

	const format = `after "run", use the client's syntax for %s: %s (a key or value spelled like that must be quoted)`
	for _, w := range words[1:] {
		switch {
		case w.isAtNode():
			r.fail(fmt.Errorf(format, "@NODE", "-servers ADDRESS"))
		case w.Is("absent") && words[0].Text == "cas" && !slices.Contains(r.call.Texts, "-absent"):
			r.fail(fmt.Errorf(format, `"absent"`, "run cas -absent KEY NEW"))
		case w.Is("within") && words[0].Text == "get":
			r.fail(fmt.Errorf(format, `"within"`, "run get KEY -max-staleness TIME, from stage 4 on"))
		}
	}
}

var errWithin = errors.New("expected a staleness bound after the key; example: get x within 1s")

func (r *reader) readWithin() {
	if r.cluster.Stage < FirstSession {
		r.fail(NotYet("within", FirstSession, r.cluster.Stage))
	}

	keyword := r.take()
	if !keyword.Is("within") || len(r.words) == 0 {
		r.fail(errWithin)
	}

	r.call.Time = r.time(r.take())
}

const quoteAt = "a key or value that starts with @ must be quoted"

// readAtNode consumes the last word if it has the form @NODE. Such a word is an error anywhere else, where it would be
// mistaken for a key or a value.
func (r *reader) readAtNode() {
	i := slices.IndexFunc(r.words, Word.isAtNode)
	if i < 0 {
		return
	}
	if i < len(r.words)-1 {
		r.fail(fmt.Errorf("%s must be the last word; %s", Shorten(r.words[i].Text), quoteAt))
	}

	name := strings.TrimPrefix(r.words[i].Text, "@")
	r.words = r.words[:i]
	if name == "all" {
		r.repeatOnAll()
		return
	}

	node, err := r.cluster.node(name)
	if err != nil {
		r.fail(fmt.Errorf("%w; %s", err, quoteAt))
	}
	r.call.Node = node
}

// maxEntries is the maximum number of log entries that a node returns.
const maxEntries = 1000

func (r *reader) readNodeAndCount() {
	r.call.Node = r.takeNode()
	if len(r.words) == 0 {
		return
	}

	w := r.take()
	count, err := strconv.Atoi(w.Text)
	if err != nil || count < 1 || count > maxEntries {
		r.fail(fmt.Errorf("%s is not a valid entry count; use 1 to %d; example: log n1 5",
			Shorten(w.Text), maxEntries))
	}
	r.call.Count = count
}

// takeNodeList consumes nodes that are separated by commas or spaces, up to the keyword "among".
func (r *reader) takeNodeList() []string {
	list := r.takeNodes(nil)
	for len(r.words) > 0 && !r.words[0].Is("among") {
		list = r.takeNodes(list)
	}
	return list
}

func (r *reader) readAmong() {
	if r.cluster.Stage < FirstCluster {
		r.fail(NotYet("among", FirstCluster, r.cluster.Stage))
	}
	if r.cluster.Stage >= FirstMembers {
		r.fail(errors.New(`this stage keeps its membership in the log instead of a flag; ` +
			`use "init", "add" or "remove"`))
	}

	r.take() // skip the keyword "among", where takeNodeList stopped
	r.call.Among = r.takeNodeList()
}

func (r *reader) readOnOrOff() {
	if r.words[0].Is("on") || r.words[0].Is("off") {
		r.call.Value = r.take().Text
	}
}

func (r *reader) readSize() {
	if strings.HasPrefix(r.words[0].Text, "-") {
		return // this is a flag, so the count was omitted
	}

	w := r.take()
	count, err := strconv.Atoi(w.Text)
	if err != nil || count < 1 {
		r.fail(fmt.Errorf("%s is not a valid node count; example: reset 3", Quote(Shorten(w.Text))))
	}
	r.call.Count = count
}

// completeFlag matches a node's flag that doesn't take the next word as its value.
var completeFlag = regexp.MustCompile(`=|^--?(trace|json|exit-on-stdin-close)$`)

// readFlags reads flags for the nodes. It rejects a word that is neither a flag nor a flag's value, because the nodes
// could only reject it once the old cluster was gone.
func (r *reader) readFlags() {
	expectsValue := false
	for _, w := range r.takeRest() {
		isFlag := strings.HasPrefix(w.Text, "-")
		if !isFlag && !expectsValue {
			r.unexpected(w)
		}
		expectsValue = isFlag && !completeFlag.MatchString(w.Text)
		r.call.Texts = append(r.call.Texts, w.Text)
	}
}

func (r *reader) readLinkAndTime() {
	words := r.takeRest()
	if len(words) < 2 {
		r.misused("missing argument")
	}

	last := len(words) - 1
	r.call.Time = r.time(words[last])
	r.call.Links = r.link(words[:last])
}

// linkPattern matches n1 n2 for both directions of a link, and n1>n2 or n2<n1 for one.
var linkPattern = regexp.MustCompile(`^(\w+)([ <>])(\w+)$`)

// link parses a LINK argument and returns the one or two directions that it covers.
func (r *reader) link(words []Word) []Link {
	m := linkPattern.FindStringSubmatch(Join(words))
	if m == nil || m[1] == m[3] {
		advice := "write n1 n2 for both directions, n1>n2 for one, or client<n1"
		if r.command.Name == "heal" { // the user probably wants to undo "isolate" or "partition"
			advice = `type "heal" by itself to remove all faults, or name one link, as in heal n1 n2`
		}
		r.fail(fmt.Errorf("%s is not a valid link; %s", Shorten(Join(words)), advice))
		return nil
	}

	there := Link{From: r.endOfLink(m[1]), To: r.endOfLink(m[3])}
	if there.From == there.To {
		r.fail(fmt.Errorf("%s is the leader, so it's at both ends of this link; name two different nodes", there.From))
	}

	back := Link{From: there.To, To: there.From}
	switch m[2] {
	case ">":
		return []Link{there}
	case "<":
		return []Link{back}
	default:
		return []Link{there, back}
	}
}

func (r *reader) endOfLink(name string) string {
	if name == Client {
		return Client
	}
	if name == "all" {
		r.fail(errors.New(`each end of a link is a single node, so it can't be "all"; name one link at a time`))
	}

	n, err := r.cluster.node(name)
	if err != nil {
		r.fail(fmt.Errorf(`%w; you can also use "client"`, err))
	}
	return n
}

func (r *reader) readGroups() {
	all := [][]string{r.takeNodes(nil)}
	for len(r.words) > 0 {
		all = append(all, r.takeNodes(nil))
	}
	r.partition(all...)
}

// partition stores the groups in the call, along with every link that crosses between them. Any unlisted nodes form an
// additional group.
func (r *reader) partition(groups ...[]string) {
	groupOf := map[string]int{} // 0 for unlisted nodes
	for i, members := range groups {
		for _, n := range members {
			if groupOf[n] != 0 {
				r.fail(fmt.Errorf("%s is in two groups; name each node once; example: partition n1,n2 n3,n4,n5", n))
			}
			groupOf[n] = i + 1
		}
	}

	for _, from := range r.cluster.Nodes {
		for _, to := range r.cluster.Nodes {
			if groupOf[from] != groupOf[to] {
				r.call.Links = append(r.call.Links, Link{From: from, To: to})
			}
		}
	}

	r.call.Groups = groups
	others := slices.DeleteFunc(slices.Clone(r.cluster.Nodes), func(n string) bool { return groupOf[n] > 0 })
	if len(others) > 0 {
		r.call.Groups = append(groups, others)
	}

	if len(r.call.Links) == 0 {
		r.fail(errors.New("a partition needs two groups; example: partition n1,n2 n3,n4,n5"))
	}
}
