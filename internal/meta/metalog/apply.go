package metalog

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// imageHashEvery is the number of entries after which a leader appends the hash of its image.
const imageHashEvery = 1000

// changed is called for each new image. It may be nil.
type changed func(old, cur *metadata.Image, d *metadata.Delta)

// applyEntries applies committed entries to an image. An error means that the image differs from the leader's, or that this build does not
// support an entry. The node must stop.
func applyEntries(im *metadata.Image, entries []Entry, fn changed) (*metadata.Image, error) {
	b := metadata.NewBatch(im)
	next := im.Offset() + 1
	done := func() {
		cur, d := b.Done()
		if fn != nil && cur.Offset() > im.Offset() {
			fn(im, cur, d)
		}
		im, b = cur, metadata.NewBatch(cur)
	}
	for i := range entries {
		e := &entries[i]
		if e.Offset != next {
			return nil, fmt.Errorf("apply entry %d: %w: I12: expected offset %d", e.Offset, core.ErrChain, next)
		}
		next++
		switch e.Type {
		case EntryEvent, EntryVoters:
			ev, err := metadata.DecodeEvent(e.Payload)
			if err != nil {
				return nil, fmt.Errorf("apply entry %d: %w", e.Offset, err)
			}
			if err := b.Apply(e.Offset, ev); err != nil {
				return nil, fmt.Errorf("apply entry %d: %w", e.Offset, err)
			}
		case core.EntryImageHash:
			done()
			if got := im.Hash().Bytes(); string(got[:]) != string(e.Payload) {
				return nil, fmt.Errorf("apply entry %d: I9: image hash is %s, but %x in the log", e.Offset, im.Hash(), e.Payload)
			}
			b.Advance(e.Offset)
		case core.EntryEpochStart, core.EntryNoop:
			b.Advance(e.Offset)
		default:
			return nil, fmt.Errorf("apply entry %d: %w: %s", e.Offset, metadata.ErrUnknownEvent, e.Type)
		}
	}
	done()
	return im, nil
}

// deltaBetween returns the difference between two images that are any number of entries apart, for an installed image.
func deltaBetween(old, cur *metadata.Image) *metadata.Delta {
	d := &metadata.Delta{Cluster: true, Voters: true, ProducerIDs: true, Operations: true, ACLs: true, Mirrors: true}
	stored := old.Store() != nil || cur.Store() != nil
	d.Heads, d.Store, d.Backups = metadata.HeadsBetween(old, cur), stored, stored
	configs := map[metadata.Resource]bool{}
	for t := range old.Topics() {
		if cur.TopicByID(t.ID) == nil {
			d.TopicsDeleted = append(d.TopicsDeleted, t)
		}
	}
	for t := range cur.Topics() {
		before := old.TopicByID(t.ID)
		if before == nil {
			d.TopicsCreated = append(d.TopicsCreated, t)
			continue
		}
		if before.Name != t.Name {
			d.TopicsRenamed = append(d.TopicsRenamed, t)
		}
		mirrorChanged := !reflect.DeepEqual(before.Mirror, t.Mirror) // a pause changes no partition, but their leaders act on it
		for n, p := range t.Partitions {
			if was := before.Partition(int32(n)); was == nil || mirrorChanged || !reflect.DeepEqual(was, p) {
				d.Partitions = append(d.Partitions, metadata.PartitionChange{Topic: t, Partition: int32(n), Old: was, New: p})
			}
		}
	}
	for r, values := range old.Configs() {
		configs[r] = !maps.Equal(values, cur.Config(r.Type, r.Name))
	}
	for r, values := range cur.Configs() {
		configs[r] = !maps.Equal(values, old.Config(r.Type, r.Name))
	}
	for r, differs := range configs {
		if differs {
			d.Configs = append(d.Configs, r)
		}
	}
	slices.SortFunc(d.Configs, func(x, y metadata.Resource) int { return strings.Compare(x.Key(), y.Key()) })
	for n := range old.Nodes() {
		if !reflect.DeepEqual(n, cur.Node(n.ID)) {
			d.Nodes = append(d.Nodes, n.ID)
		}
	}
	for n := range cur.Nodes() {
		if old.Node(n.ID) == nil {
			d.Nodes = append(d.Nodes, n.ID)
		}
	}
	slices.Sort(d.Nodes)
	for b := range old.Brokers() {
		if !reflect.DeepEqual(b, cur.Broker(b.ID)) {
			d.Brokers = append(d.Brokers, b.ID)
		}
	}
	for b := range cur.Brokers() {
		if old.Broker(b.ID) == nil {
			d.Brokers = append(d.Brokers, b.ID)
		}
	}
	slices.Sort(d.Brokers)
	return d
}
