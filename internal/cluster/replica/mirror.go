package replica

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file is what a mirror uses of the partitions that this node leads. The X rules are in internal/remote/mirror/README.md.

// Phase returns who may append to the partition. It is core.Writable for ordinary partitions.
func (r *Replica) Phase() core.MirrorPhase { return core.MirrorPhase(r.phase.Load()) }

// ReadOnly reports whether the partition belongs to a mirror and has not been cut over (X3).
func (r *Replica) ReadOnly() bool { return r.Phase() != core.Writable }

// ErrRestoring refuses clients' changes until the restore of a backup has ended (S17).
var ErrRestoring = errors.New("the cluster is being restored from a backup")

// restored reports whether the restore of a backup has created the partition.
func (r *Replica) restored() bool {
	m := r.mirror.Load()
	return m != nil && m.Restored
}

// CheckWritable returns nil if clients may change the partition, ErrClosing during its cut-over, ErrRestoring, and else
// partition.ErrReadOnly. The log checks this again under its lock.
func (r *Replica) CheckWritable() error {
	switch r.Phase() {
	case core.Writable:
		return nil
	case core.Copying:
		if r.restored() {
			return ErrRestoring
		}
		return partition.ErrReadOnly
	}
	return ErrClosing
}

// ForeignEnd is core.Mirror.ForeignEnd for this partition (X9).
func (r *Replica) ForeignEnd(epoch int32) (end int64, foreign bool) {
	return r.mirror.Load().ForeignEnd(epoch)
}

// MirrorLead returns the leader epoch and its phase. ok is false unless this node leads.
func (r *Replica) MirrorLead() (epoch int32, phase core.MirrorPhase, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.epoch.Load(), r.Phase(), r.leads.Load()
}

// LedMirrors returns the read-only replicas that this node leads, in no particular order. It visits all replicas.
func (s *Set) LedMirrors() []*Replica {
	var led []*Replica
	for _, r := range s.All() {
		if r.ReadOnly() && r.Leads() && !r.restored() {
			led = append(led, r)
		}
	}
	return led
}

// OnMirrorRoles sets the function that is called when LedMirrors, or the result of MirrorLead for one of them, may have changed. It must
// not block.
func (s *Set) OnMirrorRoles(fn func()) { s.mirrorRoles.Store(&fn) }

// endApplying releases applying, and calls the function of OnMirrorRoles if a mirror topic was affected.
func (s *Set) endApplying() {
	changed := s.mirrorsChanged
	s.mirrorsChanged = false
	s.applying.Unlock()
	if fn := s.mirrorRoles.Load(); changed && fn != nil {
		(*fn)()
	}
}

// MaxBatchBytes returns the size of the largest batch that AppendMirrored accepts.
func (s *Set) MaxBatchBytes() int { return s.o.Store.MaxBatchBytes() }

// AppendMirrored appends batches of the source as the leader of epoch, in phase core.Copying; see partition.Log.AppendMirrored. They are
// neither durable nor committed yet. The caller may reuse batches afterwards.
//
// It returns ErrNotLeader, or ErrBusy with a reason: then continue from End a little later. Other errors are those of the log.
func (r *Replica) AppendMirrored(epoch int32, batches []byte) error {
	return r.appendCopy(epoch, false, len(batches), func() error { return r.log.AppendMirrored(epoch, batches, r.set.o.Now().UnixMilli()) })
}

// AppendGap is AppendMirrored for the offsets from End up to to, which the source does not have (X5).
func (r *Replica) AppendGap(epoch int32, to int64) error {
	return r.appendCopy(epoch, false, 0, func() error { return r.log.AppendGap(epoch, to) })
}

// AppendAbort is AppendMirrored for an ABORT marker that the source does not have. It also works in phase core.Closing.
func (r *Replica) AppendAbort(epoch int32, a partition.Abort) error {
	batch, err := a.Batch()
	if err != nil {
		return err
	}
	return r.appendCopy(epoch, true, len(batch), func() error { return r.log.AppendMirrored(epoch, batch, r.set.o.Now().UnixMilli()) })
}

// appendCopy calls write if size bytes are admitted, by the rules for a client with acks=all.
func (r *Replica) appendCopy(epoch int32, whileClosing bool, size int, write func() error) error {
	err := r.checkCopying(epoch, whileClosing)
	if err != nil {
		return err
	}
	if err = r.admitCopy(size); err == nil {
		err = write()
		r.markLinks() // also after an error, which may follow some batches
	}
	if errors.Is(err, partition.ErrStaleLeaderEpoch) || errors.Is(err, partition.ErrDropped) {
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	}
	for _, passes := range []error{ErrNotEnoughReplicas, partition.ErrHeld, partition.ErrWALFull, partition.ErrNoSpace, partition.ErrUncommitted} {
		if errors.Is(err, passes) {
			return fmt.Errorf("%w: %w", ErrBusy, err)
		}
	}
	return err
}

func (r *Replica) admitCopy(size int) error {
	if err := r.CheckEnough(); err != nil {
		return err
	}
	if err := r.set.o.Store.Admit(size); err != nil {
		return err
	}
	return r.log.AdmitUncommitted(size)
}

// checkCopying returns nil if this node leads in exactly that epoch, and copies in it.
func (r *Replica) checkCopying(epoch int32, whileClosing bool) error {
	now, phase, leads := r.MirrorLead()
	if !leads || now != epoch || phase != core.Copying && !(whileClosing && phase == core.Closing) {
		return fmt.Errorf("copy to %s-%d in epoch %d: %w", r.Topic(), r.id.Partition, epoch, ErrNotLeader)
	}
	return nil
}

// OpenTransactions returns the transactions that are open at the end of the log, oldest first.
func (r *Replica) OpenTransactions() []partition.OpenTransaction { return r.log.OpenTransactions() }

// BatchBefore is partition.Log.BatchBefore. It reports damage.
func (r *Replica) BatchBefore(offset int64) ([]byte, error) {
	batch, err := r.log.BatchBefore(offset)
	r.ReportCorrupt(max(offset-1, r.log.Start()), err)
	return batch, err
}

// AdvanceMirroredStart moves the log start to offset, as the leader of epoch in phase core.Copying (X5). Lower offsets are ignored. It returns
// partition.ErrOutOfRange for one above the high watermark. While a backup delays deletions it does nothing, and the next round repeats it
// (S16). The start of a tiered log is committed later, together with others (S8).
func (r *Replica) AdvanceMirroredStart(epoch int32, offset int64) error {
	if err := r.checkCopying(epoch, false); err != nil {
		return err
	}
	if hw := r.log.HighWatermark(); offset > hw {
		return fmt.Errorf("move the start of %s-%d to %d, high watermark %d: %w", r.Topic(), r.id.Partition, offset, hw, partition.ErrOutOfRange)
	}
	if offset <= r.LogStart() || !r.set.hold.Load().passes(r.id) {
		return nil
	}
	err := r.log.FollowSourceStart(offset)
	if errors.Is(err, partition.ErrTiered) {
		r.set.wantStart(r, epoch, offset)
		return nil
	}
	r.markLinks()
	return err
}
