package lab

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"raftworkbook/common/lab/netfault"
)

// clientName is the name of the prompt's client on its links.
const clientName = "client"

// A direction is one direction of a link.
type direction struct{ from, to string }

// linkPattern matches n1 n2 for both directions of a link, and n1>n2 or n2<n1 for one.
var linkPattern = regexp.MustCompile(`^(\w+)([ <>])(\w+)$`)

// link reads the directions of a link.
func (l *Lab) link(ctx context.Context, ws []word) ([]direction, error) {
	m := linkPattern.FindStringSubmatch(join(ws))
	if m == nil || m[1] == m[3] {
		return nil, fmt.Errorf("%s is not a link; write n1 n2 for both directions, n1>n2 for one, or client<n1", shorten(join(ws)))
	}
	for _, end := range []int{1, 3} {
		if m[end] != clientName {
			n, err := l.node(ctx, m[end])
			if err != nil {
				return nil, fmt.Errorf("%w, and client", err)
			}
			m[end] = n.ID
		}
	}
	there, back := direction{m[1], m[3]}, direction{m[3], m[1]}
	return map[string][]direction{" ": {there, back}, ">": {there}, "<": {back}}[m[2]], nil
}

// onLink returns a command that does something to each direction of a link. Without a link, it heals all of them.
func onLink(do func(f *netfault.Forwarder, from, to string)) runFunc {
	return func(ctx context.Context, l *Lab, a arguments) (string, error) {
		if len(a.words) == 0 {
			return l.inject(ctx, []direction{{}}, func(f *netfault.Forwarder, _, _ string) { f.HealAll() })
		}
		directions, err := l.link(ctx, a.words)
		if err != nil {
			return "", err
		}
		return l.inject(ctx, directions, do)
	}
}

func runSlow(ctx context.Context, l *Lab, a arguments) (string, error) {
	last := len(a.words) - 1
	by, err := duration(a.words[last])
	if err != nil {
		return "", err
	}
	delay := func(f *netfault.Forwarder, from, to string) { f.Delay(from, to, by) }
	return onLink(delay)(ctx, l, arguments{words: a.words[:last]})
}

// inject does something to directions of links. The client connects first if it's at one end: no connection can be made
// while one direction is cut, and the point is to see requests and responses get lost.
func (l *Lab) inject(ctx context.Context, directions []direction, do func(f *netfault.Forwarder, from, to string)) (string, error) {
	if l.forwarder == nil {
		return "", errors.New("this lab runs without the forwarder, so there can't be faults on links")
	}
	for _, d := range directions {
		for _, n := range l.running() {
			if d == (direction{clientName, n.ID}) || d == (direction{n.ID, clientName}) {
				l.connect(ctx, n, nil) // if that fails, the link is as good as cut
			}
		}
	}
	for _, d := range directions {
		do(l.forwarder, d.from, d.to)
	}
	return "ok", nil
}

// runPartition cuts every link between groups of nodes. Nodes that are in no group form another one.
func runPartition(ctx context.Context, l *Lab, a arguments) (string, error) {
	group := map[*node]int{}
	for i := range a.words {
		nodes, err := l.list(ctx, a.words[i:i+1])
		if err != nil {
			return "", err
		}
		for _, n := range nodes {
			group[n] = i + 1
		}
	}
	var directions []direction
	for _, a := range l.nodes() {
		for _, b := range l.nodes() {
			if group[a] != group[b] {
				directions = append(directions, direction{a.ID, b.ID})
			}
		}
	}
	if len(directions) == 0 {
		return "", errors.New("a partition needs two groups, such as: partition n1,n2 n3,n4,n5")
	}
	return l.inject(ctx, directions, (*netfault.Forwarder).Cut)
}

// faults is a line for the faults that are set, as one would type them: "faults: cut n1 n2, slow n1>n3 200ms".
func (l *Lab) faults() string {
	if l.forwarder == nil || len(l.forwarder.Faults()) == 0 {
		return ""
	}
	all := l.forwarder.Faults() // "n1>n2 delay 200ms"
	var names []string
	for _, fault := range all {
		m := faultPattern.FindStringSubmatch(strings.Replace(fault, "delay", "slow", 1))
		name := m[3] + " " + m[1] + ">" + m[2] + m[4]
		if slices.Contains(all, strings.Replace(fault, m[1]+">"+m[2], m[2]+">"+m[1], 1)) { // both directions
			if m[1] > m[2] {
				continue
			}
			name = m[3] + " " + m[1] + " " + m[2] + m[4]
		}
		names = append(names, name)
	}
	return "\nfaults: " + strings.Join(names, ", ")
}

var faultPattern = regexp.MustCompile(`^(.+)>(\w+) (\w+)(.*)$`)
