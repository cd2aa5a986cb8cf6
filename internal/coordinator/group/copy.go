package group

import (
	"context"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// copyResult is the result for one group of a round.
type copyResult struct {
	copied.Result
	retry bool // another attempt may succeed
}

func copyFailed(err error) copyResult {
	return copyResult{copied.Result{Refusal: copied.Unavailable, Error: err.Error()}, statelog.Retriable(err)}
}

// storeCopies stores the offsets of a round (X10), and returns the result for each group when they are durable.
func (c *Coordinator) storeCopies(ctx context.Context, r *copied.Request) []copyResult {
	results, byPartition := make([]copyResult, len(r.Groups)), map[int32][]int{}
	for i := range r.Groups {
		partition := c.PartitionOf(r.Groups[i].ID)
		byPartition[partition] = append(byPartition[partition], i)
	}
	var wg sync.WaitGroup
	for partition, indexes := range byPartition {
		wg.Go(func() {
			some, err := statelog.Read(ctx, c.host, partition, c.cfg.CommitTimeout, func(m *machine, rep *statelog.Reply[[]copyResult]) {
				m.storeCopies(r, indexes, rep)
			})
			for k, i := range indexes {
				if err != nil {
					results[i] = copyFailed(statelog.Unavailable(err))
				} else {
					results[i] = some[k]
				}
			}
		})
	}
	wg.Wait()
	return results
}

// storeCopies handles the groups of a request that have these indexes.
func (m *machine) storeCopies(r *copied.Request, indexes []int, rep *statelog.Reply[[]copyResult]) {
	results, tag, im := make([]copyResult, len(indexes)), r.Tag, m.image()
	admitted := m.fence.Admit(tag)
	for k, i := range indexes {
		if !admitted {
			results[k].Refusal = copied.OlderRound
		} else if result, err := m.copyGroup(im, r, &tag, &r.Groups[i]); err != nil {
			results[k] = copyFailed(err)
		} else {
			results[k].Result = result
		}
	}
	m.afterWrite(m.journal.Appended(), func(err error) { rep.Answer(results, unavailable(err)) }) // unchanged offsets may not be durable yet
}

func (m *machine) copyGroup(im *metadata.Image, r *copied.Request, tag *copied.Tag, read *copied.Group) (result copied.Result, err error) {
	if err := checkGroupID(read.ID, true); err != nil {
		return result, err
	}
	g := m.lookup(read.ID)
	here := copied.Here{Share: g.members.kind() == KindShare, Members: !g.members.status().empty,
		Copying: func(id uuid.UUID) bool {
			t := im.ClientTopicByID(id)
			return t != nil && t.MirrorState() == metadata.MirrorCopying && t.Mirror.MirrorID == r.Mirror
		},
		Pending: func(p copied.Partition) bool {
			return m.open.Has(offsets.Ref{Group: g.id, Topic: im.TopicByID(p.Topic).Name, Partition: p.Index})
		}}
	if here.Offsets, err = g.offsets.Mirrored(im, r.Mirror, read.Offsets); err != nil {
		return result, err
	}
	changes, result := copied.Plan(r, read, &here)
	if len(changes.Store)+len(changes.Delete) == 0 {
		return result, nil
	}
	if err := g.offsets.Copy(im, tag, changes); err != nil {
		return result, err
	}
	m.keep(g)
	m.forgetUnused(g)
	return result, nil
}

// OwnOffsets says in how many partitions of a topic a group has offsets.
type OwnOffsets struct {
	Group      string
	Topic      uuid.UUID
	Partitions int
}

// offsetSearch asks for the groups that have offsets in some topics.
type offsetSearch struct {
	partitions []int32 // of TopicName
	topics     []uuid.UUID
	copies     bool // find copied offsets, and only the first topic of each group; otherwise those that were committed here
}

// search fails unless this node coordinates all partitions of the search.
func (c *Coordinator) search(ctx context.Context, s *offsetSearch) (found []OwnOffsets, err error) {
	wanted := make(map[uuid.UUID]bool, len(s.topics))
	for _, id := range s.topics {
		wanted[id] = true
	}
	for _, partition := range s.partitions {
		some, err := statelog.Read(ctx, c.host, partition, 0, func(m *machine, rep *statelog.Reply[[]OwnOffsets]) {
			var some []OwnOffsets
			sameTerm := m.walk(func(g *group) bool {
				some = g.search(some, wanted, s.copies)
				return true
			})
			if !sameTerm {
				rep.Answer(nil, statelog.ErrNotCoordinator)
				return
			}
			rep.Answer(some, nil)
		})
		if err != nil {
			return nil, err
		}
		found = append(found, some...)
	}
	return found, nil
}

func (g *group) search(into []OwnOffsets, wanted map[uuid.UUID]bool, copies bool) []OwnOffsets {
	first := len(into)
	for _, partitions := range g.offsets.Topics() {
		for _, o := range partitions {
			if !wanted[o.Topic] || (o.Copy != nil) != copies {
				continue
			}
			i := slices.IndexFunc(into[first:], func(own OwnOffsets) bool { return own.Topic == o.Topic })
			if i < 0 {
				i, into = len(into)-first, append(into, OwnOffsets{Group: g.id, Topic: o.Topic})
			}
			if into[first+i].Partitions++; copies {
				return into
			}
		}
	}
	return into
}
