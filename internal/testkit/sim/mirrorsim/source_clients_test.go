package mirrorsim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

// The producers of the source. Those of this cluster get the same ids.
const (
	plainProducer = iota
	firstTransactor
	secondTransactor
	applicationProducer
	producers
)

// The groups of the source.
const (
	application = "application" // reads inTopic and writes outTopic, exactly once
	readers     = "readers"     // may move before the producers
)

// maxBatchBytes is the size of the largest batch that this cluster stores.
const maxBatchBytes = 1000

func (s *source) startClients() {
	w := s.w
	w.repeat(w.between(150, 500), s.clientsRun, s.producePlain)
	w.repeat(600, s.clientsRun, s.commitReaders)
	for _, producer := range []int64{firstTransactor, secondTransactor} {
		w.spawn(s.exists, func(p *process) {
			for p.sleep(p.between(1, 1000)); s.clientsRun(); p.sleep(p.between(1, 1000)) {
				s.transact(p, producer)
			}
		})
	}
	w.spawn(s.exists, func(p *process) {
		positions := map[*sourceLog]int64{}
		for ; s.clientsRun(); p.sleep(p.between(1, 400)) {
			s.transform(p, positions)
		}
	})
}

func (s *source) clientsRun() bool { return s.exists() && s.w.now < s.stopMs }

// produce appends one to three records.
func (s *source) produce(l *sourceLog, producer int64, txn *transaction, valueBytes int) {
	w := s.w
	records := make([]*record, w.between(1, 3))
	for i := range records {
		records[i] = &record{key: byte(w.rng.IntN(w.keys)), tombstone: l.name.Topic == tableTopic && w.chance(30)}
	}
	l.append(w.dataBatch(l.end, producer, txn, records, valueBytes), txn)
}

func (s *source) producePlain() {
	if l := s.anyLog(); s.w.chance(s.w.controlPercent) {
		l.append(s.w.controlBatch(l.end), nil)
	} else {
		s.produce(l, plainProducer, nil, 1)
	}
}

// produceUncopyable appends a batch that halts the mirror (X8).
func (s *source) produceUncopyable() {
	l := pick(&s.w.schedule, s.topic(outTopic).logs)
	l.uncopyable = true
	if s.w.chance(50) {
		s.produce(l, plainProducer, nil, maxBatchBytes)
		return
	}
	b := s.w.dataBatch(l.end, -1, nil, []*record{{}}, 1)
	b.bytes[positionMagic] = 1
	l.append(b, nil)
}

// transact runs one transaction. Its markers arrive one by one, and some much later or twice.
func (s *source) transact(p *process, producer int64) {
	txn := &transaction{}
	var logs []*sourceLog
	for range p.between(1, 3) {
		l := s.anyLog()
		if s.produce(l, producer, txn, 1); !slices.Contains(logs, l) {
			logs = append(logs, l)
		}
		p.sleep(p.between(1, 200))
	}
	txn.outcome = pick(p.schedule, []kind{commit, commit, abort})
	for _, l := range logs {
		if p.fault(s.w.hangPercent) {
			s.w.note("transaction hangs")
			p.sleep(p.between(500, 6000))
		}
		if s.mark(l, producer, txn); p.chance(5) {
			s.mark(l, producer, txn)
		}
		p.sleep(p.between(1, 50))
	}
}

func (s *source) mark(l *sourceLog, producer int64, txn *transaction) {
	l.append(s.w.markerBatch(l.end, producer, txn.outcome, 0), txn)
}

// abortOrphans ends the transactions whose markers an unclean election has lost.
func (s *source) abortOrphans() {
	for _, l := range s.logs() {
		for producer := range int64(producers) {
			if _, open := l.open[producer]; open && s.rewritten[l.name.Topic] {
				s.mark(l, producer, &transaction{outcome: abort})
			}
		}
	}
}

// transform is one transaction of the application. Once it has committed, its marker, its offsets and the deletion of its input take effect
// in any order.
func (s *source) transform(p *process, positions map[*sourceLog]int64) {
	w := s.w
	in, out := pick(p.schedule, s.topic(inTopic).logs), pick(p.schedule, s.topic(outTopic).logs)
	var inputs, outputs []*record
	stable := in.stableOffset()
	for _, r := range in.history {
		if r.offset >= positions[in] && r.offset < stable && r.committed() && len(inputs) < 3 {
			inputs, outputs = append(inputs, r), append(outputs, &record{})
		}
	}
	if len(inputs) == 0 {
		return
	}
	txn, g, next := &transaction{outcome: abort}, s.groups[application], inputs[len(inputs)-1].offset+1
	out.append(w.dataBatch(out.end, applicationProducer, txn, outputs, 1), txn)
	p.sleep(p.between(1, 60))
	g.unstable = in.name
	p.sleep(p.between(1, 60))
	steps := []func(){func() { s.mark(out, applicationProducer, txn) }, func() { g.unstable = round.Name{} }}
	if p.chance(85) {
		txn.outcome, positions[in], s.transformedMs = commit, next, w.now
		for i, r := range inputs {
			r.output = outputs[i]
		}
		steps[1] = func() {
			g.unstable = round.Name{}
			s.commit(application, in, next)
		}
		if w.repartitions && p.chance(60) {
			steps = append(steps, func() { in.deleteRecords(next) })
		}
	}
	for _, i := range p.rng.Perm(len(steps)) {
		if p.sleep(pick(p.schedule, []int64{2, 10, 40, 250})); p.fault(w.hangPercent) {
			p.sleep(p.between(500, 3000))
		}
		steps[i]()
	}
}

func (s *source) commitReaders() {
	l := s.anyLog()
	if g := s.groups[readers]; s.w.chance(10) && !l.topic.deleted {
		delete(g.offsets, l.name)
		s.w.tracef("source: %s loses its offset of %v", readers, l.name)
	} else {
		s.commit(readers, l, l.highWatermark())
	}
}

func (s *source) commit(group string, l *sourceLog, offset int64) {
	if !l.topic.deleted {
		s.groups[group].offsets[l.name] = offset
		s.w.tracef("source: %s commits %d in %v", group, offset, l.name)
	}
}
