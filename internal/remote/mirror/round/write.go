package round

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
)

// LogStart is the offset to which a local log start may move.
type LogStart struct {
	copied.Partition
	Offset int64
}

// follows reports whether the round may change the offsets and the log start of the partition.
func (p *partition) follows() bool {
	return !p.frozen() && !p.Halted && !p.Paused && p.Reported && p.end != unknown
}

// Request returns the offsets to store.
func (m *Machine) Request() *copied.Request {
	r := m.current
	req := &copied.Request{Tag: copied.Tag{Mirror: m.mirror, Round: r.number}, Last: r.last, Complete: map[copied.Partition]bool{}}
	for i := range r.partitions {
		if p := &r.partitions[i]; p.reached && p.follows() {
			req.Complete[p.ID()] = true
		}
	}
	for i := range r.groups {
		g := &r.groups[i]
		if g.State == Failed {
			continue
		}
		offsets := make([]copied.Offset, 0, len(g.offsets))
		for _, o := range g.offsets {
			if p := &r.partitions[o.partition]; p.follows() {
				offsets = append(offsets, copied.Offset{Partition: p.ID(), Offset: min(o.offset, p.Committed), Metadata: o.metadata})
			}
		}
		req.Groups = append(req.Groups, copied.Group{ID: g.ID, Offsets: offsets})
	}
	return req
}

// Written takes the result for each group of Request.
func (m *Machine) Written(results []copied.Result) {
	r := m.current
	var groups []GroupStatus
	for i := range r.groups {
		g := &r.groups[i]
		if g.State != Failed {
			r.judge(g, &results[0])
			results = results[1:]
		}
		if g.State.Protected() {
			g.ProtectedMs = m.status.protectedSince(g.ID, r.beganMs)
		}
		if g.Offsets > 0 || g.State == Failed {
			groups = append(groups, g.GroupStatus)
		}
	}
	slices.SortFunc(groups, func(a, b GroupStatus) int { return cmp.Compare(a.ID, b.ID) })
	if m.outcome.Groups, m.outcome.Digest = groups, r.digest; !r.last {
		m.status.Groups, m.status.Written = slices.Clone(groups), true
		if r.incomplete == nil { // alerts watch this time, so it must not advance while a group is left out
			m.status.Complete, m.status.ReadMs = true, r.beganMs
		}
	}
	m.advance()
}

// judge sets the status of a group that was sent to its coordinator.
func (r *round) judge(g *group, result *copied.Result) {
	unstable := false
	for _, o := range g.offsets {
		switch p := &r.partitions[o.partition]; {
		case !p.follows(), o.offset > p.Committed && !p.reached:
			g.Behind++
		case o.offset != unknown && o.offset < p.Start && p.start < p.Start:
			g.BelowStart++
		}
		unstable = unstable || o.unstable
	}
	g.Behind, g.Own = g.Behind+result.Closed, result.Own
	if result.Closed > 0 { // the log starts would pass the offsets that it has left
		r.fail(fmt.Errorf("cannot store all offsets of group %q: its coordinator takes a topic for paused or cut over", g.ID))
	}
	switch {
	case result.Refusal == copied.HasMembers:
		g.State = MembersHere
	case result.Refusal == copied.ShareGroup:
		g.State = ShareGroupHere
	case result.Refusal != copied.Accepted:
		g.State, g.Error = Failed, cmp.Or(result.Error, "its coordinator has stored a later round")
		r.fail(fmt.Errorf("cannot store the offsets of group %q: %s", g.ID, g.Error))
	case g.Own > 0:
		g.State = CommittedHere
	case g.Behind > 0:
		g.State = Behind
	case result.Changed > 0 || unstable:
		g.State = Following
	default:
		g.State = Equal
	}
}

// LogStarts returns the log starts to move, which may be none.
func (m *Machine) LogStarts() (starts []LogStart) {
	r := m.current
	if r.incomplete != nil {
		return nil
	}
	// Streams deletes its input as soon as a transaction has committed, which may be before the transaction's offsets are visible.
	needed := map[int32]int64{}
	for i := range r.groups {
		for _, o := range r.groups[i].offsets {
			if lowest, ok := needed[o.partition]; o.unstable && (!ok || o.offset < lowest) {
				needed[o.partition] = o.offset
			}
		}
	}
	for i := range r.partitions {
		p := &r.partitions[i]
		to := min(p.start, p.Stable)
		if lowest, ok := needed[int32(i)]; ok {
			to = min(to, lowest)
		}
		if p.follows() && to > p.Start {
			starts = append(starts, LogStart{p.ID(), to})
		}
	}
	return starts
}

// Moved ends the round. err says why some of LogStarts were not moved.
func (m *Machine) Moved(err error) {
	if err != nil {
		m.current.fail(fmt.Errorf("cannot move the log starts: %w", err))
	}
	m.advance()
}
