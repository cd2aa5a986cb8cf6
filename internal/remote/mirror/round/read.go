package round

import (
	"cmp"
	"errors"
	"fmt"
)

var errNoAnswer = errors.New("the source's answer does not contain it")

// group is a group in one round, with its offsets in the round's topics.
type group struct {
	GroupStatus
	offsets []offset
	absent  []Name // partitions with an offset that this cluster does not have
}

type offset struct {
	offset    int64
	metadata  string
	partition int32 // index in round.partitions
	unstable  bool
}

// Estimates of the memory for a group and for an offset, besides their strings.
const (
	groupBytes  = 256
	offsetBytes = 96
)

// Starts takes the source's log starts. err says why some are missing.
func (m *Machine) Starts(starts []Position, err error) {
	r := m.current
	if len(starts) == 0 {
		m.lost(fmt.Errorf("cannot read the source's log starts: %w", cmp.Or(err, errNoAnswer)))
		return
	}
	for _, s := range starts {
		if p := r.find(s.Name); p != nil {
			p.start = max(s.Offset, unknown)
		}
	}
	for i := range r.partitions {
		if p := &r.partitions[i]; p.skip == Awaited && p.start == unknown {
			r.fail(fmt.Errorf("cannot read the source's log start of %s: %w", p.Name, cmp.Or(err, errNoAnswer)))
			break
		}
	}
	m.advance()
}

// lost ends a round that cannot reach the source. No partition is to blame for that time.
func (m *Machine) lost(err error) {
	for i := range m.current.partitions {
		*m.current.partitions[i].delay = delay{end: unknown}
	}
	if !m.current.last {
		m.status.doubt()
	}
	m.finish(err)
}

// AddGroups takes groups of the source, each once. The caller reads those that the source lists and those that have copied offsets here: a
// listing silently omits groups that the mirror may not describe, so only the answer for a group shows that its offsets are gone.
func (m *Machine) AddGroups(groups []Group) {
	r := m.current
	for i := range groups {
		from := &groups[i]
		g := group{GroupStatus: GroupStatus{ID: from.ID}}
		err := from.Err
		if err == nil {
			err = r.keep(&g, from, m.o.MaxBytes)
		}
		if err != nil {
			g.State, g.Error, g.offsets, g.absent = Failed, err.Error(), nil, nil
			r.fail(fmt.Errorf("cannot read the offsets of group %q: %w", g.ID, err))
		}
		r.digest += g.digest
		if r.groups = append(r.groups, g); !r.last {
			m.status.reread(&g.GroupStatus)
		}
	}
}

// keep gives g the offsets that the round can use.
func (r *round) keep(g *group, from *Group, maxBytes int) error {
	bytes := groupBytes + len(g.ID)
	for _, o := range from.Offsets {
		if !r.topics[o.Topic] || o.Offset < 0 && !o.Unstable {
			continue
		}
		g.Offsets++
		i, exists := r.byName[o.Name]
		if !exists {
			g.absent, bytes = append(g.absent, o.Name), bytes+offsetBytes
			continue
		}
		g.offsets = append(g.offsets, offset{max(o.Offset, unknown), o.Metadata, int32(i), o.Unstable})
		bytes += offsetBytes + len(o.Metadata)
	}
	if r.bytes+bytes > maxBytes {
		return fmt.Errorf("the offsets of all groups need more than %d MiB: copy fewer groups", maxBytes>>20)
	}
	r.bytes += bytes
	g.digest = from.Digest(func(topic string) bool { return r.topics[topic] })
	return nil
}

// OffsetsRead ends the reading of groups. err says why some may be missing.
func (m *Machine) OffsetsRead(err error) {
	if err != nil {
		m.current.fail(fmt.Errorf("cannot list all groups: %w", err))
	}
	m.advance()
}

// Ends takes the source's high watermarks. err says why some are missing. The caller leaves out those of a topic that has another id on the
// source than the one that is copied (X7).
func (m *Machine) Ends(nowMs int64, ends []Position, err error) {
	r := m.current
	if len(ends) == 0 {
		m.lost(fmt.Errorf("cannot read the source's ends: %w", cmp.Or(err, errNoAnswer)))
		return
	}
	added := map[Name]bool{}
	for _, e := range ends {
		if p := r.find(e.Name); p != nil {
			p.end = max(e.Offset, unknown)
		} else {
			added[e.Name] = true
		}
	}
	r.countAbsent(func(n Name) bool { return added[n] || err != nil })
	var first error
	for i := range r.partitions {
		p, why := &r.partitions[i], cmp.Or(err, errNoAnswer)
		if p.end != unknown && p.end < p.before { // its high watermark lags after an election, or it is another log (X7)
			p.end, why = unknown, fmt.Errorf("it is %d, below the end here", p.end)
		}
		if p.delay.end = p.end; p.skip == Awaited && p.end == unknown {
			p.delayed(nowMs, m.o.LateMs)
			if first == nil {
				first = fmt.Errorf("cannot use the source's end of %s: %w", p.Name, why)
			}
		}
	}
	if first != nil {
		m.finish(first)
		return
	}
	m.advance()
}

// countAbsent counts the offsets in new partitions of the source as behind (X11). Other offsets in partitions that do not exist here are left
// from a deleted topic of the same name. They may never expire, and must not keep a promotion waiting.
func (r *round) countAbsent(onSource func(Name) bool) {
	for i := range r.groups {
		for _, n := range r.groups[i].absent {
			if onSource(n) {
				r.groups[i].Behind++
			}
		}
	}
}
