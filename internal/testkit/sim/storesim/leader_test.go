package storesim

import (
	"context"
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/heads"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// leadership is a replica that leads in one epoch. It is an upload.Replica.
type leadership struct {
	*replica
	epoch      int32
	epochStart int64
	isr        []int32
	peers      [3]peer

	conflict  *metadata.Head // what the log, which is not tiered, differed from
	lacking   bool           // it may lack markers, and transactions are paused
	settledAt int64          // uploads wait until this offset is committed
	limit     int64          // local retention deletes only below it
	askedMs   int64          // when the uploader was asked for that limit

	uploader *process
	inbox
	owed       map[int64]*batch // by producer: stored batches whose markers the log lacks
	shownStart int64            // the last log start that clients could see
}

// inbox is what the uploader of a partition is asked or told.
type inbox struct {
	attempt  uint64
	backup   func(*metadata.Head)
	sent     metadata.HeadChange
	resolved bool
	outcome  error
}

func (d *leadership) alive() bool { return d.leader == d }

// current reports whether the leadership is that of the committed metadata.
func (d *leadership) current() bool {
	_, s := d.part.in(d.part.c.image)
	return d.alive() && s != nil && s.LeaderEpoch == d.epoch
}

// lead begins a leader epoch with S11.
func (r *replica) lead() {
	w, s, phase := r.w, r.stored(), core.Writable
	d := &leadership{replica: r, epoch: r.state.LeaderEpoch, isr: r.state.ISR, owed: map[int64]*batch{}}
	if r.state.Restoring() {
		phase = core.Copying
		w.spawn(d.alive, d.fill)
	}
	switch conflicts := r.head != nil && s.Conflicts(r); {
	case conflicts && s.Tiered:
		w.noteIf(phase == core.Writable, "leader resets its log")
		r.reset(s.Resume())
	case conflicts:
		w.note("log differs from its backup")
		d.conflict = r.head
	}
	if d.lacking = s.MayLackMarkers(r.view(), phase, r); d.lacking {
		w.spawn(d.alive, d.endSpanning)
	}
	r.leader, d.epochStart, d.settledAt = d, r.end, r.end
	for i := range d.peers {
		d.peers[i] = peer{next: r.end, match: -1, start: -1, heardMs: w.now}
	}
	w.tracef("%s leads in epoch %d with offsets %d to %d", r, d.epoch, r.start, r.end)
	d.checkNewLeader()
	d.uploader = w.spawn(r.node.alive(), d.upload)
	d.flush()
}

// flush replicates soon.
func (d *leadership) flush() {
	d.w.after(d.w.between(1, 15), func() {
		if d.alive() {
			d.replicate()
		}
	})
}

func (d *leadership) append(r *record) {
	b := batch{record: r, base: d.end, epoch: d.epoch}
	if d.w.Trace != nil {
		d.w.tracef("%s appends %s", d.replica, &b)
	}
	d.checkAppend(&b)
	d.add(b)
	d.flush()
}

// endSpanning stands for partition.Log.EndSpanning.
func (d *leadership) endSpanning() {
	for ; d.Tiered() && d.head.Spanning > 0; d.w.sleep(50) {
		h := d.head
		m, err := upload.ReadManifest(background, d.part.c.store(), d.part.folder, h)
		if err != nil {
			continue
		}
		for _, t := range m.Transactions {
			open := d.open(t.ProducerID)
			if open != nil && open.first < h.End || d.start <= h.End && markerOf(from(d.batches, h.End), t.ProducerID) == nil {
				d.w.note("lost marker appended")
				d.append(d.w.newRecord(record{kind: outcome(t.Commit), producer: t.ProducerID}))
			}
		}
		break
	}
	d.lacking, d.settledAt = false, d.end
}

func outcome(committed bool) kind {
	if committed {
		return commit
	}
	return abort
}

func (d *leadership) View() (upload.View, error) {
	if !d.alive() {
		return upload.View{}, upload.ErrNotLeader
	}
	im, h, old := d.node.image, d.head, d.conflict
	if d.lacking || d.hw < d.settledAt || im.WholeRestore() != nil || d.state.Restoring() {
		return upload.View{}, upload.ErrNotReady
	}
	t, _ := d.part.in(im)
	conflict := old != nil && h.Manifest == old.Manifest && h.End == old.End && (!h.Manifest.IsZero() || h.Sequence == old.Sequence)
	return upload.View{Head: h, Policy: d.settings.policy, Compact: d.settings.compact, Delete: d.settings.delete, Trashed: t.InTrash(),
		UncleanEpoch: d.state.UncleanEpoch, Conflict: conflict}, nil
}

func (d *leadership) Retention(end int64) (upload.Retention, error) {
	s, now := d.settings, d.w.now
	r := upload.Retention{ExpiredBeforeMs: s.expiredBefore(s.retentionMs, now), Bytes: -1, BytesAbove: d.SizeFrom(max(end, d.start), 0)}
	if s.delete {
		r.Bytes, r.Expired, r.Wanted = s.retentionBytes, d.expired(r.ExpiredBeforeMs, s.retentionBytes, d.hw), d.wanted(d.hw)
	}
	return r, nil
}

// wanted returns the offset, at most limit, below which local retention deletes.
func (d *leadership) wanted(limit int64) int64 {
	if s := d.settings; s.policy.Tiered {
		return d.expired(s.expiredBefore(s.localMs, d.w.now), -1, limit)
	}
	return d.start
}

func (d *leadership) ReportCorrupt(_ int64, err error) {
	d.w.noteIf(errors.Is(err, partition.ErrCorrupt), "damage found")
}

// retain applies retention to the disk.
func (d *leadership) retain() {
	s := d.settings
	switch {
	case !s.delete || d.state.Restoring():
	case d.Tiered():
		limit := d.limit
		if d.w.Mistake == releasedAtOnce {
			limit = d.head.End
		}
		if start := d.wanted(min(limit, d.hw)); start > d.start {
			d.checkRelease(start)
			d.start = start
		}
	case d.freezes == 0:
		d.drop(d.expired(s.expiredBefore(s.retentionMs, d.w.now), s.retentionBytes, d.hw))
	}
	d.checkLogStart()
}

// drop deletes the records below an offset from a log that is not tiered. Followers learn of it later, or never if the leader is deposed.
func (d *leadership) drop(offset int64) {
	if offset > d.start {
		d.start, d.part.droppedTo = offset, max(d.part.droppedTo, offset)
	}
}

// upload stands for runner.Runner.
func (d *leadership) upload() {
	w, p := d.w, upload.New(d.node.uploads, d.part.folder, d.epoch, d)
	var done func(*metadata.Head)
	for checkMs, releasing := int64(0), false; d.alive(); {
		for d.part.c.quiet {
			w.sleep(200)
		}
		if d.backup != nil {
			done, d.backup = d.backup, nil
			p.Backup()
		}
		if d.resolved {
			if p.Resolve(d.outcome); d.outcome != nil {
				d.sent = metadata.HeadChange{}
			}
			d.resolved, releasing = false, true
		}
		if w.now >= checkMs && p.Check(background) == nil {
			checkMs, releasing = w.now+w.between(100, 400), true
		}
		r, err := p.Step(background)
		d.checkStep(err)
		switch {
		case r.State == upload.Reached && done != nil:
			done(r.Head)
			done = nil
		case r.State == upload.Proposed && r.Change != d.sent:
			d.sent = r.Change
			d.node.propose(d)
		case releasing && r.State != upload.Proposed:
			releasing = !d.release(p)
		}
		if busy := err == nil && (r.State == upload.More || r.State == upload.Reached); busy || d.backup != nil || d.resolved {
			w.sleep(1)
		} else if p.HasGoal() || releasing {
			w.doze(w.between(10, 80))
		} else {
			w.doze(w.between(50, 300))
		}
	}
}

func (d *leadership) release(p *upload.Partition) bool {
	askedMs := d.w.now
	offset, ok, _ := p.Removable(background)
	if ok && offset > 0 && d.alive() && d.Tiered() {
		d.limit, d.askedMs = min(offset, d.head.End), askedMs
		d.retain()
	}
	return ok
}

func (d *leadership) resolve(outcome error) {
	d.resolved, d.outcome = true, outcome
	d.uploader.wake(1)
}

func (r *replica) leads(epoch int32) bool { return r.leader != nil && r.leader.epoch == epoch }

func (r *replica) FreezeStart(epoch int32) (start int64, thaw func(), err error) {
	if !r.leads(epoch) {
		return 0, nil, errNotLeader
	}
	alive := r.node.alive()
	r.freezes++
	return r.start, func() {
		if alive() {
			r.freezes--
		}
	}, nil
}

func (r *replica) SpreadLogStart(_ context.Context, epoch int32) error {
	if !r.leads(epoch) {
		return errNotLeader
	}
	return r.leader.awaitStart(r.logStart())
}

// awaitStart waits until all members of the ISR have moved their starts to an offset.
func (d *leadership) awaitStart(start int64) error {
	d.flush()
	lags := func(id int32) bool { return id != d.node.id && d.peers[id-1].start < start }
	if !d.w.within(400, func() bool { return !d.alive() || d.start >= start && !slices.ContainsFunc(d.isr, lags) }) || !d.alive() {
		return errNotLeader
	}
	return nil
}

// deleteRecords stands for replica.Set.DeleteRecords.
func (d *leadership) deleteRecords(offset int64) error {
	w := d.w
	if offset > d.hw {
		return errNotLeader
	}
	if s := d.node.session; offset > d.logStart() {
		s.await(d.node, d.part)
	}
	if !w.within(400, func() bool { return d.Tiered() || d.freezes == 0 }) || !d.alive() {
		return errNotLeader
	}
	if d.Tiered() && offset > d.logStart() && w.Mistake != startNotCommitted {
		change := metadata.HeadChange{TopicID: d.part.folder.Topic, LeaderEpoch: d.epoch, LogStart: offset, StartOnly: true}
		if err := heads.Propose(background, d.node, []metadata.HeadChange{change})[0]; err != nil {
			return err
		}
	}
	if d.Tiered() {
		return nil
	}
	if !d.alive() || d.freezes > 0 {
		return errNotLeader
	}
	d.drop(offset)
	return d.awaitStart(offset)
}
