package mirror

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// topics returns the mirror's topics that are copying or paused: those with the given ids, or all if ids is nil.
func (r *runner) topics(ids []uuid.UUID) (topics []*metadata.Topic) {
	im := r.o.Image()
	add := func(t *metadata.Topic) {
		if t != nil && (t.MirrorState() == metadata.MirrorCopying || t.MirrorState() == metadata.MirrorPaused) {
			topics = append(topics, t)
		}
	}
	for _, id := range ids {
		add(im.ClientTopicByID(id))
	}
	if ids == nil {
		for t := range im.MirrorTopics(r.o.Mirror) {
			add(t)
		}
	}
	return topics
}

// partitions returns the partitions of topics(ids), with what their leaders report.
func (r *runner) partitions(ctx context.Context, ids []uuid.UUID) (all []round.Partition) {
	led := map[int32]map[copied.Partition]int{} // indexes in all, by leader
	for _, t := range r.topics(ids) {
		for n := range int32(len(t.Partitions)) {
			p := round.Partition{Name: round.Name{Topic: t.Name, Index: n}, TopicID: t.ID, Halted: t.Partition(n).Halt() != nil,
				Paused: t.MirrorState() == metadata.MirrorPaused}
			if offsets := openDiscards(t.Partition(n)); offsets > 0 {
				p.Incomplete = describeDiscards(offsets)
				p.Lasting = true
			}
			if leader := t.Partition(n).Leader; leader != metadata.NoLeader && t.Copies(n) {
				if led[leader] == nil {
					led[leader] = map[copied.Partition]int{}
				}
				led[leader][p.ID()] = len(all)
			}
			all = append(all, p)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for node, indexes := range led {
		wg.Go(func() {
			reports, _ := r.o.Leaders.Progress(ctx, node, fetcher.Query{Mirror: r.o.Mirror, Topics: ids}) // its partitions stay unreported
			for k := range reports {
				if i, ok := indexes[copied.Partition{Topic: reports[k].TopicID, Index: reports[k].Partition}]; ok {
					setProgress(&all[i], &reports[k])
				}
			}
		})
	}
	wg.Wait()
	return all
}

func setProgress(p *round.Partition, from *fetcher.Progress) {
	p.Reported, p.FirstCopy, p.Trouble = true, from.FirstCopy, from.Error
	p.Start, p.Stable, p.Committed = from.Start, from.StableOffset, from.HighWatermark
	if from.Damage != nil && !p.Lasting {
		p.Incomplete = from.Damage.Describe()
		p.Lasting = from.Damage.Lasting
	}
	if p.Trouble == "" && from.SourceEnd == fetcher.None {
		p.Trouble = "its leader has no answer from the source yet"
	}
}

// moveStarts sends log starts to the leaders of their partitions.
func (r *runner) moveStarts(ctx context.Context, starts []round.LogStart) error {
	im, byNode := r.o.Image(), map[int32][]fetcher.Start{}
	for _, s := range starts {
		if t := im.ClientTopicByID(s.Topic); t != nil && t.Copies(s.Index) && t.Partition(s.Index).Leader != metadata.NoLeader {
			leader := t.Partition(s.Index).Leader
			byNode[leader] = append(byNode[leader], fetcher.Start{TopicID: s.Topic, Partition: s.Index, Offset: s.Offset})
		}
	}
	failures := make(chan error, len(byNode))
	for node, some := range byNode {
		go func() {
			err := r.o.Leaders.MoveStarts(ctx, node, some)
			if err != nil {
				err = fmt.Errorf("node %d: %w", node, err)
			}
			failures <- err
		}()
	}
	var first error
	for range byNode {
		first = cmp.Or(first, <-failures)
	}
	return first
}

// pinned returns the local ids and the origins of the mirror's topics with these names.
func (r *runner) pinned(names []string) (ids []uuid.UUID, origins []metadata.MirrorOrigin) {
	im := r.o.Image()
	for _, name := range names {
		if t := im.ClientTopic(name); t != nil && t.Mirror != nil && t.Mirror.MirrorID == r.o.Mirror {
			ids, origins = append(ids, t.ID), append(origins, t.Mirror.MirrorOrigin)
		}
	}
	return ids, origins
}
