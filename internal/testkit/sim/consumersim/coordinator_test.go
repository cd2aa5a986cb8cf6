package consumersim

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

var errUnavailable = errors.New("the coordinator is not available")

// host is a small coordinator for one group, which is either a consumer.Group or a barrier.
type host struct {
	w       *world
	group   *consumer.Group
	classic *barrier
	version int64 // of the topics

	log        []statelog.Record
	start      int // of the log
	durable    int
	durableAt  time.Duration // when all of the log will be
	loadedAt   time.Duration
	tickAt     time.Duration // 0 if no tick is scheduled
	assignedMs int64         // the time in the last assignment since loading
	resolving  map[string]bool
	joining    bool // the current request is a heartbeat with epoch 0
}

func newHost(w *world) *host {
	h := &host{w: w}
	h.becomeClassic(consumer.ClassicGroup{})
	return h
}

func (h *host) Now() time.Time                       { return time.UnixMilli(1_800_000_000_000).Add(h.w.now) }
func (h *host) Settings() config.ConsumerGroup       { return h.w.settings }
func (h *host) Topic(name string) (uuid.UUID, int32) { return h.w.topic(name) }
func (h *host) NewMemberID() string                  { return name("c", h.w.next()) }

func (h *host) advance(to time.Duration) bool {
	h.w.now = to
	return true
}

func (h *host) Append(records []statelog.Record) error {
	w := h.w
	if w.chance(w.faultRate / 3) {
		w.counts.Refusals++
		w.troubled = w.now
		return errUnavailable
	}
	for _, r := range records {
		h.observe(r)
	}
	if len(records) > 2 && w.chance(w.faultRate) {
		w.after(0, h.failover)
	}
	h.write(records)
	return nil
}

// observe notes removals, and checks the time between assignments.
func (h *host) observe(record statelog.Record) {
	w, key := h.w, codec.NewReader(record.Key)
	switch kind, _ := key.Int16(), key.String(); {
	case kind == 8 && record.Value == nil:
		id := key.String()
		if c := w.clientOf(id); !h.joining || c == nil || c.classic { // nobody may replace a running member of the consumer protocol
			w.removed[id] = w.now
		}
	case kind == 6:
		if since := h.Now().UnixMilli() - h.assignedMs; since < w.settings.AssignmentInterval.Milliseconds() {
			w.fail("two assignments within %d ms", since)
		}
		value := codec.ReadValue(record.Value)
		value.Int32()
		h.assignedMs = value.EndWithInt64()
	}
}

func (h *host) write(records []statelog.Record) {
	h.log = append(h.log, records...)
	h.durableAt = max(h.durableAt, h.w.now+h.w.upTo(30*ms))
	end := len(h.log)
	h.whenDurable(func() { h.durable = end })
}

// whenDurable calls do when the log is durable as far as it is now, unless the coordinator fails first.
func (h *host) whenDurable(do func()) {
	g := h.group
	h.w.after(max(h.durableAt-h.w.now, 0), func() {
		if h.group == g {
			do()
		}
	})
}

// finish follows each call of the group. It holds the answer, sets the timer, and converts the group if that is due.
func (h *host) finish(memberID string, err error, answer func()) {
	w := h.w
	if err == nil || errors.Is(err, consumer.ErrRebalanceInProgress) {
		w.heard[memberID] = w.now
	}
	if h.group.Len() > w.settings.MaxSize {
		w.fail("the group has %d members", h.group.Len())
	}
	if g, ok := h.group.ToClassic(); ok {
		w.counts.Downgrades++
		h.becomeClassic(g)
		answer()
		return
	}
	if errors.Is(err, consumer.ErrStaleConnection) {
		w.counts.StaleConnections++
	} else {
		h.whenDurable(answer)
	}
	h.arm()
}

func (h *host) arm() {
	g := h.group
	due, ok := g.Deadline()
	at := h.w.now + max(due.Sub(h.Now()), 0)
	if !ok || h.tickAt != 0 && h.tickAt <= at {
		return
	}
	h.tickAt = at
	h.w.after(at-h.w.now, func() {
		if h.group != g || h.tickAt != at {
			return
		}
		h.tickAt = 0
		removed, err := g.Tick()
		for _, r := range removed {
			h.w.log("removed %+v", r)
			h.w.checkRemoval(r, h.loadedAt)
		}
		h.finish("", err, func() {})
	})
}

func (h *host) becomeClassic(g consumer.ClassicGroup) {
	h.w.log("classic group of generation %d with %d members", g.Generation, len(g.Members))
	h.w.conversions++
	h.w.newEra()
	h.group, h.classic = nil, newBarrier(h.w, g)
}

func (h *host) upgrade() error {
	g, err := consumer.FromClassic(groupID, h, h.classic.export())
	if err != nil {
		return err
	}
	h.w.log("upgrade with %d members", g.Len())
	h.w.conversions++
	h.w.counts.Upgrades += min(g.Len(), 1)
	h.classic.close()
	h.log, h.start, h.classic = g.LiveRecords(nil), 0, nil
	h.serve(g)
	return nil
}

func (h *host) serve(g *consumer.Group) {
	h.w.newEra()
	h.group, h.durable, h.durableAt, h.loadedAt, h.tickAt, h.assignedMs = g, len(h.log), 0, h.w.now, 0, 0
	h.resolving = map[string]bool{}
	h.arm()
}

func (h *host) replay() *consumer.Group {
	g := consumer.New(groupID, h)
	for _, r := range h.log[h.start:] {
		if err := g.Replay(r.Key, r.Value); err != nil {
			h.w.fail("replay: %v", err)
		}
	}
	g.Loaded()
	return g
}

func (h *host) checkReplay() {
	type state struct {
		live                   []statelog.Record
		description            consumer.Description
		subscriptions, regexes []string
		records, bytes, memory int64
	}
	of := func(g *consumer.Group) (s state) {
		s = state{live: g.LiveRecords(nil), description: g.Describe(), subscriptions: slices.Sorted(g.Subscriptions()), regexes: g.Regexes()}
		s.records, s.bytes, s.memory = g.Size()
		for i, m := range s.description.Members {
			s.description.Members[i].Topics, s.description.Members[i].Target = append([]string{}, m.Topics...), setOf(m.Target).assignment()
		}
		return s
	}
	memory, replayed := of(h.group), of(h.replay())
	if !reflect.DeepEqual(memory, replayed) || int(memory.records) != len(memory.live) {
		h.w.fail("memory differs from the log: %+v and %+v", memory.description, replayed.description)
	}
}

func (h *host) failover() {
	if h.group == nil {
		return
	}
	w := h.w
	if w.chance(0.15) { // it is the most expensive check
		h.checkReplay()
	}
	keep := h.durable + w.rand.IntN(len(h.log)-h.durable+1)
	w.log("failover keeps %d of %d records that are not durable", keep-h.durable, len(h.log)-h.durable)
	if w.counts.Failovers++; keep > h.durable && keep < len(h.log) {
		w.counts.TornSteps++
	}
	h.log = h.log[:keep]
	h.serve(h.replay())
	w.checkTargets(h.group.Describe())
}

// clean appends the live records, and then drops any number of those before them.
func (h *host) clean() {
	if h.group == nil {
		return
	}
	start := h.start + h.w.rand.IntN(len(h.log)-h.start+1)
	h.write(h.group.LiveRecords(nil))
	h.whenDurable(func() {
		h.w.counts.Cleanings++
		h.start = max(h.start, start)
		h.checkReplay()
	})
}

func (h *host) topicsChanged() {
	if h.version++; h.group != nil {
		h.group.TopicsChanged()
	} else {
		h.classic.rebalance()
	}
}

func (h *host) heartbeat(r *consumer.HeartbeatRequest, answer func(consumer.HeartbeatResult, error)) {
	err := r.Validate(groupID, h.w.settings.Assignors)
	if err == nil && h.group == nil {
		if err = consumer.ErrUnknownMember; r.Epoch == consumer.JoinEpoch {
			err = h.upgrade()
		}
	}
	if err != nil {
		answer(consumer.HeartbeatResult{}, err)
		return
	}
	h.joining = r.Epoch == consumer.JoinEpoch
	result, err := h.group.Heartbeat(r)
	h.joining = false
	h.resolve(result.Regex)
	if r.Epoch < consumer.JoinEpoch {
		result.MemberID = "" // leaving does not extend a session
	}
	h.finish(result.MemberID, err, func() { answer(result, err) })
}

// resolve matches a regular expression in the background.
func (h *host) resolve(regex string) {
	g, version := h.group, h.version
	if stored, ok := g.Resolved(regex); regex == "" || ok && stored == version || h.resolving[regex] {
		return
	}
	h.resolving[regex] = true
	topics := slices.DeleteFunc(slices.Clone(regexes[regex]), func(name string) bool { return h.w.partitionsOf([]string{name}) == 0 })
	h.w.after(h.w.upTo(100*ms), func() {
		if h.group == g {
			delete(h.resolving, regex)
			h.finish("", g.SetResolved(regex, topics, version), func() {})
		}
	})
}

func (h *host) join(r *consumer.JoinRequest, answer func(consumer.JoinResult, error)) {
	if h.group != nil && h.group.Len() == 0 {
		h.becomeClassic(consumer.ClassicGroup{})
	}
	if h.group == nil {
		h.classic.join(r, answer)
		return
	}
	result, err := h.group.JoinClassic(r)
	h.finish(result.MemberID, err, func() { answer(result, err) })
}

func (h *host) sync(c consumer.Caller, answer func(set, error)) {
	if h.group == nil {
		assignment, err := h.classic.assignment(c)
		answer(h.w.decodeAssignment(assignment), err)
		return
	}
	result, err := h.group.SyncClassic(c, nil, nil)
	assigned := h.w.decodeAssignment(result.Assignment)
	h.finish(c.MemberID, err, func() { answer(assigned, err) })
}

func (h *host) classicHeartbeat(c consumer.Caller, answer func(error)) {
	if h.group == nil {
		_, err := h.classic.assignment(c)
		answer(err)
		return
	}
	err := h.group.HeartbeatClassic(c)
	h.finish(c.MemberID, err, func() { answer(err) })
}

func (h *host) leave(l consumer.Leaver) {
	if h.group == nil {
		h.classic.remove(func(m *barrierMember) bool { return m.ID == l.MemberID })
		return
	}
	_, err := h.group.Leave([]consumer.Leaver{l})
	h.finish("", err, func() {})
}

func (h *host) commit(c consumer.Commit) (bool, error) {
	if h.group == nil {
		return false, nil
	}
	return true, h.group.CheckCommit(c)
}

func (h *host) describe() (consumer.Description, bool) {
	if h.group == nil {
		return consumer.Description{}, false
	}
	return h.group.Describe(), true
}
