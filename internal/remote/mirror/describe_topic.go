package mirror

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// topicState returns the state of a mirror topic.
func (s *survey) topicState(t *metadata.Topic) string {
	first := len(states) - 1
	for n, p := range t.Partitions {
		k := s.of(t, n)
		first = min(first, slices.Index(states, stateOf(s.at, t, p, &k)))
	}
	return states[first]
}

// description is the work on one response to DescribeMirrors.
type description struct {
	*survey
	director *Director
	all      bool // partitions are listed
	room     int  // for further partitions
	ignored  map[round.Name]bool
	copied   measure // of the partitions of one mirror that are being copied
}

// topic describes a topic. Without room it lists only the first partition that has halted.
func (d *description) topic(t *metadata.Topic) chronikapi.MirrorTopic {
	out := chronikapi.MirrorTopic{Topic: t.Name, ID: t.ID, State: d.topicState(t), PartitionCount: int32(len(t.Partitions)),
		CutOverMs: cmp.Or(t.Mirror.CutOverMs, t.Mirror.ClosedMs, none), SourceGrown: none, Lost: d.lost(t),
		Compacted: config.Compacts(controller.Layers(d.image, nil, 0, t.Name))} // a mirror stores the policy with the topic
	out.Discarded = discarded(t)
	out.AcceptedMissing = acceptedMissing(t)
	out.Damaged, _ = d.damaged(t)
	var sum measure
	for n, p := range t.Partitions {
		part, m := d.partition(t, n)
		sum.add(m)
		if t.Copies(int32(n)) {
			d.copied.add(m)
		}
		out.Error = cmp.Or(out.Error, part.Error)
		out.Halted += oneIf(p.Halt() != nil)
		out.Unverified += oneIf(part.Unverified)
		out.Ignored += oneIf(part.Ignored)
		if d.all || p.Halt() != nil && (d.room > 0 || out.Halted == 1) {
			out.Partitions = append(out.Partitions, part)
			d.room--
		}
	}
	out.Progress = sum.progress()
	return out
}

func (d *description) partition(t *metadata.Topic, n int) (chronikapi.MirrorPartition, measure) {
	p, k := t.Partitions[n], d.of(t, n)
	out := chronikapi.MirrorPartition{Partition: int32(n), Leader: p.Leader, State: stateOf(d.at, t, p, &k), SourceEnd: none, End: none,
		OpenTransactions: none, HaltOffset: none, HaltMs: none, CutOverOffset: none}
	var m measure
	if p.ReadOnly() {
		m = measureOf(d.at, out.State, &k)
		out.Unverified, out.Ignored = k.Unverified, d.ignored[round.Name{Topic: t.Name, Index: int32(n)}]
	}
	out.Progress = m.progress()
	if !k.sourceAt.IsZero() {
		out.SourceEnd = k.sourceEnd
	}
	if k.current {
		out.End, out.OpenTransactions, out.Error = k.HighWatermark, k.OpenTransactions, k.Error
	}
	if h := p.Halt(); h != nil {
		out.HaltCode, out.HaltText, out.HaltOffset, out.HaltMs = string(h.Code), h.Text, h.Offset, h.TimestampMs
	}
	if offset, _, ok := p.CutOver(); ok {
		out.CutOverOffset = offset
	}
	return out, m
}

func oneIf(b bool) int32 {
	if b {
		return 1
	}
	return 0
}
