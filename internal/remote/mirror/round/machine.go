package round

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Step is what the caller has to do next.
type Step int8

// The steps of a round.
const (
	Idle        Step = iota // no round is running: call Begin when the next is due
	ReadStarts              // read the source's log starts of Topics, and call Starts
	ReadOffsets             // read the source's groups, call AddGroups for each portion, and then OffsetsRead
	ReadEnds                // read the source's high watermarks of Topics, and call Ends
	Wait                    // ask the local leaders, and call Progress
	Write                   // send Request to the coordinators, and call Written
	MoveStarts              // send LogStarts to the leaders, and call Moved
)

// order is the order of the steps (X5, X10).
var order = []Step{ReadStarts, ReadOffsets, ReadEnds, Wait, Write, MoveStarts}

// Options are the limits of rounds. Zero means the default.
type Options struct {
	LateMs   int64 // how long a partition may delay rounds [15 min]
	MaxBytes int   // memory for the offsets of a round; further groups fail [128 MiB]
}

// Machine runs the rounds of one mirror, one at a time.
type Machine struct {
	mirror  uuid.UUID
	o       Options
	delays  map[copied.Partition]*delay // of the partitions of the latest round that was not a last one
	current *round                      // nil between rounds
	outcome Outcome
	status  Status
}

// round is the state of one round.
type round struct {
	number     copied.Round
	last       bool
	beganMs    int64
	at         int // index in order
	partitions []partition
	byName     map[Name]int
	topics     map[string]bool
	groups     []group
	bytes      int
	digest     uint64
	incomplete error // the first reason why no log start may move
}

// partition is a partition in one round.
type partition struct {
	Partition
	*delay
	skip       Reason // why the round does not wait for it, or Awaited
	before     int64  // local high watermark before the source was read
	start, end int64  // on the source, or unknown
	reached    bool   // the local last stable offset has reached end
}

const unknown = -1

// New returns the machine of a mirror.
func New(mirror uuid.UUID, o Options) *Machine {
	o.LateMs, o.MaxBytes = cmp.Or(o.LateMs, 15*60_000), cmp.Or(o.MaxBytes, 128<<20)
	return &Machine{mirror: mirror, o: o}
}

// Begin begins a round for all partitions of the mirror that are copying or paused. It replaces a round that is running. The number must be
// higher than all earlier ones.
func (m *Machine) Begin(nowMs int64, number copied.Round, partitions []Partition) {
	delays := make(map[copied.Partition]*delay, len(partitions))
	m.begin(nowMs, number, partitions, func(p *partition) {
		p.delay = cmp.Or(m.delays[p.ID()], &delay{end: unknown})
		delays[p.ID()] = p.delay
		p.skip = p.reason()
	})
	m.delays, m.status.Ignored = delays, m.current.ignored()
	if len(partitions) == 0 {
		m.status = Status{Complete: true, ReadMs: nowMs} // not Written: the topics of a new mirror may be about to appear, with groups
	}
	if len(m.Topics()) == 0 {
		m.status.doubt()
		m.finish(nil)
	}
}

// BeginLast is Begin for the last round before a promotion, with the partitions of its topics alone (X12). That round leaves none of them
// out, and fails where another would wait. It does not change Status.
func (m *Machine) BeginLast(nowMs int64, number copied.Round, partitions []Partition) {
	m.begin(nowMs, number, partitions, func(p *partition) { p.delay = &delay{end: unknown} })
	m.current.last = true
}

func (m *Machine) begin(nowMs int64, number copied.Round, partitions []Partition, prepare func(*partition)) {
	r := &round{number: number, beganMs: nowMs, partitions: make([]partition, len(partitions)), byName: make(map[Name]int, len(partitions)),
		topics: map[string]bool{}}
	for i, p := range partitions {
		r.partitions[i] = partition{Partition: p, start: unknown, end: unknown}
		if p.Reported {
			r.partitions[i].before = p.Committed
		}
		prepare(&r.partitions[i])
		r.byName[p.Name], r.topics[p.Topic] = i, true
	}
	m.current, m.outcome = r, Outcome{}
}

// Step returns what to do next. The method of a step may be called only while it is the next.
func (m *Machine) Step() Step {
	if m.current == nil {
		return Idle
	}
	return order[m.current.at]
}

// Topics returns the sorted names of the topics that the running round reads.
func (m *Machine) Topics() (names []string) {
	for i := range m.current.partitions {
		if p := &m.current.partitions[i]; !p.frozen() {
			names = append(names, p.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (m *Machine) advance() {
	if m.current.at++; m.current.at == len(order) {
		m.finish(m.current.incomplete)
	}
}

// finish ends the round. err says what it has left undone.
func (m *Machine) finish(err error) {
	if m.outcome.Err = err; !m.current.last {
		m.status.Err, m.status.Waiting = err, nil
	}
	m.current = nil
}

// fail records why the round moves no log start.
func (r *round) fail(err error) { r.incomplete = cmp.Or(r.incomplete, err) }

// find returns the round's partition with a name, or nil.
func (r *round) find(n Name) *partition {
	if i, ok := r.byName[n]; ok {
		return &r.partitions[i]
	}
	return nil
}

// frozen reports whether nothing may change in the partition. The source of a halted one may be another log.
func (p *partition) frozen() bool { return p.skip == Halted || p.skip == Paused }
