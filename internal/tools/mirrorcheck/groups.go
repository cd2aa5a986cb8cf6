package mirrorcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	groupsPerRequest = 200
	groupInterval    = 500 * time.Millisecond
)

// position is a group's offset in a partition that has not been found equal yet.
type position struct {
	topic *health.MirrorTopic
	first kadm.Offset // on the source, at the beginning
	note  Note        // the result if it stays so
}

// groupCheck is the comparison of one group.
type groupCheck struct {
	pending []position
	notes   []Note
}

// compareGroups compares the offsets that the source's groups have in the topics. Offsets are copied in rounds (X10), so it reads both
// sides again until they have arrived, or Settle has passed.
func (c *check) compareGroups(ctx context.Context) {
	groups := c.sourceGroups(ctx)
	ends := c.sides[here].list(ctx, c.Here.Admin().ListEndOffsets, c.names())
	for deadline := time.Now().Add(c.Settle); len(groups) > 0; {
		names := slices.Sorted(maps.Keys(groups))
		ours := c.sides[here].committed(ctx, names)
		theirs := c.sides[source].committed(ctx, names) // later, so that it is never older than its copy
		late := time.Now().After(deadline) || ctx.Err() != nil
		for _, name := range names {
			g := groups[name]
			if waits := g.update(c, name, theirs[name], ours[name], ends); waits && !late {
				continue
			}
			delete(groups, name)
			if len(g.pending) > 0 {
				g.notes = append(g.notes, g.pending[0].note)
			}
			if len(g.pending) > 1 {
				g.notes[len(g.notes)-1].Text += fmt.Sprintf(" (and %d more)", len(g.pending)-1)
			}
			if c.report.add(slices.Compact(g.notes)...); sound(g.notes) {
				c.report.Groups++
			}
		}
		if len(groups) > 0 {
			_ = pause.For(ctx, min(groupInterval, c.Settle)) // if ctx is done, the next turn is the last
		}
	}
}

// sourceGroups returns the selected groups that have offsets in the topics.
func (c *check) sourceGroups(ctx context.Context) map[string]*groupCheck {
	var listed []metaclient.ListedGroup
	err := c.sides[source].retry(ctx, func(ctx context.Context) (err error) {
		listed, err = c.Source.ListGroups(ctx)
		return err
	})
	if err != nil {
		c.report.add(unread("groups", source.wrap(err)))
	}
	var names []string
	for _, g := range listed {
		switch {
		case !c.selection.SelectsGroup(g.Name):
		case g.Type == metaclient.ShareGroup:
			c.report.add(note(LeftOut, "group/"+g.Name, "positions of share groups, which only promote copies"))
		default:
			names = append(names, g.Name)
		}
	}
	topics := map[string]*health.MirrorTopic{}
	for _, t := range c.topics {
		topics[t.Topic] = t
	}
	groups := map[string]*groupCheck{}
	for name, found := range c.sides[source].committed(ctx, names) {
		if found.Err != nil {
			c.report.add(unread("group/"+name, source.wrap(found.Err)))
			continue
		}
		var g groupCheck
		for _, o := range found.Fetched.Sorted() {
			if topics[o.Topic] != nil && o.At >= 0 {
				g.pending = append(g.pending, position{topic: topics[o.Topic], first: o.Offset})
			}
		}
		if len(g.pending) > 0 {
			groups[name] = &g
		}
	}
	return groups
}

// update removes the positions that are settled, and reports whether one of the others may still arrive.
func (g *groupCheck) update(c *check, name string, theirs, ours kadm.FetchOffsetsResponse, ends offsets) (waits bool) {
	subject := "group/" + name
	if err := cmp.Or(source.wrap(theirs.Err), here.wrap(ours.Err)); err != nil {
		g.pending, g.notes = nil, append(g.notes, unread(subject, err))
		return false
	}
	protected := slices.ContainsFunc(c.Mirror.Groups, func(m health.MirrorGroup) bool {
		return m.Group == name && (m.State == chronikapi.MirrorGroupMembers || m.State == chronikapi.MirrorGroupCommitted)
	})
	var rest []position
	for _, p := range g.pending {
		topic, n := p.first.Topic, p.first.Partition
		now, exists := theirs.Fetched.Lookup(topic, n)
		own, copied := ours.Fetched.Lookup(topic, n)
		end, unknown := ends.of(topic, n)
		p.note = note(Differs, subject, "its offset in %s-%d is %d on the source, but %d here", topic, n, now.At, own.At)
		switch {
		case !exists || now.At < 0: // deleted meanwhile
			continue
		case !copied || own.At < 0:
			p.note = note(Differs, subject, "its offset in %s-%d is %d on the source, but missing here", topic, n, now.At)
		case own.At == now.At && own.Metadata == now.Metadata, own.At == p.first.At && own.Metadata == p.first.Metadata:
			continue
		case now.Offset != p.first && p.first.At <= own.At && own.At <= now.At:
			g.notes = append(g.notes, note(LeftOut, subject, "offsets that the source's groups have committed during the comparison"))
			continue
		case own.At >= now.At && (protected || p.topic.Writable()):
			g.notes = append(g.notes, note(LeftOut, subject, "offsets that groups have committed here"))
			continue
		case own.At == now.At:
			p.note = note(Differs, subject, "the metadata of its offset in %s-%d differs", topic, n)
		case unknown == nil && own.At == end && now.At > end && now.Offset == p.first && c.beyondEnd(p.topic, n, now.At):
			g.notes = append(g.notes, note(LeftOut, subject, "offsets beyond the end of their partition, which are capped"))
			continue
		}
		rest, waits = append(rest, p), waits || p.topic.Active()
	}
	g.pending = rest
	return waits
}

// beyondEnd reports whether an offset is above the source's end of a partition.
func (c *check) beyondEnd(t *health.MirrorTopic, n int32, offset int64) bool {
	end, err := c.sourceEnds.of(t.Topic, n)
	return err == nil && offset > end
}

// committed returns an entry for each group. An error of one of its offsets is the group's.
func (c *cluster) committed(ctx context.Context, groups []string) map[string]kadm.FetchOffsetsResponse {
	all := map[string]kadm.FetchOffsetsResponse{}
	for chunk := range slices.Chunk(groups, groupsPerRequest) {
		_ = c.retry(ctx, func(ctx context.Context) (temporary error) { // each entry has its own error
			found := c.Admin().FetchManyOffsets(ctx, chunk...)
			for _, name := range chunk {
				r, ok := found[name]
				if r.Err = cmp.Or(r.Err, r.Fetched.Error()); !ok {
					r.Err = errors.New("missing from the response")
				} else if errors.Is(r.Err, kerr.GroupIDNotFound) {
					r.Err = nil
				}
				if r.Err = metaclient.Explain("cannot read its offsets", r.Err); metaclient.Code(r.Err) == cli.ExitUnreachable {
					temporary = r.Err
				}
				all[name] = r
			}
			return temporary
		})
	}
	return all
}
