package mirrorsim

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// operator creates the mirror and ends it. The run ends with its work.
type operator struct {
	w       *world
	p       *process
	waiting *string // for what, in case that it never comes
}

func (o *operator) run() {
	w := o.w
	o.p.sleep(w.between(0, 3000))
	o.create()
	w.startClients()
	w.sometimes(35, 1000, 4000, o.pause)
	w.sometimes(70, 500, 2000, o.repair)
	w.sometimes(8, 3000, 8000, func() { o.withTopic(o.recopy) })
	w.sometimes(20, 500, 2000, w.addOwnACL)
	if w.chance(25) { // a standby, until the faults have ended
		o.p.sleep(w.calmMs - w.now)
		w.source.stopMs = w.now
		o.await(w.unsettled, o.repair)
		w.note("caught up")
	} else {
		o.p.sleep(w.between(min(1000, w.calmMs-w.now), max(w.calmMs-w.now-1500, 1000)))
	}
	if w.chance(50) {
		o.failOver()
	} else {
		o.promote()
	}
	o.p.sleep(max(w.calmMs-w.now, 0) + 300) // elections follow a cut-over a little later
	o.await(w.notWritable, func() {})
	for _, p := range w.parts {
		w.write(p)
	}
	o.await(w.notReplicated, func() {})
	w.checkEnd()
	w.done = true
}

// await calls meanwhile until obstacle returns "".
func (o *operator) await(obstacle func() string, meanwhile func()) {
	for *o.waiting = obstacle(); *o.waiting != ""; *o.waiting = obstacle() {
		meanwhile()
		o.p.sleep(200)
	}
}

func (o *operator) create() {
	w := o.w
	if w.chance(15) {
		w.startAtMs = w.between(beginMs, w.now)
	}
	m := metadata.Mirror{Name: "m", Bootstrap: []string{"source:9092"}, SourceClusterID: sourceCluster, StartMs: w.startAtMs, ACLs: true}
	w.ledger.firstACLs = w.source.acls
	m.WriteDenies = slices.DeleteFunc(slices.Clone(w.source.acls), func(a metadata.ACL) bool { return !a.LocksOutWriters() })
	w.mirror = must(w.director.controller.Mirrors.CreateMirror(background, m, false)).ID
	w.director.start()
}

func (o *operator) withTopic(do func(*metadata.Topic)) {
	if topics := o.w.director.topics(nil); len(topics) > 0 {
		do(pick(&o.w.schedule, topics))
	}
}

// The controller may refuse each of the operator's requests. Those that matter are repeated.

func (o *operator) pause() {
	o.withTopic(func(t *metadata.Topic) {
		o.w.note("paused")
		_, _ = o.w.director.controller.Mirrors.PauseMirrorTopics(background, []uuid.UUID{t.ID})
		o.w.after(o.w.between(10, 5000), func() { o.resume(t, false) })
	})
}

func (o *operator) resume(t *metadata.Topic, force bool) {
	if succeeded(o.w.director.controller.Mirrors.ResumeMirrorTopics(background, []uuid.UUID{t.ID}, force)) && force {
		o.w.note("forced")
	}
}

func (o *operator) recopy(t *metadata.Topic) {
	if succeeded(o.w.director.controller.Mirrors.RecopyMirrorTopics(background, o.w.mirror, []string{t.Name})) {
		o.w.note("recopied")
		o.w.ledger.recopied = true
	}
}

func (o *operator) abandon(t *metadata.Topic) {
	if succeeded(o.w.director.controller.Mirrors.CloseMirrorTopics(background, []uuid.UUID{t.ID}, metadata.CutOverFailover)) {
		o.w.note("failed over")
	}
}

// repair does what status suggests for partitions that have halted or are blocked.
func (o *operator) repair() {
	w := o.w
	if !w.faulty() {
		w.source.abortOrphans()
	}
	for _, t := range w.director.topics(nil) {
		for i, state := range t.Partitions {
			d, h := w.part(nameOf(t, i)).leader(), state.Halt()
			switch {
			case d != nil && o.hangs(d):
				o.abandon(t)
			case h == nil && (d == nil || d.copy == nil || !d.copy.Status().Blocked):
				continue
			case h == nil:
				w.note("blocked")
				o.recopy(t)
			case h.Code == metadata.HaltCorrupt || w.chance(25):
				o.resume(t, false)
			case h.Code == metadata.HaltOldFormat || h.Code == metadata.HaltTooLarge || h.Code == metadata.HaltMissing:
				o.abandon(t)
			case h.Code == metadata.HaltTombstones && w.chance(70), h.Code == metadata.HaltMarker && w.chance(50):
				o.resume(t, true)
			default:
				o.recopy(t)
			}
			break
		}
	}
}

// hangs reports whether the copy has a transaction that can never end, because the source has lost it. Only a failover gets past that (X13).
func (o *operator) hangs(d *leadership) bool {
	from := o.w.source.log(d.part.name)
	return !o.w.faulty() && o.w.source.rewritten[from.name.Topic] && d.End() == from.end && len(from.open) == 0 && len(d.Open()) > 0
}

// failOver gives up the source, which is gone or merely thought to be. Often a node fails with it.
func (o *operator) failOver() {
	w := o.w
	if w.chance(75) {
		w.note("source is lost")
		w.source.lost = true
	}
	if w.fault(60) {
		for _, p := range w.parts {
			w.elect(p)
		}
	}
	o.p.sleep(pick(&w.schedule, []int64{0, 30, 300, 1500}))
	w.source.stopMs = w.now
	o.await(func() string {
		for _, t := range w.director.topics(nil) {
			o.abandon(t)
		}
		if len(w.director.topics(nil)) > 0 {
			return "the controller to accept the failover"
		}
		return ""
	}, func() {})
}

// promote stops the source's clients, in some runs too late, and promotes the topics together or one by one.
func (o *operator) promote() {
	w := o.w
	w.source.stopMs = min(w.source.stopMs, w.now+pick(&w.schedule, []int64{0, 0, 0, 500, 3000}))
	if w.chance(50) && !slices.Contains(w.source.acls, lockOut) {
		w.source.acls = append(slices.Clip(w.source.acls), lockOut)
	}
	singly := w.chance(25)
	for ; ; o.p.sleep(50) {
		o.repair()
		d := w.director
		topics := d.topics(nil)
		if len(topics) == 0 {
			return
		}
		if singly {
			topics = []*metadata.Topic{pick(&w.schedule, topics)}
		}
		a := d.promote(topics)
		for ; !a.ended && d == w.director; o.p.sleep(w.between(50, 250)) {
			a.Asked(w.now)
		}
		*o.waiting = fmt.Sprintf("the promotion of %v: %v", a.names, a.Report().Obstacles)
	}
}
