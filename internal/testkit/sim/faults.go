package sim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// crash ends a process, either alone or by a power failure of its machine.
func (w *World) crash(n *node) {
	if n.core == nil {
		return
	}
	power := w.rng.IntN(100) < w.power
	w.Some.Crashes++
	if power {
		w.Some.PowerLosses++
	}
	w.trace("node %d crashes, power %v", n.id, power)
	n.disk.crash(power, w.rng.IntN(2) == 0, w.o.Bugs)
	n.core = nil
	if w.onCrash != nil {
		w.onCrash(n)
	}
}

// die ends a machine permanently, with everything that it has sent and nobody has received. At most two of six die.
func (w *World) die(n *node) {
	dead := 0
	for _, o := range w.nodes {
		if o.dead {
			dead++
		}
	}
	if n.dead || dead >= 2 {
		return
	}
	w.crash(n)
	w.net = slices.DeleteFunc(w.net, func(m *core.Message) bool { return m.From == n.disk.member })
	n.dead, n.diedAt = true, nil
	for _, o := range w.nodes {
		n.diedAt = append(n.diedAt, o.ticked)
	}
	w.Some.Deaths++
	w.trace("node %d dies", n.id)
}

// wipe replaces a machine's disk with an empty one. The machine is a new member from then on.
func (w *World) wipe(n *node) {
	if w.Some.Wipes >= 2 || w.Some.Restores > 0 || n.restored {
		return
	}
	w.crash(n)
	w.Some.Wipes++
	n.disk = w.newDisk(n.id)
	n.said, n.refused, n.banned, n.backup = core.Ballot{}, false, false, nil
	n.mirror, n.mirrorAt = nil, 0
	w.trace("node %d wiped", n.id)
}

// damage makes a commit unreadable, like bit rot. The damage is detected at the next start. The last commit is spared, because no log can
// distinguish its damage from a torn write.
func (w *World) damage(n *node) {
	d := n.disk
	last := d.synced - 1
	if last-d.first < 1 || n.refused || n.restored {
		return
	}
	i := d.first + w.rng.IntN(last-d.first)
	if w.rng.IntN(2) == 0 { // prefer recent commits
		i = max(d.first, last-1-w.rng.IntN(3))
	}
	d.commits[i].damaged = true
	if w.rng.IntN(8) == 0 && i+1 < last {
		d.commits[i+1].damaged = true
	}
	w.trace("node %d: commit %d damaged", n.id, i)
	if n.core != nil && w.rng.IntN(2) == 0 {
		w.crash(n)
	}
}

// restore returns a disk to an older state, like a virtual machine restored from a backup. It does so only if all other members, any of
// which may lead, know the boot that is lost: otherwise no node could detect it.
func (w *World) restore(n *node) {
	b := n.backup
	if b == nil || b.member != n.disk.member || w.Some.Restores > 0 || w.Some.Wipes > 0 || w.weights[evDamage] > 0 || n.refused {
		return
	}
	for _, other := range w.nodes {
		if other != n && other.knows(b.member) < b.boot+1 {
			return
		}
	}
	w.crash(n)
	w.Some.Restores++
	w.trace("node %d restored from boot %d to %d", n.id, n.disk.boot, b.boot)
	n.disk, n.backup, n.restored = b, nil, true
	n.said = core.Ballot{}
}

// knows returns the highest boot of a member that is recorded on this node's disk.
func (n *node) knows(m core.Member) uint64 {
	boot := uint64(0)
	d := n.disk
	for i := d.first; i < d.synced; i++ {
		for j := range d.commits[i].frames {
			if f := &d.commits[i].frames[j]; f.Kind == core.FramePeer && f.Peer.Member == m {
				boot = max(boot, f.Peer.Boot)
			}
		}
	}
	return boot
}

// mangle changes the entries of a message in flight: one is missing, duplicated, or does not follow its predecessor.
func (w *World) mangle() {
	if len(w.net) == 0 {
		return
	}
	i := w.rng.IntN(len(w.net))
	if len(w.net[i].Entries) == 0 {
		return
	}
	m := *w.net[i] // a copy: the original may be delivered again or be shared
	m.Entries = slices.Clone(m.Entries)
	k := w.rng.IntN(len(m.Entries))
	switch w.rng.IntN(3) {
	case 0:
		m.Entries = slices.Delete(m.Entries, k, k+1)
	case 1:
		m.Entries = slices.Insert(m.Entries, k, m.Entries[k])
	default:
		m.Entries[k].PrevHash[0] ^= 1
	}
	w.net[i] = &m
	w.Some.Mangled++
}

// link cuts or restores one direction between two nodes, isolates a node, or restores all links.
func (w *World) link() {
	a, b := w.rng.IntN(len(w.nodes)), w.rng.IntN(len(w.nodes))
	switch w.rng.IntN(6) {
	case 0, 1:
		for i := range w.cut {
			clear(w.cut[i])
		}
		return
	case 2: // isolate one node
		for i := range w.cut {
			w.cut[a][i], w.cut[i][a] = true, true
		}
		return
	}
	w.cut[a][b] = !w.cut[a][b]
}
