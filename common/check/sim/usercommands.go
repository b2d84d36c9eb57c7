package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftworkbook/common/check/core"
	"raftworkbook/common/web/recording"
)

// A userCommand starts to run, and returns a function for its answer, or nil if that's "ok".
type userCommand struct {
	usage    string
	min, max int // arguments
	run      func(c *Cluster, args []string) (answer func() string, err error)
}

// userCommands are those of the lab that make sense in a simulation.
var userCommands = map[string]userCommand{
	"put":    {"KEY VALUE [@NODE]", 2, 3, func(c *Cluster, args []string) (func() string, error) { return c.write("put", args, 2) }},
	"delete": {"KEY [@NODE]", 1, 2, func(c *Cluster, args []string) (func() string, error) { return c.write("delete", args, 1) }},
	"get":    {"KEY [@NODE]", 1, 2, (*Cluster).read},

	"kill":     {"NODE, or leader, or all", 1, 1, forNodes(func(c *Cluster, n *node) { c.simulation.kill(n) })},
	"restart":  {"NODE, or all", 1, 1, forNodes((*Cluster).restart)},
	"pause":    {"NODE", 1, 1, forNodes(func(_ *Cluster, n *node) { n.paused = n.core != nil })},
	"resume":   {"NODE, or all", 1, 1, forNodes(func(c *Cluster, n *node) { c.resume(n) })},
	"lead":     {"NODE: start an election", 1, 1, forNodes(func(c *Cluster, n *node) { c.input(n, func() { n.lead(0) }) })},
	"snapshot": {"NODE: take one, and compact the log", 1, 1, forNodes((*Cluster).snapshot)},

	"isolate":   {"NODE", 1, 1, (*Cluster).partition},
	"partition": {"NODE,NODE...: cut them off from the others", 1, 1, (*Cluster).partition},
	"cut":       {"A>B, or A B for both directions", 1, 2, (*Cluster).cut},
	"slow":      {"A>B DURATION", 2, 2, (*Cluster).slow},
	"heal":      {"nothing, or A B: repair all links, or one", 0, 2, (*Cluster).heal},

	"add":      {"NODE", 1, 1, (*Cluster).add},
	"remove":   {"NODE", 1, 1, (*Cluster).remove},
	"transfer": {"NODE: make it the leader", 1, 1, (*Cluster).transfer},
}

// pick returns the nodes that a word names: n1, or n1,n2, or leader, or all.
func (c *Cluster) pick(word string) (nodes []*node, err error) {
	for _, n := range c.nodes {
		if c.states[n.id] != "" && (word == "all" || word == "leader" && n == c.leader() || slices.Contains(strings.Split(word, ","), n.id)) {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) < len(strings.Split(word, ",")) {
		return nil, fmt.Errorf("there is no %s", word)
	}
	return nodes, nil
}

func forNodes(do func(c *Cluster, n *node)) func(*Cluster, []string) (func() string, error) {
	return func(c *Cluster, args []string) (func() string, error) {
		nodes, err := c.pick(args[0])
		for _, n := range nodes {
			do(c, n)
		}
		return nil, err
	}
}

func (c *Cluster) restart(n *node) {
	if n.core == nil {
		c.start(n)
	}
}

func (c *Cluster) snapshot(n *node) {
	if n.core != nil && n.machine.Index > n.snapshot.Index && !n.snapshotting {
		c.takeSnapshot(n)
	}
}

// Clients.

// ask sends a request to the node in the last argument after @. If there's none, the leader gets it, and again until
// one accepts it or the client gives up. response returns the response once it has arrived.
func (c *Cluster) ask(kind string, args []string, response *func() string, take func(n *node) error) {
	to, named := strings.CutPrefix(args[len(args)-1], "@")
	deadline := c.now + clientTimeout
	var try func()
	retry := func() {
		if c.now+retryPause < deadline {
			c.after(retryPause, try)
		}
	}
	try = func() {
		n := c.leader()
		if named {
			n = c.checker.node(to)
		}
		if n == nil {
			retry()
			return
		}
		sent := c.now
		c.after(c.Delay.min, func() {
			c.showMessage(recording.Message{From: "client", To: n.id, Type: kind}, sent, n.core == nil)
			c.input(n, func() {
				if err := take(n); err != nil && named {
					*response = c.respond(n, err.Error())
				} else if err != nil {
					retry()
				}
			})
		})
	}
	try()
}

// respond shows a response on its way, and returns a function that returns it once it has arrived.
func (c *Cluster) respond(n *node, text string) func() string {
	sent, arrival := c.now, c.now+c.Delay.min
	c.after(c.Delay.min, func() { c.showMessage(recording.Message{From: n.id, To: "client", Type: "response"}, sent, false) })
	return func() string {
		if c.now < arrival {
			return ""
		}
		return text
	}
}

func (c *Cluster) write(kind string, args []string, words int) (func() string, error) {
	command := strings.Join(append([]string{kind}, args[:words]...), " ")
	response := func() string { return "" }
	c.ask(kind, args, &response, func(n *node) error {
		index, term, err := n.propose([]byte(command))
		if err != nil {
			return err
		}
		number := len(c.clients.requests)
		c.clients.requests = append(c.clients.requests, request{})
		n.waiting[index] = waiter{number, term}
		response = func() string {
			switch c.clients.requests[number].outcome {
			case acknowledged:
				response = c.respond(n, "ok")
			case rejected:
				response = c.respond(n, "not written: a new leader has replaced the entry")
			}
			return ""
		}
		return nil
	})
	return func() string { return response() }, nil
}

func (c *Cluster) read(args []string) (func() string, error) {
	response := func() string { return "" }
	c.ask("get", args, &response, func(n *node) error {
		reads := len(n.reads)
		if n.read(0); len(n.reads) == reads {
			return errors.New("not the leader")
		}
		n.reads[reads].reply = func(applied uint64) { response = c.respond(n, c.value(args[0], applied)) }
		return nil
	})
	return func() string { return response() }, nil
}

// value returns the value of a key after the first committed entries.
func (c *Cluster) value(key string, applied uint64) string {
	value := "not found"
	for _, e := range c.checker.applied[:applied] {
		switch words := strings.Fields(string(e.Command)); {
		case len(words) == 3 && words[1] == key:
			value = words[2]
		case len(words) == 2 && words[1] == key:
			value = "not found"
		}
	}
	return value
}

// Links.

// links returns both ends of each direction that the arguments name: "n1>n2", or "n1 n2" for both directions.
func (c *Cluster) links(args []string) (links [][2]*node, err error) {
	if len(args) == 2 {
		args = []string{args[0] + ">" + args[1], args[1] + ">" + args[0]}
	}
	for _, link := range args {
		from, to, _ := strings.Cut(link, ">")
		a, b := c.checker.node(from), c.checker.node(to)
		if a == nil || b == nil || a == b {
			return nil, fmt.Errorf("there is no link %s; links between nodes are called n1>n2", link)
		}
		links = append(links, [2]*node{a, b})
	}
	return links, nil
}

func (c *Cluster) cut(args []string) (func() string, error) {
	links, err := c.links(args)
	for _, link := range links {
		c.network.cut(link[0], link[1], forever)
	}
	c.recordFaults()
	return nil, err
}

func (c *Cluster) slow(args []string) (func() string, error) {
	links, err := c.links(args[:1])
	if err != nil {
		return nil, err
	}
	delay, err := time.ParseDuration(args[1])
	if err != nil || delay < 0 {
		return nil, fmt.Errorf("%s isn't a time; write 500ms, for example", args[1])
	}
	c.network[links[0][0].number][links[0][1].number].slow = delay
	c.recordFaults()
	return nil, nil
}

func (c *Cluster) heal(args []string) (func() string, error) {
	links, err := c.links(args)
	for _, link := range links {
		c.network[link[0].number][link[1].number] = network{}[0][0]
	}
	if len(args) == 0 {
		c.network = network{}
	}
	c.recordFaults()
	return nil, err
}

func (c *Cluster) partition(args []string) (func() string, error) {
	nodes, err := c.pick(args[0])
	side := 0
	for _, n := range nodes {
		side |= 1 << n.number
	}
	c.simulation.partition(forever, side)
	c.recordFaults()
	return nil, err
}

func (c *Cluster) recordFaults() {
	faults := []string{}
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			link := c.network[a.number][b.number]
			if c.states[a.id] == "" || c.states[b.id] == "" {
				continue
			}
			if link.cutUntil == forever {
				faults = append(faults, fmt.Sprintf("%s>%s cut", a.id, b.id))
			}
			if link.slow > 0 {
				faults = append(faults, fmt.Sprintf("%s>%s delay %v", a.id, b.id, link.slow))
			}
		}
	}
	c.AddAt(c.now, recording.Event{Faults: faults})
}

// Members.

func (c *Cluster) add(args []string) (func() string, error) {
	n := c.checker.node(args[0])
	if n == nil {
		return nil, fmt.Errorf("there can be at most %d nodes: n1 to n%d", maxNodes, maxNodes)
	}
	answer, err := c.change(func(voters []string) []string { return append(voters, n.id) })
	if err == nil {
		c.restart(n)
	}
	return answer, err
}

func (c *Cluster) remove(args []string) (func() string, error) {
	nodes, err := c.pick(args[0])
	if err != nil {
		return nil, err
	}
	answer, err := c.change(func(voters []string) []string {
		return slices.DeleteFunc(voters, func(id string) bool { return id == nodes[0].id })
	})
	if err != nil {
		return nil, err
	}
	return func() string { // a node that was removed isn't needed any more
		text := answer()
		if text == "ok" {
			c.simulation.kill(nodes[0])
			c.states[nodes[0].id] = ""
			c.AddAt(c.now, recording.Event{Process: &recording.Process{Node: nodes[0].id, State: "gone"}})
		}
		return text
	}, nil
}

// change asks the leader for other voters. The answer comes when they are in force.
func (c *Cluster) change(edit func(voters []string) []string) (func() string, error) {
	var wanted core.Config
	return c.order(func(leader core.Changer) error {
		now, _ := leader.Configs()
		wanted.Voters = edit(slices.Clone(now.Voters))
		slices.Sort(wanted.Voters)
		wanted.Voters = slices.Compact(wanted.Voters)
		return leader.ChangeMembers(wanted.Voters)
	}, func(leader core.Changer) bool {
		_, applied := leader.Configs()
		return applied.Equal(wanted)
	})
}

func (c *Cluster) transfer(args []string) (func() string, error) {
	to := c.checker.node(args[0])
	return c.order(
		func(leader core.Changer) error { return leader.TransferLeadership(args[0]) },
		func(core.Changer) bool { return c.leader() == to })
}

// order tells the leader to do something, and answers when it's done.
func (c *Cluster) order(do func(leader core.Changer) error, done func(leader core.Changer) bool) (func() string, error) {
	n := c.leader()
	if n == nil {
		return nil, errors.New("there is no leader; try again later")
	}
	var err error
	accepted := false
	c.input(n, func() { err, accepted = do(n.core.(core.Changer)), true })
	return func() string {
		if err != nil {
			return err.Error()
		}
		if n := c.leader(); accepted && n != nil && done(n.core.(core.Changer)) {
			return "ok"
		}
		return ""
	}, nil
}
