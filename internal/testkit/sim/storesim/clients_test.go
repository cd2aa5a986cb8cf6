package storesim

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// The topics, each with one partition.
const (
	inTopic     = "in"     // the application reads it, and deletes what it has read
	outTopic    = "out"    // the application and another producer write transactions
	eventsTopic = "events" // transactions, retention, DeleteRecords, the trash
	tableTopic  = "table"  // compacted, most of the time
)

// application is the producer id of the application.
const application = 1

// clients is the state of a cluster's clients.
type clients struct {
	loaded  bool
	busy    int      // transactions that have not ended
	offset  int64    // that the application has committed in its input
	outputs []output // of its committed transactions
}

// output is what the application has made of its input from an offset on.
type output struct {
	*batch
	input int64
}

// startClients starts producers, the application and readers.
func (c *cluster) startClients() {
	w := c.w
	c.loaded = true
	loaded := func() bool { return c.running && c.loaded }
	often := func(topic string, ms int64) int64 {
		if w.focus == topic {
			return ms / 2
		} else if w.focus == "" {
			return ms
		}
		return 6 * ms
	}
	w.repeat(often(outTopic, 120), loaded, func() { c.part(inTopic).send(record{count: w.between(1, 2)}) })
	w.repeat(often(eventsTopic, 200), loaded, func() { c.part(eventsTopic).send(record{count: w.between(1, 3)}) })
	w.repeat(often(tableTopic, 100), loaded, func() { c.part(tableTopic).send(record{count: 1, key: 1 + w.rng.IntN(4), tombstone: w.chance(35)}) })
	w.loop(often(outTopic, 80), c.runs, c.process)
	w.loop(often(outTopic, 200), c.runs, func() { c.transact(2, outTopic) })
	w.loop(often(eventsTopic, 80), c.runs, func() { c.transact(3, eventsTopic) })
	w.loop(often(eventsTopic, 160), c.runs, func() { c.transact(4, eventsTopic) })
	w.loop(100, loaded, func() { c.somePart().readSomething() })
	if w.chance(50) || w.theme == switches {
		w.loop(pick[int64](&w.schedule, 200, 900), loaded, func() {
			if d := c.part(eventsTopic).someLeader(); d != nil && d.logStart() < d.hw {
				d.requestDeletion(w.between(d.logStart(), d.hw))
			}
		})
	}
}

// someLeader returns a replica that takes itself for the leader and serves clients, or nil. p may be nil.
func (p *part) someLeader() (d *leadership) {
	if p == nil {
		return nil
	}
	for _, r := range p.replicas {
		if r.leader != nil && !r.state.Restoring() && (d == nil || r.w.chance(50)) {
			d = r.leader
		}
	}
	return d
}

// send appends a record, and returns the leader that has accepted it, or nil. p may be nil.
func (p *part) send(r record) *leadership {
	d := p.someLeader()
	if d == nil || r.kind != plain && d.lacking {
		return nil
	}
	if r.kind == plain {
		r.producer = recordbatch.NoProducerID
	}
	d.append(d.w.newRecord(r))
	return d
}

// write is send that waits for the acknowledgement. It returns nil if the outcome is unknown.
func (p *part) write(r record) *batch {
	d := p.send(r)
	if d == nil {
		return nil
	}
	b := d.batches[len(d.batches)-1]
	if d.w.within(500, func() bool { return !d.alive() || d.hw >= b.end() }) && d.alive() {
		return &b
	}
	return nil
}

// mark repeats a marker until it is acknowledged, or the topic is gone.
func (p *part) mark(producer int64, committed bool) {
	for p.write(record{kind: outcome(committed), producer: producer}) == nil {
		if t, _ := p.in(p.c.image); t == nil {
			return
		}
		p.c.w.sleep(40)
	}
}

// transact runs a transaction of a few batches.
func (c *cluster) transact(producer int64, topic string) {
	w, p := c.w, c.part(topic)
	if p == nil || !c.loaded {
		return
	}
	c.busy++
	committed := w.chance(55)
	for range w.between(1, 3) {
		committed = p.write(record{kind: transactional, producer: producer, count: w.between(1, 2)}) != nil && committed
		w.sleep(w.between(1, w.transactionMs/3))
	}
	p.mark(producer, committed)
	c.busy--
}

// process runs a transaction of the application. Its offset is committed before the marker reaches its output.
func (c *cluster) process() {
	w, in, out := c.w, c.part(inTopic), c.part(outTopic)
	d := in.someLeader()
	if d == nil || d.hw <= c.offset || !c.loaded {
		return
	}
	c.busy++
	next := w.between(c.offset+1, d.hw)
	r := out.write(record{kind: transactional, producer: application, count: 1})
	committed := r != nil && w.chance(85)
	if committed {
		c.outputs, c.offset = append(c.outputs, output{r, c.offset}), next
		w.spawn(c.runs, func() {
			w.sleep(w.between(1, 40))
			if d := in.someLeader(); d != nil && w.chance(60) {
				d.requestDeletion(next)
			}
		})
	}
	w.sleep(w.between(1, 30))
	out.mark(application, committed)
	c.busy--
}

func (d *leadership) requestDeletion(offset int64) {
	d.w.tracef("%s is asked to delete below %d", d.replica, offset)
	if d.deleteRecords(offset) == nil && d.current() {
		d.w.noteIf(d.Tiered(), "tiered records deleted")
		d.part.deletedTo = max(d.part.deletedTo, offset)
		d.checkLogStart()
	}
}

// readSomething fetches a few times from an offset that only the store has. p may be nil.
func (p *part) readSomething() {
	d := p.someLeader()
	if d == nil || d.logStart() >= d.start {
		return
	}
	offset, committed := d.w.between(d.logStart(), d.start-1), d.w.chance(80)
	for range 3 {
		if !d.alive() || offset < d.logStart() || offset >= d.start {
			return
		}
		offset, _ = d.fetch(offset, committed) // checkFetch has judged the error
	}
}

// fetch stands for a Fetch below the local start, and returns the offset for the next one.
func (d *leadership) fetch(offset int64, committed bool) (int64, error) {
	w, before := d.w, d.head
	want := read.Want{From: offset, Until: d.start, Limit: d.hw, MaxBytes: pick(&w.schedule, 1, 200, 1000), MinOne: true, Committed: committed}
	if committed {
		want.Limit = d.StableOffset()
	}
	looks := 0
	stored := read.Stored{Objects: read.Direct{Store: d.part.c.store()}, Folder: d.part.folder, Head: func() *metadata.Head {
		h := d.head
		if looks++; looks == 1 && w.fault(5) { // its download waits for the budget (S12)
			w.sleep(w.lasting(1500))
		}
		return h
	}}
	records, err := stored.Read(background, want)
	w.noteIf(err == nil && looks > 1, "read follows a new head")
	if d.alive() {
		d.checkFetch(before, want, records, err)
	}
	return max(records.Next, offset), err
}
