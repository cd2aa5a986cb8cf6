package replicacheck

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// This file checks the offsets before Partition.From. The replicas have gaps there, and no common
// clean point. Identical batches prove that two replicas are equal. Other batches prove nothing,
// because one replica may only have compacted more than the other.

// leaveUnchecked records that the offsets in [from, to) of a replica are not known to equal those
// of the reference. A worse verdict stays.
func (r *Replica) leaveUnchecked(reference *Replica, from, to int64) {
	if r.Verdict != Equal {
		return
	}
	r.Verdict = Unchecked
	r.Detail = fmt.Sprintf("offsets %d to %d cannot be compared with node %d, because the two have "+
		"compacted them unequally; verify again when both have compacted them", from, to-1, reference.Node)
}

// unproven is a replica whose batches below an offset are not those of the reference.
type unproven struct {
	replica, reference *Replica
	to                 int64
}

// gapSum is the checksum of a replica's batches before Partition.From.
type gapSum struct {
	crc     uint32
	batches int64
}

func (x *comparison) sumGaps(ctx context.Context, r *Replica, to int64) (gapSum, error) {
	scratch := Replica{Node: r.Node}
	batches, err := x.until(ctx, &scratch, x.out.From-x.out.Uncompared(), to)
	return gapSum{scratch.crc, batches}, err
}

// readGaps has each replica verify its batches before Partition.From, and returns the replicas
// whose batches are not those of the first one that has the most of these offsets.
func (x *comparison) readGaps(ctx context.Context) (all []unproven, again bool) {
	endOf := func(r *Replica) int64 { return min(x.out.From, r.EndOffset) }
	var readable []*Replica
	for i := range x.out.Replicas {
		if r := &x.out.Replicas[i]; r.Verdict == Equal || r.Verdict == Short {
			readable = append(readable, r)
		}
	}
	slices.SortStableFunc(readable, func(a, b *Replica) int { return cmp.Compare(endOf(b), endOf(a)) })

	var reference *Replica
	var whole gapSum
	for _, r := range readable {
		sum, err := x.sumGaps(ctx, r, endOf(r))
		if err != nil {
			again = x.failed(r, x.out.From, err) || again
			continue
		}
		if reference == nil {
			reference, whole = r, sum
		}
		want := whole
		if endOf(r) < endOf(reference) {
			want, err = x.sumGaps(ctx, reference, endOf(r))
		}
		if err != nil || sum != want {
			all = append(all, unproven{replica: r, reference: reference, to: endOf(r)})
		}
	}
	return all, again
}

// compactedMeanwhile reports whether a replica's points have moved since the comparison began.
func (x *comparison) compactedMeanwhile(ctx context.Context, r *Replica) bool {
	now := x.bounds(ctx, r.Node)
	return now.Verdict == Equal && (now.clean != r.clean || now.verbatim != r.verbatim)
}

// compareStoppedGaps compares the batches in [from, to) of a log with those of the reference, as
// far as both logs reach.
func compareStoppedGaps(r, reference *Replica, mine, theirs *datadir.Log, from, to int64) {
	to = min(to, mine.End, theirs.End)
	if !slices.Equal(within(mine.Batches, from, to), within(theirs.Batches, from, to)) {
		r.leaveUnchecked(reference, from, to)
	}
}
