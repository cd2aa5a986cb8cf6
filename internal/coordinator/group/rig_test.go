package group

import (
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// rig drives one machine with its own clock and log.
type rig struct {
	t        *testing.T
	m        *machine
	cfg      Config
	log      []statelog.Record // appended records, in order
	inflight []func(error)     // appends that are not durable yet
	hold     bool              // do not make appends durable automatically
	refuse   error             // returned by append
	ids      int
	im       *metadata.Image // nil: no topics

	batchEnds []int // positions in log where the appends in flight end
}

// got is the answer to a request, if it has arrived.
type got[T any] struct {
	v    T
	err  error
	done bool
}

func newRig(t *testing.T, cfg Config) *rig {
	if cfg.MinSessionTimeout == 0 {
		cfg.MinSessionTimeout = time.Second
	}
	r := &rig{t: t, im: metadata.Empty()}
	cfg.Image = func() *metadata.Image { return r.im }
	r.cfg = cfg.withDefaults()
	r.m = r.machine()
	return r
}

func (r *rig) machine() *machine {
	journal := statelog.NewJournal(r, r.cfg.MaxBatchBytes, time.UnixMilli(1_700_000_000_000))
	u := &usage{memory: budget.OrUnlimited(r.cfg.Budget, budget.Groups)}
	return newMachine(&r.cfg, slog.New(slog.DiscardHandler), u, journal, func() string {
		r.ids++
		return fmt.Sprintf("%04d", r.ids)
	})
}

// Append implements statelog.Sink.
func (r *rig) Append(_ *statelog.Transaction, records []statelog.Record, done func(error)) error {
	if r.refuse != nil {
		return r.refuse
	}
	for _, rec := range records {
		r.log = append(r.log, statelog.Record{Key: clone(rec.Key), Value: clone(rec.Value)})
	}
	r.inflight = append(r.inflight, done)
	r.batchEnds = append(r.batchEnds, len(r.log))
	return nil
}

// AppendMarker implements statelog.Sink.
func (r *rig) AppendMarker(int64, []byte, func(error)) (bool, error) {
	return false, errors.New("the rig has no markers")
}

// rewrite appends the live state of groups, as the cleaner does.
func (r *rig) rewrite(ids ...string) {
	r.t.Helper()
	for _, id := range ids {
		wantErr(r.t, "rewrite", r.m.journal.Append(r.m.LiveRecords(id, nil), nil), nil)
	}
}

func clone(b []byte) []byte {
	if b == nil {
		return nil
	}
	return append([]byte{}, b...)
}

// settle makes all appends durable, unless they are held.
func (r *rig) settle() {
	for !r.hold && len(r.inflight) > 0 {
		done := r.inflight[0]
		r.inflight = r.inflight[1:]
		done(nil)
	}
}

// durable completes the oldest append with err.
func (r *rig) durable(err error) {
	r.t.Helper()
	if len(r.inflight) == 0 {
		r.t.Fatal("nothing in flight")
	}
	done := r.inflight[0]
	r.inflight = r.inflight[1:]
	done(err)
}

// pass advances the clock by d and fires timers when they are due.
func (r *rig) pass(d time.Duration) {
	end := r.m.journal.Now.Add(d)
	for {
		at, ok := r.m.journal.Timers.Next()
		if !ok || at.After(end) {
			break
		}
		if at.After(r.m.journal.Now) {
			r.m.journal.Now = at
		}
		r.m.journal.Tick()
		r.settle()
	}
	r.m.journal.Now = end
}

// reload replaces the machine with one loaded from the log.
func (r *rig) reload() {
	r.t.Helper()
	now := r.m.journal.Now
	r.m.journal.Drop(r.m, statelog.ErrNotCoordinator)
	m := r.machine()
	m.journal.Now = now
	for i, rec := range r.log {
		if err := m.Load(rec.Key, rec.Value); err != nil {
			r.t.Fatalf("record %d: %v", i, err)
		}
	}
	r.m, r.inflight = m, nil
	m.Loaded()
	r.settle()
}

func collect[T any](r *rig, fn func(*statelog.Reply[T])) *got[T] {
	g := &got[T]{}
	fn(statelog.NewReply(func(v T, err error) {
		if g.done {
			r.t.Fatal("answered twice")
		}
		g.v, g.err, g.done = v, err, true
	}))
	r.settle()
	return g
}

// aJoin returns a join of a dynamic consumer that uses version 9 and supports "range".
func aJoin(group, member string) *JoinRequest {
	return &JoinRequest{Group: group, MemberID: member, Client: Client{ID: "c", Host: "/127.0.0.1"}, ProtocolType: "consumer",
		Protocols: []Protocol{{Name: "range", Metadata: subscription("t")}}, SessionTimeout: 10 * time.Second, RebalanceTimeout: 30 * time.Second,
		RequireKnownMember: true, CanSkipAssignment: true}
}

// oldJoin returns a join of a client that receives its member id with the answer.
func oldJoin(group, member string) *JoinRequest {
	j := aJoin(group, member)
	j.RequireKnownMember, j.CanSkipAssignment = false, false
	return j
}

func static(j *JoinRequest, instance string) *JoinRequest {
	j.InstanceID, j.RequireKnownMember = instance, false
	return j
}

func protocols(j *JoinRequest, names ...string) *JoinRequest {
	j.Protocols = nil
	for _, n := range names {
		j.Protocols = append(j.Protocols, Protocol{Name: n, Metadata: subscription("t")})
	}
	return j
}

func subscription(topics ...string) []byte {
	b := []byte{0, 1, 0, 0, 0, byte(len(topics))}
	for _, t := range topics {
		b = append(b, 0, byte(len(t)))
		b = append(b, t...)
	}
	return append(b, 0xff, 0xff, 0xff, 0xff)
}

func (r *rig) join(j *JoinRequest) *got[JoinResult] {
	return collect(r, func(rep *statelog.Reply[JoinResult]) { r.m.join(j, rep) })
}

func (r *rig) sync(group, member string, generation int32, assignments ...Assignment) *got[SyncResult] {
	return collect(r, func(rep *statelog.Reply[SyncResult]) {
		r.m.sync(&SyncRequest{Group: group, MemberID: member, Generation: generation, Assignments: assignments}, rep)
	})
}

func (r *rig) beat(group, member string, generation int32) error {
	err := r.m.heartbeat(&HeartbeatRequest{Group: group, MemberID: member, Generation: generation})
	r.settle()
	return err
}

func (r *rig) leave(group string, members ...LeaveMember) *got[[]error] {
	return collect(r, func(rep *statelog.Reply[[]error]) { r.m.leave(group, members, rep) })
}

func (r *rig) commit(group, member string, generation int32, topic string, partition int32, offset int64) *got[[]error] {
	return collect(r, func(rep *statelog.Reply[[]error]) {
		r.m.commit(&CommitRequest{Group: group, MemberID: member, Generation: generation, Retention: -1,
			Offsets: []CommitOffset{{Topic: topic, TopicID: r.topicID(topic), Partition: partition, Offset: offset, LeaderEpoch: -1}}}, rep)
	})
}

// topicID returns the id that a request passes for a topic.
func (r *rig) topicID(name string) uuid.UUID {
	if t := r.im.ClientTopic(name); t != nil {
		return t.ID
	}
	return uuid.UUID{}
}

// committed returns the committed offset of one partition, or -1.
func (r *rig) committed(group, topic string, partition int32) int64 {
	r.t.Helper()
	g := collect(r, func(rep *statelog.Reply[[]TopicOffsets]) {
		r.m.fetch(group, anyone, []TopicPartitions{{Topic: topic, Partitions: []int32{partition}, TopicID: r.topicID(topic)}}, rep)
	})
	if !g.done || g.err != nil {
		r.t.Fatalf("fetch: done %v, %v", g.done, g.err)
	}
	return g.v[0].Partitions[0].Offset
}

// stable creates a group with n members that have their assignments, and returns their ids. The first member leads.
func (r *rig) stable(group string, n int) (ids []string, generation int32) {
	r.t.Helper()
	var waits []*got[JoinResult]
	for i := range n {
		first := r.join(aJoin(group, ""))
		if !errors.Is(first.err, ErrMemberIDRequired) {
			r.t.Fatalf("first join: %+v", first)
		}
		ids = append(ids, first.v.MemberID)
		waits = append(waits, r.join(aJoin(group, ids[i])))
	}
	if n > 1 { // the first member was alone in its generation
		waits[0] = r.join(aJoin(group, ids[0]))
	}
	r.pass(5 * time.Second)
	for i, w := range waits {
		if !w.done || w.err != nil {
			r.t.Fatalf("member %d: %+v", i, w)
		}
		generation = w.v.Generation
	}
	var list []Assignment
	for _, id := range ids {
		list = append(list, Assignment{MemberID: id, Data: []byte("for " + id)})
	}
	if s := r.sync(group, ids[0], generation, list...); s.err != nil || !s.done {
		r.t.Fatalf("leader sync: %+v", s)
	}
	for _, id := range ids[1:] {
		if s := r.sync(group, id, generation); !s.done || s.err != nil || string(s.v.Assignment) != "for "+id {
			r.t.Fatalf("sync of %s: %+v", id, s)
		}
	}
	r.wantState(group, Stable)
	return ids, generation
}

func (r *rig) wantState(group string, s State) {
	r.t.Helper()
	d, err := r.m.describe(group)
	if s == Dead {
		if !errors.Is(err, ErrGroupNotFound) {
			r.t.Fatalf("group %s is %v, want none", group, d.State)
		}
		return
	}
	if err != nil || d.State != s {
		r.t.Fatalf("group %s is %v (%v), want %v", group, d.State, err, s)
	}
}

func wantErr(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) || (want == nil && got != nil) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func wantWaiting[T any](t *testing.T, what string, g *got[T]) {
	t.Helper()
	if g.done {
		t.Fatalf("%s is answered: %+v", what, g)
	}
}

func wantAnswer[T any](t *testing.T, what string, g *got[T], want error) {
	t.Helper()
	if !g.done {
		t.Fatalf("%s is not answered", what)
	}
	wantErr(t, what, g.err, want)
}
