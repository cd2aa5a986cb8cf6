package mirrorsim

import (
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// minISR is min.insync.replicas. Only an unclean election makes the ISR smaller, so its members always have all that is committed.
const minISR = 2

var errBusy = errors.New("cannot append now")

// leadership is the leader of a partition in one epoch. It implements copier.Log.
type leadership struct {
	*localLog
	w     *world
	epoch int32
	phase core.MirrorPhase
	began int // entries when the epoch began
	isr   []int32
	links []*link
	waits []commitWait

	copies bool // the node's metadata tells it to
	copy   *copying
}

// link is the leader's state for one follower.
type link struct {
	to       *localLog
	match    int // entries, or -1
	start    int64
	inFlight *push
	failures int
}

type commitWait struct {
	end  int64
	done func()
}

func (l *localLog) lead(im *metadata.Image, t *metadata.Topic) {
	firstOpen := int64(-1)
	if open := l.Open(); len(open) > 0 {
		firstOpen = open[0].FirstOffset
	}
	w := l.part.w
	d := &leadership{localLog: l, w: w, epoch: l.state.LeaderEpoch, phase: l.mirror.Phase(l, firstOpen), began: len(l.entries), isr: l.state.ISR}
	l.leader = d
	w.tracef("%v: leads in epoch %d, phase %d, log [%d, %d), high watermark %d", l, d.epoch, d.phase, l.start, l.End(), l.hw)
	w.checkLeader(d)
	for _, other := range l.part.logs {
		if other != l {
			d.links = append(d.links, &link{to: other, match: -1})
		}
	}
	d.replicate()
	switch {
	case d.phase == core.Closing:
		w.spawn(d.leads, d.close)
	case d.phase == core.Reopening:
		w.spawn(d.leads, d.reopen)
	case t.Copies(l.part.name.Index):
		d.startCopying(im, t)
	}
}

func (d *leadership) leads() bool { return d.leader == d }

// current reports whether the controller knows no later epoch.
func (d *leadership) current() bool {
	p := d.part.head()
	return p != nil && p.LeaderEpoch == d.epoch
}

// replicate pushes to each follower that lacks something and has no push in flight.
func (d *leadership) replicate() {
	w := d.w
	for _, k := range d.links {
		inSync := slices.Contains(d.isr, k.to.node.id)
		if !d.leads() || k.inFlight != nil || inSync && k.match == len(d.entries) && k.start == d.start {
			continue
		}
		p := &push{epoch: d.epoch, entries: d.entries, start: d.start, hw: d.hw}
		if k.match+1 < len(d.entries) && w.fault(30) {
			p.entries = d.entries[:w.between(int64(k.match+1), int64(len(d.entries)))]
		}
		k.inFlight = p
		deliver := func() {
			if k.to.follow(p) {
				w.send(func() { d.acknowledged(k, p) })
			}
		}
		if w.fault(w.slowPushPercent) {
			w.after(w.between(30, timeoutMs), deliver)
		} else {
			w.send(deliver)
		}
		w.after(timeoutMs+int64(min(k.failures, 8))*100, func() { d.timedOut(k, p) })
	}
}

func (d *leadership) acknowledged(k *link, p *push) {
	if !d.leads() || k.inFlight != p {
		return
	}
	k.inFlight, k.failures, k.match, k.start = nil, 0, len(p.entries), p.start
	if id := k.to.node.id; !slices.Contains(d.isr, id) && k.match >= d.began && d.endOf(k.match) >= d.hw && !d.changeISR(append(slices.Clip(d.isr), id)) {
		k.inFlight = p // until it times out
	}
	d.advance()
	d.replicate()
}

func (d *leadership) timedOut(k *link, p *push) {
	if !d.leads() || k.inFlight != p {
		return
	}
	k.inFlight = nil
	if k.failures++; k.failures >= 3 && len(d.isr) > minISR && d.changeISR(without(d.isr, k.to.node.id)) {
		d.advance()
	}
	d.replicate()
}

func without(ids []int32, id int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(other int32) bool { return other == id })
}

// changeISR stands for a proposal and its outcome. The simulation of the data plane covers what can happen between them.
func (d *leadership) changeISR(isr []int32) bool {
	if !d.current() {
		return false
	}
	e := &metadata.UpdateISR{Name: d.part.name.Topic, TopicID: d.part.id.Topic, Partition: d.part.id.Index, ISR: isr, LeaderEpoch: d.epoch,
		PartitionEpoch: d.part.head().PartitionEpoch + 1}
	for _, id := range isr {
		e.BrokerEpochs = append(e.BrokerEpochs, int64(id))
	}
	d.isr = isr
	d.w.publish(e)
	return true
}

// advance moves the high watermark.
func (d *leadership) advance() {
	n := len(d.entries)
	for _, k := range d.links {
		if slices.Contains(d.isr, k.to.node.id) {
			n = min(n, k.match)
		}
	}
	if len(d.isr) < minISR || n < 0 {
		return
	}
	d.hw = max(d.hw, d.endOf(n))
	d.w.checkCommitted(d)
	for len(d.waits) > 0 && d.waits[0].end <= d.hw {
		d.waits[0].done()
		d.waits = d.waits[1:]
	}
	if d.copy != nil && d.copies {
		_ = d.copy.Tick(d.w.now) // the next Tick repeats what has failed
	}
}

func (d *leadership) admit() error {
	if len(d.isr) < minISR || d.w.fault(d.w.busyPercent) {
		return errBusy
	}
	return nil
}

func (d *leadership) append(e *entry) {
	if e.epoch = d.epoch; d.w.Mistake == sourceEpochKept && d.phase == core.Copying {
		e.epoch = d.copy.sourceEpoch
	}
	d.w.checkAppend(d, e)
	d.add(e)
	d.w.after(0, d.replicate)
}

func (d *leadership) FirstOffset() (int64, error) {
	for _, e := range d.entries[d.below(d.start):] {
		if e.kind != gap {
			return e.base, nil
		}
	}
	return d.End(), nil
}

func (d *leadership) BatchBefore(offset int64) ([]byte, error) {
	for i := d.below(offset) - 1; i >= 0 && d.entries[i].end > d.start; i-- {
		if d.entries[i].kind != gap {
			return d.entries[i].bytes, nil
		}
	}
	return nil, nil
}

func (d *leadership) Append(batches []byte) error {
	for b, err := range recordbatch.Batches(batches) {
		if err != nil || b.BaseOffset != d.End() {
			d.w.failf("%v ends at %d, and gets a batch at %d: %v", d, d.End(), b.BaseOffset, err)
			return errBusy
		}
		if err := d.admit(); err != nil {
			return err
		}
		if e := d.w.identify(d, b); e.kind == data && e.transactional && d.w.Mistake == readCommittedCopy && e.origin.txn.outcome == abort {
			d.append(&entry{batch: batch{kind: gap, base: e.base, end: e.end, producer: -1}})
		} else {
			d.append(e)
		}
	}
	return nil
}

func (d *leadership) AppendGap(to int64) error {
	err := d.admit()
	if err == nil {
		d.append(&entry{batch: batch{kind: gap, base: d.End(), end: to, producer: -1}})
	}
	return err
}

func (d *leadership) AppendAbort(producer int64, _ int16, _ int64) error {
	err := d.admit()
	if err == nil {
		d.append(&entry{batch: d.w.markerBatch(d.End(), producer, abort, copier.OwnCoordinatorEpoch)})
	}
	return err
}

// AdvanceStart is called by the copier only.
func (d *leadership) AdvanceStart(offset int64) error {
	d.w.note("copier moves the start")
	d.w.checkSkippedStart(d, offset)
	d.moveStart(offset)
	return nil
}

func (d *leadership) moveStart(offset int64) {
	if offset > d.hw {
		d.w.failf("%v: the start moves to %d, above the high watermark %d", d, offset, d.hw)
		return
	}
	d.start = max(d.start, offset)
	d.w.tracef("%v: start %d", d, d.start)
	d.replicate()
}

// close is step 2 of the cut-over (X14).
func (d *leadership) close(p *process) {
	for ; ; p.sleep(p.between(5, 100)) {
		if offset, err := copier.Close(d, p.now); err == nil && offset != copier.None {
			if d.current() && p.fault(d.w.upheavalPercent) { // the report is still on its way
				d.w.after(0, func() { d.w.elect(d.part) })
				report := d.cutOverReport(offset, false)
				d.w.after(p.between(10, 80), func() { report() })
				p.sleep(timeoutMs)
			}
			tell(p, d.cutOverReport(offset, false))
		}
	}
}

func (d *leadership) reopen(p *process) {
	for d.w.note("cut-over reopened"); ; p.sleep(100) {
		tell(p, d.cutOverReport(d.End(), true))
	}
}

// cutOverReport returns the request for step 3.
func (d *leadership) cutOverReport(offset int64, reopen bool) func() bool {
	report := metadata.CutOverReport{TopicID: d.part.id.Topic, Partition: d.part.id.Index, LeaderEpoch: d.epoch, Offset: offset, Reopen: reopen}
	return func() bool {
		return succeeded(d.w.director.controller.Mirrors.CutOverPartitions(background, d.node.id, []metadata.CutOverReport{report}))
	}
}
