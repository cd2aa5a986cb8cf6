package replica

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file compares the replicas of a partition below the high watermark, slowly and in the background
// (R10): batches with the same offset and leader epoch must be equal everywhere. This also finds damage in
// records that no client has read. If two replicas differ, it is unknown which one is correct: both nodes log
// an error and report the difference until a comparison finds the range equal. No log is changed.

const (
	// compareEvery is the length of a turn, in which up to compareBytes of one partition are compared. They are read in
	// evenly spaced ranges of rangeBytes, because reading them at once delays producers.
	compareEvery = 5 * time.Second
	compareBytes = 16 << 20
	rangeBytes   = 256 << 10
	// copyingSlowdown is how many times longer the pauses between ranges are while this node copies replicas, or an
	// operation moves them.
	copyingSlowdown = 8
	// compareAgain is the pause before a partition is compared again. If some follower could not answer, the
	// pause is missedAgain times compareEvery.
	compareAgain = time.Hour
	missedAgain  = 6
	// compareTimeout bounds one request to a follower.
	compareTimeout = 10 * time.Second
)

// Range is a range of a partition in its leader's log, with the checksum of all its batches
// (partition.Log.Checksum).
type Range struct {
	Topic       uuid.UUID `json:"topic"`
	Partition   int32     `json:"partition"`
	LeaderEpoch int32     `json:"leaderEpoch"`
	From        int64     `json:"from"`
	To          int64     `json:"to"`
	CRC         uint32    `json:"crc"`
	Batches     int       `json:"batches"`
	// Clean is the clean point if the range is below it; else 0. The records that are left there are compared by
	// Digest, the sum of partition.Log.DigestSome (K13), because batches may differ.
	Clean   int64  `json:"clean,omitempty"`
	Digest  uint64 `json:"digest,omitempty"`
	Records int    `json:"records,omitempty"`
	// Scrub: the range is only read, to find damage. Its batches may differ, because it is below a gap in a log that is not compacted.
	Scrub bool `json:"scrub,omitempty"`
}

// Comparison is a follower's answer for a range.
type Comparison struct {
	// Done: the follower has the range, verified in the leader's epoch, and could read it.
	Done    bool   `json:"done"`
	CRC     uint32 `json:"crc"`
	Batches int    `json:"batches"`
	Digest  uint64 `json:"digest,omitempty"`
	Records int    `json:"records,omitempty"`
}

// equal reports whether the follower has the same batches as the leader, or the same records below the clean
// point.
func (c Comparison) equal(x *Range) bool {
	return x.Scrub || c.CRC == x.CRC && c.Batches == x.Batches && c.Digest == x.Digest && c.Records == x.Records
}

// read reads the range in a log, at most maxBytes of it, and sets To to the end of what was read. After an error
// it returns the start of the failed read.
func (x *Range) read(l *partition.Log, maxBytes int64) (next int64, err error) {
	if x.Clean > 0 {
		x.Digest, x.Records, next, err = l.DigestSome(x.From, x.To, maxBytes)
	} else {
		x.CRC, x.Batches, next, err = l.ChecksumSome(0, x.From, x.To, maxBytes)
	}
	if err == nil {
		x.To = next
	}
	return next, err
}

// comparable reports whether the range has the same content in every log with the same clean point: it is
// below it in a log that is otherwise as it was written, or above all gaps.
func (x *Range) comparable(l *partition.Log) bool {
	p := l.CleanPoints()
	if x.Clean > 0 {
		return p.Clean == x.Clean && p.Verbatim == x.Clean
	}
	return x.Scrub || p.Verbatim <= x.From
}

// Compare returns the checksum of a leader's range in this node's replica.
func (s *Set) Compare(x *Range) Comparison {
	r := s.Get(x.Topic, x.Partition)
	if r == nil || r.log == nil || !r.holds(x) {
		return Comparison{}
	}
	own := *x
	at, err := own.read(r.log, math.MaxInt64)
	if err != nil {
		r.ReportCorrupt(at, err)
		return Comparison{}
	}
	if !r.holds(x) { // deleted or reset in the meantime
		return Comparison{}
	}
	c := Comparison{Done: true, CRC: own.CRC, Batches: own.Batches, Digest: own.Digest, Records: own.Records}
	if !c.equal(x) {
		s.differs(r, x, s.o.NodeID, c)
	} else if !x.Scrub {
		s.verdicts.differences.Equal(r.id, partition.Span{From: x.From, To: x.To})
	}
	return c
}

// holds reports whether this follower has the range, verified against the leader of that epoch.
func (r *Replica) holds(x *Range) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.following
	return f != nil && !f.IsFaulty() && r.view.LeaderEpoch == x.LeaderEpoch && f.Verified() >= x.To && r.log.Start() <= x.From && x.comparable(r.log)
}

// differs logs, counts and records a difference between a follower and its leader.
func (s *Set) differs(r *Replica, x *Range, follower int32, c Comparison) {
	s.stats.differ.Add(1)
	other := follower
	if follower == s.o.NodeID {
		other = r.Leader()
	}
	found := partition.Difference{ID: r.id, Span: partition.Span{From: x.From, To: x.To}, Other: other}
	if !r.set.verdicts.differences.Add(found) {
		return
	}
	r.set.verdicts.saveSoon()
	r.Survey()
	s.log.Error("REPLICAS DIFFER below the high watermark: not repaired, because the correct copy is unknown", "partition", r.id.String(), "topic", r.Topic(),
		"from", x.From, "to", x.To, "epoch", x.LeaderEpoch, "leader", r.Leader(), "follower", follower, "leader_crc", x.CRC, "leader_batches", x.Batches,
		"follower_crc", c.CRC, "follower_batches", c.Batches,
		"clean_point", x.Clean, "leader_records", x.Records, "follower_records", c.Records)
}

// compared records how far a partition was compared, and with which processes.
type compared struct {
	end       int64
	processes int64     // the sum of their broker epochs: a restarted process may have lost data
	caughtUp  time.Time // when end first reached the high watermark; zero if it has not
	missed    bool      // some follower could not answer
}

// expired reports whether the partition has to be compared again from its start.
func (x *compared) expired(processes int64, every time.Duration) bool {
	rest := compareAgain
	if x.missed {
		rest = missedAgain * every
	}
	return x.processes != processes || !x.caughtUp.IsZero() && time.Since(x.caughtUp) >= rest
}

// movesReplicas reports whether an operation that moves replicas is running. Each partition that it moves is compared again from its start,
// on disks that are busy with the next copies.
func movesReplicas(im *metadata.Image) bool {
	return slices.ContainsFunc(im.Operations(), func(o *metadata.Operation) bool {
		return o.State == metadata.OperationRunning && o.Kind != metadata.OperationDrain
	})
}

// comparer compares the partitions that this node leads, range by range.
type comparer struct {
	s      *Set
	missed bool    // some follower could not answer in this turn
	silent []int32 // followers whose request failed in this turn; each further one could take compareTimeout
	done   map[partition.ID]compared
	// recheckAt is when the known differences are compared again.
	recheckAt time.Time
}

// runComparisons starts a round every CompareEvery, or when the last one has ended, until ctx is done.
func (s *Set) runComparisons(ctx context.Context) {
	if s.o.Compare == nil {
		return
	}
	c := comparer{s: s, done: map[partition.ID]compared{}}
	every(ctx, s.o.CompareEvery, func() { c.round(ctx) })
}

// round gives one turn to each partition, so that those that are written all the time do not starve the others.
func (c *comparer) round(ctx context.Context) {
	maps.DeleteFunc(c.done, func(id partition.ID, _ compared) bool { return c.s.Get(id.Topic, id.Partition) == nil })
	for _, r := range c.s.All() {
		c.recheckDifferences(ctx) // a round over many partitions takes hours
		if r.log == nil || !r.leads.Load() || r.corruptAt.Load() != 0 || ctx.Err() != nil {
			continue
		}
		x := c.done[r.id]
		if processes := r.processes(); x.expired(processes, c.s.o.CompareEvery) {
			x = compared{processes: processes}
		}
		hw := r.log.HighWatermark()
		x.end = c.turn(ctx, r, max(x.end, r.log.Start()), hw)
		x.missed = x.missed || c.missed
		if x.end >= hw && x.caughtUp.IsZero() {
			x.caughtUp = time.Now()
		}
		if x.end > 0 {
			c.done[r.id] = x
		} else {
			delete(c.done, r.id)
		}
	}
}

// turn compares up to compareBytes of [from, hw), and returns the end of what it has compared.
func (c *comparer) turn(ctx context.Context, r *Replica, from, hw int64) int64 {
	c.missed, c.silent = false, nil
	for left := int64(compareBytes); left > 0 && from < hw && r.leads.Load(); {
		began := time.Now()
		next := c.compareRange(ctx, r, from, hw)
		if next <= from {
			break
		}
		// A range exceeds rangeBytes if its last batch is large.
		size := min(left, max(rangeBytes, r.log.SizeFrom(from, math.MaxInt64)-r.log.SizeFrom(next, math.MaxInt64)))
		from, left = next, left-size
		rest := time.Duration(float64(c.s.o.CompareEvery) * float64(size) / compareBytes)
		if c.s.copies.busy.Load() || c.s.moving.Load() {
			rest *= copyingSlowdown
		}
		if pause.For(ctx, rest-time.Since(began)) != nil {
			return from
		}
	}
	return from
}

// compareRange compares a range that starts at from with each follower, and returns its end, or from if
// nothing was compared.
func (c *comparer) compareRange(ctx context.Context, r *Replica, from, hw int64) int64 {
	epoch := r.epoch.Load()
	x := Range{Topic: r.id.Topic, Partition: r.id.Partition, LeaderEpoch: epoch, From: from, To: hw}
	if p := r.log.CleanPoints(); from < p.Verbatim {
		if x.To, x.Clean = p.Verbatim, p.Verbatim; !x.comparable(r.log) {
			if compact := r.log.Config().Compact; compact || !r.set.mends() {
				c.missed = c.missed || compact // until the cleaner has reached the end of what was copied
				return x.To
			}
			x.To, x.Clean, x.Scrub = min(x.To, hw), 0, true
		}
	}
	next, err := x.read(r.log, rangeBytes)
	if err != nil {
		r.ReportCorrupt(next, err)
		return from
	}
	equal := 0
	for _, l := range r.followers() {
		if r.checkEpoch(epoch) != nil || r.log.Start() > from || !x.comparable(r.log) {
			return from
		}
		if slices.Contains(c.silent, l) {
			continue
		}
		answer, err := c.ask(ctx, l, &x)
		switch {
		case errors.Is(err, context.Canceled):
			return from
		case err != nil:
			c.missed, c.silent = true, append(c.silent, l)
			continue
		case !answer.Done:
			c.missed = true // the follower lags, or waits for repair
			continue
		}
		if !x.Scrub { // such a range was only read
			c.s.stats.compared.Add(1)
		}
		if answer.equal(&x) {
			equal++
		} else if r.checkEpoch(epoch) == nil && r.log.Start() <= from && x.comparable(r.log) {
			c.s.differs(r, &x, l, answer)
		}
	}
	if equal == r.replicaCount()-1 && r.checkEpoch(epoch) == nil {
		r.set.verdicts.differences.Equal(r.id, partition.Span{From: x.From, To: x.To})
	}
	return next
}

func (c *comparer) ask(ctx context.Context, node int32, x *Range) (Comparison, error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	return c.s.o.Compare(ctx, node, x)
}

// followers returns the nodes that this one pushes to.
func (r *Replica) followers() []int32 {
	links := r.links.Load()
	if links == nil {
		return nil
	}
	ids := make([]int32, 0, len(*links))
	for _, l := range *links {
		ids = append(ids, l.node)
	}
	return ids
}

// replicaCount returns the number of assigned replicas, including this one.
func (r *Replica) replicaCount() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.view.Members)
}

// processes returns the sum of the broker epochs of all replicas. The sum changes when one of their brokers restarts.
func (r *Replica) processes() (sum int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.view.Members {
		sum += r.view.Members[i].BrokerEpoch
	}
	return sum
}
