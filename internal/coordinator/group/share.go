package group

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

func init() {
	registerKind(KindShare, func(_ *machine, id string) restorer { return newShare(id) }, share.KeyTypes()...)
}

const (
	// shareGroupOverhead estimates the memory of a share group's membership without its records.
	shareGroupOverhead = 500
	// shareRecordOverhead estimates the memory that a live record stands for, besides its bytes.
	shareRecordOverhead = 200
)

// shareMembers is the membership of a share group, its restorer, and the host of its state machine.
type shareMembers struct {
	g     *group
	state *share.Group
	timer statelog.Timer

	accounted statelog.Size
	counted   int32  // the group epoch that was last counted as a rebalance
	answer    func() // completes a request that state has just answered
	closed    bool
	writtenMs int64 // when it last appended a record; 0 if that was before this term
	// failing and skipping prevent repeated warnings.
	failing, skipping bool
}

func newShare(id string) *shareMembers {
	s := &shareMembers{}
	s.state, s.timer.Fire = share.New(id, s), s.tick
	return s
}

func (s *shareMembers) replay(key, value []byte) error { return s.state.Replay(key, value) }

func (s *shareMembers) restore(g *group) membership {
	if s.unused() {
		return nil
	}
	s.g, s.counted = g, s.state.Epoch()
	if g.m.journal.Gaps {
		s.state.MissedRecords()
	}
	s.state.Loaded()
	s.settle()
	return s
}

func (s *shareMembers) kind() Kind                             { return KindShare }
func (s *shareMembers) unused() bool                           { return s.state.Size().Records == 0 }
func (s *shareMembers) checkDelete() error                     { return s.state.CheckDelete() }
func (s *shareMembers) checkCommit(*CommitRequest, bool) error { return ErrGroupNotFound }
func (s *shareMembers) checkFetch(string, int32) error         { return ErrGroupNotFound }
func (s *shareMembers) subscribes(topic string) bool           { return s.state.Subscribes(topic) }
func (s *shareMembers) subscriptions() iter.Seq[string]        { return s.state.Subscriptions() }
func (s *shareMembers) topicReplaced(string)                   {} // members know topics by id

// retention lets no share group expire, as in Kafka.
func (s *shareMembers) retention() (offsets.Retention, bool) { return offsets.Retention{}, false }

func (s *shareMembers) liveRecords(into []statelog.Record) []statelog.Record {
	return s.state.Live(into)
}

func (s *shareMembers) status() status {
	return status{protocolType: "share", state: s.state.State(), members: s.state.Members(), empty: s.state.Members() == 0}
}

func (s *shareMembers) topicsChanged() {
	s.state.TopicsChanged()
	s.settle()
}

func (s *shareMembers) close(err error) {
	s.closed = true
	s.g.m.journal.Timers.Cancel(&s.timer)
	s.account(statelog.Size{})
	s.state.Close(err)
	s.deliver()
}

func (s *shareMembers) tick() {
	before := s.state.Members()
	s.state.Tick()
	if expired := before - s.state.Members(); expired > 0 {
		s.g.m.log.Info("sessions of share group members expired", "group", s.g.id, "members", expired)
	}
	s.settle()
}

// settle follows every call that may change the state machine.
func (s *shareMembers) settle() {
	s.account(s.state.Size())
	if epoch := s.state.Epoch(); epoch != s.counted {
		s.counted = epoch
		s.g.Rebalancing()
	}
	if at, ok := s.state.NextDeadline(); ok {
		s.g.m.journal.Arm(&s.timer, at.Sub(s.Now()))
	} else {
		s.g.m.journal.Timers.Cancel(&s.timer)
	}
	s.deliver()
}

func (s *shareMembers) account(size statelog.Size) {
	records, bytes := size.Records-s.accounted.Records, size.Bytes-s.accounted.Bytes
	s.g.Account(records, bytes, shareMemory(size)-shareMemory(s.accounted))
	s.accounted = size
}

// shareMemory estimates the memory of a membership with these live records.
func shareMemory(size statelog.Size) int64 {
	if size.Records == 0 {
		return 0
	}
	return shareGroupOverhead + size.Bytes + size.Records*shareRecordOverhead
}

// later returns a callback for the state machine that runs then, which may call it, once it has returned.
func (s *shareMembers) later(then func(error)) func(error) {
	return func(err error) { s.answer = func() { then(err) } }
}

func (s *shareMembers) deliver() {
	if answer := s.answer; answer != nil {
		s.answer = nil
		answer()
	}
}

// Now implements share.Host, as do the methods below.
func (s *shareMembers) Now() time.Time { return s.g.m.journal.Now }

func (s *shareMembers) Full() bool { return s.g.AdmitMember(typicalMemberBytes) != nil }

func (s *shareMembers) Exists(id uuid.UUID) bool { return s.g.Image().TopicByID(id) != nil }

func (s *shareMembers) Append(records []statelog.Record) error {
	err := s.g.Write(records, nil)
	if err == nil {
		s.writtenMs = s.g.m.journal.NowMs()
	}
	return err
}

func (s *shareMembers) Settings() config.ShareGroup { return s.g.settings().Share }

func (s *shareMembers) Topic(name string) (share.Topic, bool) {
	t := s.g.Image().ClientTopic(name)
	if t == nil {
		return share.Topic{}, false
	}
	return share.Topic{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions))}, true
}

func (s *shareMembers) Skipped(topic string) {
	if !s.skipping {
		s.skipping = true
		s.g.m.log.Warn("share group is too large for more partitions", "group", s.g.id, "topic", topic, "max_topics", share.MaxTopics,
			"max_partitions", share.MaxPartitions)
	}
}

// Send runs a task outside the lock. The confirmation keeps a deposed coordinator from repeating it until the share coordinator has
// forgotten a deletion (D3).
func (s *shareMembers) Send(task *share.Task) {
	m, repeated := s.g.m, s.failing
	m.afterWrite(s.g.lastWrite, func(err error) {
		if err != nil {
			return // the term is over
		}
		m.detach(func(t *term) {
			leave, ok := m.cfg.shareTasks.enter(t.Context(), repeated)
			if !ok {
				return // the same
			}
			defer leave()
			requests := task.Requests()
			var results []state.Result
			if err := t.Confirm(t.Context()); err != nil {
				results = slices.Repeat([]state.Result{{Err: err}}, len(requests))
			} else {
				results = m.cfg.askShareState(t.Context(), requests)
			}
			t.With(func(*machine) { s.finish(task, results) })
		})
	})
}

// askShareState sends requests to the share coordinators, if the node has any.
func (c *Config) askShareState(ctx context.Context, requests []state.Request) []state.Result {
	if c.ShareState == nil {
		return slices.Repeat([]state.Result{{Err: statelog.ErrNotAvailable}}, len(requests))
	}
	return c.ShareState.Do(ctx, requests)
}

func (s *shareMembers) finish(task *share.Task, results []state.Result) {
	if s.closed {
		return
	}
	failed := slices.IndexFunc(results, func(r state.Result) bool { return r.Err != nil && !state.Fenced(r.Err) })
	if failed >= 0 && !s.failing {
		s.g.m.log.Warn("cannot change the state of share partitions; retrying", "group", s.g.id, "error", results[failed].Err)
	}
	s.failing = failed >= 0
	s.state.Finish(task, results)
	s.settle()
}
