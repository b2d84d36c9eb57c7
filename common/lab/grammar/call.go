package grammar

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Client is the name of the lab's built-in client when it is an endpoint of a link.
const Client = "client"

// A Cluster provides the context needed to parse and complete arguments.
type Cluster struct {
	Stage  int
	Nodes  []string // node names
	Gone   []string // dead nodes that aren't members, which "all" leaves out
	Scenes []string // scene names, used only for completion

	// Leader returns the leader's name, or "" if there is none. It's called only for the word "leader".
	Leader func() string
}

// A Call is a command with its parsed arguments. Fields that the command doesn't use are zero. "leader" and "all" have
// already been resolved to names from [Cluster.Nodes].
type Call struct {
	Name  string
	Typed string // the name and the arguments, without @NODE

	Key, Value        string  // for trace, Value is "on", "off" or empty
	Expect            *string // the value that cas expects; nil means absent
	Prefix, Delimiter string
	Fields            map[string]string // the arguments of an [Operation], by field name

	Node   string   // NODE or @NODE
	Each   []string // if NODE or @NODE is "all", the nodes on which to repeat the call
	Nodes  []string // NODE..., or the nodes to replace
	Among  []string
	Groups [][]string // the sides of a partition
	Links  []Link     // the directions of a LINK, or every link that a partition cuts

	Time  time.Duration
	Count int
	Texts []string // anything else: lines to send, program arguments, new node names, a scene or a help topic
}

// A Link is one direction between two nodes, or between a node and the [Client].
type Link struct{ From, To string }

// Read parses the words that follow the command's name. If they are invalid, the error explains the mistake and the
// correct usage.
func (c Command) Read(words []Word, cluster Cluster) (Call, error) {
	r := &reader{command: c, cluster: cluster, words: words, call: Call{Name: c.Name}}

	// Read @NODE first, so that no other argument consumes it.
	if strings.HasSuffix(c.usage(), atNode.usage) {
		r.readAtNode()
	}
	r.call.Typed = strings.TrimSpace(c.Name + " " + Join(r.words))

	for _, a := range c.arguments {
		omitted := a.optional() && len(r.words) == 0
		if !omitted {
			a.read(r)
		}
	}
	if len(r.words) > 0 {
		r.unexpected(r.words...)
	}

	if last := len(words) - 1; r.err != nil && last >= 0 && slices.Contains(cluster.Nodes, words[last].Text) {
		corrected := append(slices.Clone(words[:last]), Word{Text: "@" + words[last].Text})
		if _, err := c.Read(corrected, cluster); err == nil {
			r.err = fmt.Errorf("to send the request to a specific node, write @%s", words[last].Text)
		}
	}
	if r.err != nil {
		return Call{}, r.err
	}
	return r.call, nil
}

// A reader parses arguments into a Call. After an error it continues with zero values, so only Read has to check for
// errors.
type reader struct {
	command Command
	cluster Cluster
	words   []Word // the words not yet consumed
	call    Call
	err     error // the first error
}

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *reader) misused(why string) {
	c := r.command
	r.fail(fmt.Errorf("%s: %s; usage: %s; example: %s", c.Name, why, c.usage(), c.example))
}

func (r *reader) unexpected(words ...Word) {
	r.misused("unexpected argument " + Shorten(Join(words)))
}

// take consumes the next word, or records an error if there is none.
func (r *reader) take() Word {
	if len(r.words) == 0 {
		r.misused("missing argument")
		return Word{}
	}

	w := r.words[0]
	r.words = r.words[1:]
	return w
}

// takeRest consumes all remaining words. There must be at least one.
func (r *reader) takeRest() []Word {
	words := []Word{r.take()}
	for len(r.words) > 0 {
		words = append(words, r.take())
	}
	return words
}

// takeNames consumes the next word, which should name one or more nodes.
func (r *reader) takeNames() string {
	if len(r.words) == 0 {
		r.misused("missing node name")
	}
	return r.take().Text
}

// takeNode consumes a word that names one node.
func (r *reader) takeNode() string {
	name := r.takeNames()
	if name == "all" {
		r.repeatOnAll()
		return ""
	}
	return r.node(name)
}

// repeatOnAll handles the word "all" in place of a single node.
func (r *reader) repeatOnAll() {
	if !r.command.repeats {
		r.fail(fmt.Errorf(`%s takes a single node, so it can't be "all"; choose one of %s`,
			r.command.Name, strings.Join(r.cluster.Nodes, ", ")))
	}
	r.call.Each = slices.Clone(r.cluster.Nodes)
}

// takeNodes consumes a word such as "n1,n2" or "all" and adds its nodes to list, skipping duplicates.
func (r *reader) takeNodes(list []string) []string {
	for name := range strings.SplitSeq(r.takeNames(), ",") {
		if name == "" {
			r.fail(errors.New("a name is missing; write a list of nodes with no spaces around its commas, as in n1,n2"))
		}
		if name == "all" {
			gone := slices.DeleteFunc(list, func(n string) bool { return slices.Contains(r.cluster.Nodes, n) })
			list = slices.Concat(r.cluster.Nodes, gone)
		} else if n := r.node(name); !slices.Contains(list, n) {
			list = append(list, n)
		}
	}
	return list
}

func (r *reader) node(name string) string {
	if r.command.takesGone && slices.Contains(r.cluster.Gone, name) {
		return name
	}

	n, err := r.cluster.node(name)
	if err != nil {
		r.fail(err)
	}
	return n
}

func (r *reader) time(w Word) time.Duration {
	d, err := parseTime(w)
	if err != nil {
		r.fail(err)
	}
	return d
}

// node resolves "leader" to the leader's name, and checks that any other name belongs to a node.
func (c Cluster) node(name string) (string, error) {
	if name == "leader" {
		leader := c.Leader()
		if leader == "" {
			return "", errors.New(`no leader was found; type "status" to see the nodes`)
		}
		return leader, nil
	}

	if slices.Contains(c.Gone, name) {
		return "", fmt.Errorf("%s is dead and isn't a member; you can only restart, wipe or add it", name)
	}
	if !slices.Contains(c.Nodes, name) {
		return "", fmt.Errorf("there is no node %q; the nodes are %s", Shorten(name), strings.Join(c.Nodes, ", "))
	}
	return name, nil
}
