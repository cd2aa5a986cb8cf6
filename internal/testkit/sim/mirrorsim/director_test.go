package mirrorsim

import (
	"math"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The intervals are shorter than the real ones, in about the same order.
const (
	roundMs     = 500
	reconcileMs = 2000
	recordMs    = 1000 // the hourly record of X8
)

// director is the controller of one term, with the mirror's work there. It does what package mirror does.
type director struct {
	w          *world
	controller *controller.Controller
	deposed    *metadata.Image // nil while it is the controller
	endMs      int64           // when a deposed one notices

	number  copied.Round
	machine *round.Machine
	awaited map[round.Name]*part // by the running round; status names the others
	turn    turn

	plans     reconcile.State
	reconcile turn
}

// turn is a mutex for processes.
type turn struct {
	taken   bool
	waiting int
}

func (t *turn) take(p *process) {
	for queued := t.waiting > 0; t.taken || queued; queued = false {
		t.waiting++
		p.sleep(25)
		t.waiting--
	}
	t.taken = true
}

func (t *turn) release() { t.taken = false }

func (w *world) changeController() {
	d := &director{w: w, endMs: math.MaxInt64, number: copied.Round{Term: 1}}
	if old := w.director; old != nil {
		w.note("controller changes")
		old.deposed, old.endMs, d.number.Term = w.image, w.until(4000), old.number.Term+1
	}
	d.controller = controller.New(controller.Options{Log: d, NodeID: 1, Now: func() time.Time { return time.UnixMilli(w.now) }, NewID: w.newID,
		Static: map[string]string{"default.replication.factor": "3"}})
	if w.director = d; !w.mirror.IsZero() {
		d.start()
	}
}

func (d *director) alive() bool { return d.w.now < d.endMs }

func (d *director) start() {
	d.machine = round.New(d.w.mirror, round.Options{LateMs: d.w.lateMs})
	every := func(ms int64, do func(p *process)) {
		d.w.spawn(d.alive, func(p *process) {
			for ; ; p.sleep(p.between(ms/2, ms*3/2)) {
				do(p)
			}
		})
	}
	every(reconcileMs, func(p *process) { _ = d.runReconcile(p) }) // the next pass repeats what has failed
	every(roundMs, d.runRound)
	every(recordMs, d.recordProgress)
}

// topics returns the topics that are copying or paused: all, or those with these ids.
func (d *director) topics(only []uuid.UUID) (topics []*metadata.Topic) {
	for t := range d.Image().MirrorTopics(d.w.mirror) {
		if t.AwaitsCutOver() && (only == nil || slices.Contains(only, t.ID)) {
			topics = append(topics, t)
		}
	}
	return topics
}

// report is what a leader says of its partition.
type report struct {
	round.Partition
	sinceMs int64
}

// reports asks the leaders that the metadata names, one node after the other.
func (d *director) reports(p *process, only []uuid.UUID) (all []report) {
	var led [nodes][]int
	for _, t := range d.topics(only) {
		for i, state := range t.Partitions {
			if t.Copies(int32(i)) && state.Leader != metadata.NoLeader {
				led[state.Leader-1] = append(led[state.Leader-1], len(all))
			}
			all = append(all, report{Partition: round.Partition{Name: round.Name{Topic: t.Name, Index: int32(i)}, TopicID: t.ID,
				Halted: state.Halt() != nil, Paused: t.MirrorState() == metadata.MirrorPaused}})
		}
	}
	for node, indexes := range led {
		if len(indexes) == 0 {
			continue
		}
		if p.sleep(p.between(1, 12)); !d.w.nodes[node].reachable() || p.fault(p.lossPercent) {
			continue
		}
		for _, i := range indexes {
			if leader := d.w.partsByID[all[i].ID()].logs[node].leader; leader != nil && leader.phase != core.Writable {
				leader.report(&all[i])
			}
		}
	}
	return all
}

func (d *leadership) report(r *report) {
	r.Reported, r.Start, r.Stable, r.Committed = true, d.start, d.stableOffset(), d.hw
	status := copier.Status{SourceEnd: copier.None}
	if d.copy != nil {
		status = d.copy.Status()
	}
	r.FirstCopy, r.sinceMs = status.FirstCopy, status.SinceMs
	if status.SourceEnd == copier.None || status.Blocked || d.copy.failures > 3 {
		r.Trouble = "it does not copy"
	}
}

func (d *director) partitions(p *process, only []uuid.UUID) []round.Partition {
	reports := d.reports(p, only)
	partitions := make([]round.Partition, len(reports))
	for i := range reports {
		partitions[i] = reports[i].Partition
	}
	return partitions
}

// recordProgress writes the record of X8. Only the compacted topic needs it, and that has one partition.
func (d *director) recordProgress(p *process) {
	if t := d.Image().ClientTopic(tableTopic); t != nil {
		for _, r := range d.reports(p, []uuid.UUID{t.ID}) {
			_ = d.controller.Mirrors.RecordMirrorProgress(background, d.w.mirror, map[uuid.UUID]int64{t.ID: r.sinceMs}) // fails only if it is deposed
		}
	}
}

// runRound runs a round. It gives up the turn after each step, so that the last round of a promotion can replace it.
func (d *director) runRound(p *process) {
	d.turn.take(p)
	d.begin(p, nil)
	for pause := int64(20); d.machine.Step() != round.Idle; {
		before := d.machine.Step()
		d.step(p, nil)
		d.turn.release()
		if d.machine.Step() == before {
			p.sleep(pause)
			pause = min(2*pause, 300)
		}
		d.turn.take(p)
	}
	d.turn.release()
}

// begin begins a round; with only, the last one for these topics.
func (d *director) begin(p *process, only []uuid.UUID) {
	partitions := d.partitions(p, only)
	d.number.Sequence++
	d.awaited = make(map[round.Name]*part, len(partitions))
	for i := range partitions {
		d.awaited[partitions[i].Name] = d.w.partsByID[partitions[i].ID()]
	}
	d.w.tracef("round %v begins: %+v", d.number, partitions)
	if only != nil {
		d.machine.BeginLast(p.now, d.number, partitions)
		return
	}
	d.machine.Begin(p.now, d.number, partitions)
	for _, ignored := range d.machine.Status().Ignored {
		d.w.note("round ignores: " + string(ignored.Reason))
		delete(d.awaited, ignored.Name)
	}
}

func (d *director) step(p *process, only []uuid.UUID) {
	m := d.machine
	if p.fault(d.w.slowRoundPercent) {
		p.sleep(p.between(30, 400))
	}
	switch m.Step() {
	case round.ReadStarts:
		m.Starts(d.positions(p, m.Topics(), copier.Earliest, nil))
	case round.ReadOffsets:
		groups, err := d.groups(p)
		m.AddGroups(groups)
		m.OffsetsRead(err)
	case round.ReadEnds:
		ends, err := d.positions(p, m.Topics(), copier.Latest, nil)
		m.Ends(p.now, ends, err)
	case round.Wait:
		partitions := d.partitions(p, only)
		m.Progress(p.now, partitions)
	case round.Write:
		m.Written(d.w.coordinator.send(p, m.Request(), d.awaited))
	case round.MoveStarts:
		m.Moved(d.moveStarts(p, m.LogStarts()))
	}
}

// positions reads log starts or high watermarks. With truth, the checker learns how the source was at that moment.
func (d *director) positions(p *process, names []string, timestamp int64, truth *check) ([]round.Position, error) {
	var topics []*metadata.Topic
	for _, name := range names {
		if t := d.Image().ClientTopic(name); t != nil {
			topics = append(topics, t)
		}
	}
	type answer struct {
		positions
		logs []logState
	}
	a, ok := ask(p, func() (a answer, ok bool) {
		if a.positions = d.w.source.positions(topics, timestamp); truth != nil {
			a.logs = d.w.source.logStates()
		}
		return a, true
	})
	if !ok {
		return nil, errNoAnswer
	}
	if truth != nil {
		truth.logs = a.logs
	}
	d.w.tracef("round %v reads %d: %v", d.number, timestamp, a.found)
	return a.found, a.err
}

func (d *director) groups(p *process) ([]round.Group, error) {
	groups, ok := ask(p, func() ([]round.Group, bool) { return d.w.source.offsets(), d.w.source.reachable() })
	if !ok {
		return nil, errNoAnswer
	}
	return groups, nil
}

func (d *director) moveStarts(p *process, starts []round.LogStart) (err error) {
	awaited := d.awaited
	for _, s := range starts {
		t := d.Image().ClientTopicByID(s.Topic)
		if t == nil || !t.Copies(s.Index) || t.Partition(s.Index).Leader == metadata.NoLeader {
			continue
		}
		l := d.w.partsByID[s.Partition].logs[t.Partition(s.Index).Leader-1]
		if !tell(p, func() bool {
			if !l.node.reachable() || l.leader == nil || l.leader.phase != core.Copying {
				return false
			}
			d.w.note("round moves a start")
			d.w.checkStart(l.part, min(s.Offset, l.hw), awaited)
			l.leader.moveStart(min(s.Offset, l.hw))
			return true
		}) {
			err = errNoAnswer
		}
	}
	return err
}
