package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file handles damage of the local log (R16). A damaged follower leaves the ISR, and is rebuilt from its
// leader once it is in neither ISR nor ELR. A damaged leader resigns if another member of the ISR can lead,
// and is then repaired as a follower. Damaged data is never served, and the log is never truncated because of
// it.

const (
	// maxReports bounds the queued reports and repairs. Those that do not fit are reported again later.
	maxReports = 64
	// reportBytes is how much is read again to check whether damage persists: as much as the failed read may
	// have covered.
	reportBytes = partition.MaxReadBytes
	// rereadAfter is the delay before data that seems damaged is read again.
	rereadAfter = 20 * time.Millisecond
	// verifyStep is how much of the leader's log is read at a time before a follower may be reset.
	verifyStep = 8 << 20
	// faultEvery is how often logs are checked for damage that their maintenance has found.
	faultEvery = time.Second
)

// report is damage that was seen at an offset, or (repair) a follower that waits to be rebuilt.
type report struct {
	r      *Replica
	at     int64
	repair bool
	node   int32
	asked  time.Time
}

// ReportCorrupt reports that a read of the log (partition.Log.Read) from offset at failed with err. If err is
// damage and a second read finds it too, the replica is marked as damaged. Other errors are ignored. It does
// not block.
func (r *Replica) ReportCorrupt(at int64, err error) {
	if !errors.Is(err, partition.ErrCorrupt) || r.log == nil || r.knows(at, err) || !r.reported.CompareAndSwap(false, true) {
		return
	}
	select {
	case r.set.reports <- report{r: r, at: at}:
	default:
		r.reported.Store(false)
	}
}

// Damaged returns the error that the log is damaged with, or nil if no damage is known.
func (r *Replica) Damaged() error {
	if r.log == nil {
		return ErrOffline
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.corrupt
}

// Damage is a replica that cannot be read completely, and the reason.
type Damage struct {
	Replica *Replica
	Err     error
	Ranges  []partition.Damage

	Forbidden   bool // a permission is missing
	NoDirectory bool // no file can be created
	NoDonor     bool // see NeedsOperator
	NoRoom      bool // a repair or discard lacks disk space
	Trimmable   bool // the cleanup policy allows a trim

	Holders chronikapi.Holders // zero unless it leads, and has asked them
}

// describeDamage returns the present state of a replica that was marked because of err.
func (r *Replica) describeDamage(err error) Damage {
	if r.log == nil {
		return Damage{Replica: r, Err: err}
	}
	d := Damage{Replica: r, Err: cmp.Or(r.log.Fault(), err), Ranges: r.log.Damage(), NoDirectory: r.checks.noDir.Load(),
		NoRoom: r.mending.noRoom.Load() || partition.MendLacksBytes(r.log) > 0, Trimmable: r.log.Config().Delete}
	d.Holders = r.Holders()
	d.NoDonor = NeedsOperator(d.Holders)
	d.Forbidden = d.NoDirectory || errors.Is(d.Err, fs.ErrPermission) ||
		slices.ContainsFunc(d.Ranges, func(x partition.Damage) bool { return errors.Is(x.Err, fs.ErrPermission) })
	return d
}

// Damaged returns the replicas whose log is known to be damaged or could not be opened, at most limit of
// them.
func (s *Set) Damaged(limit int) []Damage {
	var some []*Replica
	s.mu.RLock()
	for _, t := range s.topics {
		for _, r := range t.partitions {
			if r != nil && len(some) < limit && (r.log == nil || r.corruptAt.Load() != 0) {
				some = append(some, r)
			}
		}
	}
	s.mu.RUnlock()
	var all []Damage
	for _, r := range some { // not while Set.mu is held: Replica.mu comes first in the lock order
		if err := r.Damaged(); err != nil {
			all = append(all, r.describeDamage(err))
		}
	}
	return all
}

// damaged marks the log as damaged, unless it was reset since renewals had the value generation.
func (r *Replica) damaged(err error, generation int64) {
	r.mu.Lock()
	if r.corrupt != nil || r.dropped || r.renewals.Load() != generation {
		r.mu.Unlock()
		return
	}
	r.corrupt = err
	r.corruptAt.Store(1)
	role, then := "none", "it is not served"
	if r.following != nil {
		role, then = "follower", "it leaves the ISR and is rebuilt from its leader"
		r.following.Faulty()
	}
	if r.leading != nil {
		role = "leader"
		then = "another in-sync replica becomes the leader, and this one is rebuilt from it"
		if len(r.view.ISR) < 2 {
			then = "no other replica is in sync, so reads of damaged records fail, and the rest is served; see docs/operations.md, Damage"
		}
		r.leading.Resign(false)
	}
	r.mu.Unlock()
	r.set.stats.damaged.Add(1)
	r.set.verdicts.saveSoon()
	r.set.log.Error("partition data damaged: "+then, "partition", r.id.String(), "topic", r.Topic(), "role", role, "error", err)
	if role == "follower" {
		r.set.voidAll(r.id)
		r.set.announce(r)
	}
	r.set.kickISR()
}

// renewed records that the log was reset. mu is held.
func (r *Replica) renewed(p *core.Push) {
	r.renewals.Add(1)
	r.set.verdicts.differences.Forget(r.id)
	if r.corrupt == nil {
		return
	}
	r.set.log.Warn("rebuilding damaged partition from its leader", "partition", r.id.String(), "topic", r.Topic(), "leader", p.Leader, "epoch", p.LeaderEpoch,
		"from", p.Base)
	r.corrupt = nil
	r.corruptAt.Store(0)
	r.set.stats.repaired.Add(1)
}

// noteFault checks for damage that the log itself has found.
func (r *Replica) noteFault() {
	if r.log == nil || r.corruptAt.Load() != 0 {
		return
	}
	generation := r.renewals.Load()
	if err := r.log.Fault(); err != nil {
		r.damaged(err, generation)
	}
}

// wantRepairs queues repairs of the followers that wait to be rebuilt, unless the local log is damaged too.
// mu is held.
func (r *Replica) wantRepairs() {
	if r.corrupt != nil {
		return
	}
	for _, node := range r.leading.Repairs() {
		l := linkTo(r.links.Load(), node)
		if l == nil || !l.repairing.CompareAndSwap(false, true) {
			continue
		}
		select {
		case r.set.reports <- report{r: r, repair: true, node: node, asked: time.Now()}:
		default:
			l.repairing.Store(false)
		}
	}
}

// repair makes a follower reset its log. It first reads the whole local log,
// because the follower discards its whole log.
func (r *Replica) repair(ctx context.Context, node int32, asked time.Time) {
	l := linkTo(r.links.Load(), node)
	if l == nil {
		return
	}
	defer l.repairing.Store(false)
	if !r.mending.mu.TryLock() { // the follower may still be needed as a donor
		return
	}
	defer r.mending.mu.Unlock()
	if err := errors.Join(r.verify(ctx, asked), r.log.SyncMended()); err != nil {
		r.set.log.Warn("cannot rebuild damaged follower: the local log is not fully readable",
			"partition", r.id.String(), "topic", r.Topic(), "node", node, "error", err)
		return
	}
	r.mu.Lock()
	s := l.lane.Load()
	s.mu.Lock()
	ok := r.leading != nil && r.leads.Load() && r.corrupt == nil && s.session != nil && r.leading.Repair(node, s.session.window.Current())
	s.mu.Unlock()
	r.mu.Unlock()
	if ok {
		r.set.log.Info("rebuilding damaged follower", "partition", r.id.String(), "topic", r.Topic(), "node", node, "from", r.log.Start())
		l.mark()
	}
}

// verify reads the whole log.
// A read that has begun since the follower asked is not repeated.
func (r *Replica) verify(ctx context.Context, asked time.Time) error {
	began := time.Now()
	if r.soundAt.After(asked) {
		return nil
	}
	to := r.log.End() // the high watermark may be outdated after a start
	for at := r.log.Start(); at < to; {
		if err := ctx.Err(); err != nil {
			return err
		}
		_, _, next, err := r.log.ChecksumSome(0, at, to, verifyStep)
		switch {
		case errors.Is(err, partition.ErrOutOfRange) && r.log.Start() > at: // deleted in the meantime
			next = r.log.Start()
		case err != nil:
			r.ReportCorrupt(next, err)
			return fmt.Errorf("verify %s from %d: %w", r.id, at, err)
		}
		at = next
	}
	r.soundAt = began
	return nil
}

// runRepairs checks reported damage and rebuilds damaged followers, one at a time.
func (s *Set) runRepairs(ctx context.Context) {
	t := pause.NewTicker(faultEvery)
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case x := <-s.reports:
			if x.repair {
				x.r.repair(ctx, x.node, x.asked)
			} else {
				x.r.reread(ctx, x.at)
			}
		case <-t.C:
			until := time.Now().Add(surveyTime)
			for _, r := range s.All() {
				r.survey(ctx, until)
				r.recheckIfDue(ctx)
			}
		}
	}
}

// Stats counts damage that this node has found and repaired.
type Stats struct {
	Damaged  int64 // replicas found damaged since the start
	Repaired int64 // replicas that were rebuilt because of damage
	Compared int64 // ranges whose checksum was compared with a follower's
	Differ   int64 // ranges that differ between two replicas
}

// Stats returns the counts since the start.
func (s *Set) Stats() Stats {
	return Stats{Damaged: s.stats.damaged.Load(), Repaired: s.stats.repaired.Load(), Compared: s.stats.compared.Load(), Differ: s.stats.differ.Load()}
}
