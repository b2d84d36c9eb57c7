package netfault

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// A link is one direction between two nodes.
type link struct{ from, to string }

func (l link) reverse() link { return link{l.to, l.from} }

// faults are the faults of a link. They add up. The zero value is a healthy link.
type faults struct {
	cut, stall, reorder bool
	delay               time.Duration
}

// blocked reports whether nothing gets through.
func (f faults) blocked() bool { return f.cut || f.stall }

// Cut silently drops all messages on the link, queued ones too.
func (f *Forwarder) Cut(from, to string) {
	f.change(link{from, to}, func(x *faults) { x.cut = true })
}

// Delay delays each message by d; 0 ends the delay.
func (f *Forwarder) Delay(from, to string, d time.Duration) {
	f.change(link{from, to}, func(x *faults) { x.delay = max(d, 0) })
}

// Stall holds all messages back until the link is healed. A sender blocks when 4 MiB are queued on its connection.
func (f *Forwarder) Stall(from, to string) {
	f.change(link{from, to}, func(x *faults) { x.stall = true })
}

// Reorder delays each message by a random time up to 20 ms, so that later ones may overtake it. It returns an error in
// raw mode, because a reordered byte stream would be damaged.
func (f *Forwarder) Reorder(from, to string) error {
	if f.options.Raw {
		return errors.New("can't reorder messages on encrypted links; start the cluster without TLS")
	}
	f.change(link{from, to}, func(x *faults) { x.reorder = true })
	return nil
}

// Heal removes all faults from a link. What it held back is sent at once, in order.
func (f *Forwarder) Heal(from, to string) {
	f.change(link{from, to}, func(x *faults) { *x = faults{} })
}

// HealAll removes all faults from all links.
func (f *Forwarder) HealAll() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for l := range f.faults {
		f.setFaults(l, faults{})
	}
}

// Faults lists the current faults, sorted, for example "n1>n2 cut" or "n1>n2 delay 200ms".
func (f *Forwarder) Faults() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var list []string
	for l, x := range f.faults {
		add := func(set bool, fault string) {
			if set {
				list = append(list, fmt.Sprintf("%s>%s %s", l.from, l.to, fault))
			}
		}
		add(x.cut, "cut")
		add(x.delay > 0, fmt.Sprintf("delay %v", x.delay))
		add(x.reorder, "reorder")
		add(x.stall, "stall")
	}
	slices.Sort(list)
	return list
}

func (f *Forwarder) change(l link, edit func(*faults)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x := f.faults[l]
	edit(&x)
	f.setFaults(l, x)
}

// setFaults sets the faults of a link, for existing connections too. The caller holds mu.
func (f *Forwarder) setFaults(l link, x faults) {
	f.faults[l] = x
	for s := range f.sessions {
		s.setFaults(l, x)
	}
	close(f.changed)
	f.changed = make(chan struct{})
}
