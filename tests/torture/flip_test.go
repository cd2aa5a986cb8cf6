package torture

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	headerBytes = 61
	// flipsApart is the least distance between flips of different nodes. Damage to a header may hide the batches up to the next index entry.
	flipsApart  = 16 << 10
	exitDamaged = 10 // of partition verify
)

// storedBatch is a batch in a segment file.
type storedBatch struct {
	path           string
	position, size int64
	from, to       int64 // offsets
}

// storedBatches lists the batches in a node's segments, up to the first hole of each. It passes over files that the node removes meanwhile.
func storedBatches(n *testcluster.Server, topic uuid.UUID, partition int32) (all []storedBatch, err error) {
	for _, path := range n.Segments(topic, partition) {
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for at := int64(0); at+headerBytes <= int64(len(data)); {
			h := data[at:]
			b := storedBatch{path: path, position: at, size: 12 + int64(binary.BigEndian.Uint32(h[8:])), from: int64(binary.BigEndian.Uint64(h))}
			if b.size < headerBytes || b.size > int64(len(h)) {
				break
			}
			b.to = b.from + int64(binary.BigEndian.Uint32(h[23:])) + 1
			all, at = append(all, b), at+b.size
		}
	}
	return all, nil
}

// flipIn flips a bit of a batch, in its header one time in three.
func (r *run) flipIn(b storedBatch, random *rand.Rand) error {
	at := random.Int64N([]int64{headerBytes, b.size, b.size}[random.IntN(3)])
	r.t.Logf("flip byte %d of the batch with offsets %d to %d in %s", at, b.from, b.to-1, b.path)
	return testcluster.FlipBit(b.path, b.position+at)
}

// sharedBatches returns batches that all founders have in segments and that are flipsApart, each with its place on every founder.
func (r *run) sharedBatches(topic uuid.UUID, partition int32) (shared [][]storedBatch, err error) {
	copies := map[int64][]storedBatch{}
	for i, n := range r.cluster.Nodes {
		batches, err := storedBatches(n, topic, partition)
		if err != nil {
			return nil, err
		}
		for _, b := range batches {
			if len(copies[b.from]) == i {
				copies[b.from] = append(copies[b.from], b)
			}
		}
	}
	between := int64(flipsApart)
	for _, offset := range slices.Sorted(maps.Keys(copies)) {
		if c := copies[offset]; len(c) == len(r.cluster.Nodes) && between >= flipsApart {
			shared, between = append(shared, c), 0
		} else {
			between += c[0].size
		}
	}
	return shared, nil
}

// flip damages a different batch on each victim, in one partition of each topic that has enough in segments. Nothing may be lost.
func (r *run) flip(ctx context.Context, out *Outcome) error {
	s, err := r.newScratch(ctx, 2*scratchSegment)
	if err != nil {
		return err
	}
	ids, err := r.topicIDs(ctx)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(out.Fault.Pick, 0))
	out.Began = time.Now()
	r.load.flipped.Store(true)
	defer r.load.flipped.Store(false)
	for _, name := range slices.Sorted(maps.Keys(ids)) {
		for _, p := range random.Perm(partitions) {
			shared, err := r.sharedBatches(ids[name], int32(p))
			if err != nil {
				return err
			}
			if len(shared) < len(out.Victims) {
				continue
			}
			order := random.Perm(len(shared))
			for i, v := range out.Victims {
				if err := r.flipIn(shared[order[i]][v], random); err != nil && !errors.Is(err, fs.ErrNotExist) { // else compacted or tiered meanwhile
					return err
				}
			}
			break
		}
	}
	return r.recoverFromFlips(ctx, out, s, storedBatch{})
}

// flipSame damages all copies of one batch.
func (r *run) flipSame(ctx context.Context, out *Outcome) error {
	s, err := r.newScratch(ctx, 2*scratchSegment)
	if err != nil {
		return err
	}
	shared, err := r.sharedBatches(s.id, 0)
	if err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(out.Fault.Pick, 0))
	copies := shared[random.IntN(len(shared)/2)]
	out.Began = time.Now()
	for _, b := range copies {
		if err := r.flipIn(b, random); err != nil {
			return err
		}
	}
	return r.recoverFromFlips(ctx, out, s, copies[0])
}

// recoverFromFlips lets the nodes find the damage, and follows the status. The scratch topic may then lack only the records of lost.
func (r *run) recoverFromFlips(ctx context.Context, out *Outcome, s *scratch, lost storedBatch) error {
	if printed, code := r.cluster.Ctl(ctx, "partition verify"); code != exitDamaged {
		r.t.Logf("partition verify ends with %d, so the nodes must have found the damage first:\n%s", code, printed)
	}
	pause.For(ctx, out.Fault.Hold/4) // so that kills meet each step of a repair
	if err := r.killVictims(out); err != nil {
		return err
	}
	if err := r.followStatus(ctx, out, s); err != nil {
		return err
	}
	records, err := testcluster.ReadAll(ctx, r.cluster.Nodes[0].Kafka, s.name, 1)
	if err != nil {
		return fmt.Errorf("read %s: %w", s.name, err)
	}
	next := int64(0)
	for _, x := range records {
		if x.Offset != next && (next != lost.from || x.Offset != lost.to) {
			return fmt.Errorf("%s continues at %d instead of %d; only %d to %d had no intact copy", s.name, x.Offset, next, lost.from, lost.to-1)
		}
		next = x.Offset + 1
	}
	if next != s.end {
		return fmt.Errorf("%s ends at %d instead of %d", s.name, next, s.end)
	}
	return r.deleteScratch(ctx, s)
}
