package session

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// proposeWithin bounds the proposal that fences or unfences a broker.
const proposeWithin = 5 * time.Second

// majorityWithin is how recently a controller must have heard from a majority of the voters to answer
// heartbeats, including those of its own broker.
const majorityWithin = 2 * time.Second

// ErrUnknownIncarnation is returned for a heartbeat of an incarnation that is not the registered one. The
// broker must register (again).
var ErrUnknownIncarnation = errors.New("this incarnation of the broker is not registered")

// SessionsOptions configure Sessions.
type SessionsOptions struct {
	Controller *controller.Controller
	// Ended returns the nonces of processes that have certainly ended, by node: their connections are closed
	// and their port refuses connections, or another process answers. It is called before each check of the
	// sessions.
	Ended func() map[int32][]uint64
	// Former returns the previous leader of the metadata log, as far as this node knows; nil if there never
	// is one.
	Former func() int32
	// Silent returns how long a node has been silent, or 0 if that is unknown. It is called for the former
	// leader.
	Silent func(node int32) time.Duration
	// SilentToMajority reports whether a majority of the voters has received nothing from a node for
	// ConfirmedFor. It is called once for the former leader, if that is silent here: others may have
	// confirmed its leadership since. nil means that they have not. It is also called for H9.
	SilentToMajority func(ctx context.Context, node int32) bool
	// Followed returns how long ago a majority of the voters followed this node, or 0 if that is unknown. nil
	// means that it is unknown.
	Followed func(ctx context.Context) time.Duration
	// Leads reports whether this node still leads the metadata log in a term. The log calls Lead only after
	// it has applied all earlier entries, which can take long. nil means that Lead is never late.
	Leads func(term uint64) bool
	// HandOver transfers the leadership of the metadata log to another node; nil if that is not possible.
	HandOver func(reason string)
	Logger   *slog.Logger
}

// Sessions monitor the brokers while this node leads the metadata log. They handle heartbeats, fence brokers
// that have ended, are silent or stalled, and put healthy ones back into service. They also track the metadata offset
// that each broker has applied.
type Sessions struct {
	o       SessionsOptions
	c       *controller.Controller
	applied *applied
	started time.Time
	began   chan struct{} // wakes Run when this node begins to lead; holds one signal

	mu    sync.Mutex // guards the rest
	leads bool
	term  uint64 // of the last call of Lead
	ended bool   // Run has ended
	core  *sessions
	wg    sync.WaitGroup // proposals in progress; at most one per broker

	// prior is the former leader, kept until the other voters have been asked whether it is silent; 0 if none.
	prior int32
}

// NewSessions returns sessions that are idle until this node leads. Subscribe Follow and Lead to the metadata
// log, and run Run.
func NewSessions(o SessionsOptions) *Sessions {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Sessions{o: o, c: o.Controller, applied: newApplied(), started: time.Now().Add(-time.Hour),
		began: make(chan struct{}, 1), core: newSessions(o.Controller.NodeID())}
}

// now returns the time for the core. It is never near zero.
func (s *Sessions) now() time.Duration { return time.Since(s.started) }

// Lead starts or stops the sessions with this node's leadership; it subscribes to the log's role.
func (s *Sessions) Lead(leads bool, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term = term
	s.leads = leads && !s.ended
	if !s.leads {
		return
	}
	select {
	case s.began <- struct{}{}:
	default:
	}
	var former int32
	var silent time.Duration
	if s.o.Former != nil {
		former = s.o.Former()
		silent = s.o.Silent(former)
	}
	s.core.begin(s.now(), s.c.Image(), former, silent)
	s.prior = 0
	if s.o.SilentToMajority != nil && len(s.core.deposed()) > 0 {
		s.prior = former
	}
}

// inOffice reports whether the sessions are those of the current controller. Brokers send no heartbeats to a
// former one, so it must not judge their silence (H9). mu is held.
func (s *Sessions) inOffice() bool {
	return s.leads && (s.o.Leads == nil || s.o.Leads(s.term))
}

// Follow applies a new image; it subscribes to the log.
func (s *Sessions) Follow(_, cur *metadata.Image, d *metadata.Delta) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.leads:
	case len(d.Brokers) > 0:
		s.core.follow(s.now(), cur)
	default:
		s.core.im = cur
	}
}

// Run checks the sessions while this node leads, until ctx is done. It does not block on proposals, which run
// on their own goroutines.
func (s *Sessions) Run(ctx context.Context) error {
	defer s.end()
	for {
		var tick <-chan time.Time
		s.mu.Lock()
		if s.leads {
			tick = time.After(pause.UntilTick(TickEvery))
		}
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-s.began:
		case <-tick:
			s.look(ctx)
		}
	}
}

// end waits for proposals in progress, and prevents new ones.
func (s *Sessions) end() {
	s.mu.Lock()
	s.leads, s.ended = false, true
	s.mu.Unlock()
	s.wg.Wait()
}

func (s *Sessions) look(ctx context.Context) {
	s.mu.Lock()
	leads, prior := s.inOffice(), s.prior
	s.prior = 0
	s.mu.Unlock()
	if !leads {
		return
	}
	var ended map[int32][]uint64
	if s.o.Ended != nil {
		ended = s.o.Ended()
	}
	heard := prior != 0 && !s.o.SilentToMajority(ctx, prior)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.inOffice() || s.prior != 0 { // it has lost and regained the leadership in the meantime
		return
	}
	if heard {
		s.core.heardOf(s.now(), prior, 0)
	}
	for id, nonces := range ended {
		for _, n := range nonces {
			s.core.ended(id, n)
		}
	}
	for _, id := range s.core.deposed() {
		s.core.heardOf(s.now(), id, s.o.Silent(id))
	}
	s.core.tick(s.now())
	s.act(ctx)
}

// act starts to execute the core's decisions. mu is held.
func (s *Sessions) act(ctx context.Context) {
	for _, d := range s.core.take() {
		switch d.kind {
		case decideHandOver:
			s.o.Logger.Warn("transferring controller leadership", "reason", d.reason)
			if s.o.HandOver != nil {
				s.wg.Go(func() { s.o.HandOver(d.reason) })
			}
		case decideAsk:
			askedAt := s.core.askedAt
			s.wg.Go(func() { s.ask(ctx, askedAt, d.silent) })
		default:
			term := s.term // a proposal may wait in the log's queue until this node leads again
			guarded := metalog.WithGuard(ctx, func(current uint64) bool { return current == term })
			s.wg.Go(func() { s.propose(guarded, d) })
		}
	}
}

// ask asks the voters whether they follow this node, and which of the brokers are silent to them too (H9).
func (s *Sessions) ask(ctx context.Context, askedAt time.Duration, silent []int32) {
	var ago time.Duration
	if s.o.Followed != nil && s.o.SilentToMajority != nil {
		ago = s.o.Followed(ctx)
	}
	followed := ago > 0 && ago < ConfirmedFor
	if followed {
		var wg sync.WaitGroup
		for i, id := range silent {
			wg.Go(func() {
				if !s.o.SilentToMajority(ctx, id) {
					silent[i] = metadata.NoLeader
				}
			})
		}
		wg.Wait()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inOffice() && s.core.askedAt == askedAt { // otherwise the question is from an earlier leadership
		s.core.votersAnswered(s.now(), followed, slices.DeleteFunc(silent, func(id int32) bool { return id == metadata.NoLeader }))
		s.act(ctx)
	}
}

func (s *Sessions) propose(ctx context.Context, d decision) {
	ctx, cancel := context.WithTimeout(ctx, proposeWithin)
	defer cancel()
	var err error
	if d.kind == decideFence {
		err = s.c.FenceBroker(ctx, d.broker, d.epoch)
		s.mu.Lock()
		s.core.proposed(d.broker, d.epoch)
		if err == nil {
			s.core.left(d.broker, d.epoch)
		}
		s.mu.Unlock()
	} else {
		err = s.c.UnfenceBroker(ctx, d.broker, d.epoch)
	}
	switch {
	case err == nil && d.kind == decideFence:
		s.o.Logger.Warn("broker fenced", "broker", d.broker, "epoch", d.epoch, "reason", d.reason)
	case err == nil:
		s.o.Logger.Info("broker in service", "broker", d.broker, "epoch", d.epoch)
	case ctx.Err() == nil && !errors.Is(err, metalog.ErrNotController): // without a majority this is retried continuously
		s.o.Logger.Warn("cannot change the fencing of a broker", "broker", d.broker, "epoch", d.epoch, "error", err)
	}
}

// Register registers an incarnation; see Controller.RegisterBroker. The broker has not applied any metadata
// yet.
func (s *Sessions) Register(ctx context.Context, r controller.Registration) (epoch int64, err error) {
	s.applied.reset(r.BrokerID)
	if epoch, err = s.c.RegisterBroker(ctx, r); err != nil {
		return 0, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leads {
		s.core.follow(s.now(), s.c.Image())
		s.core.registered(s.now(), r.BrokerID, epoch)
	}
	return epoch, nil
}

// BrokerState is the controller's response to a heartbeat.
type BrokerState struct {
	Fenced bool
	// Settled: no decision to fence the broker is pending.
	Settled bool
	// FencedIn is the offset of an image that shows the broker as fenced, or 0 if it is in service.
	FencedIn int64
	// Probe asks the broker to write a commit to its idle logs (H8).
	Probe   bool
	Verdict Verdict
}

// Heartbeat handles a broker's heartbeat and returns the broker's state. It returns metalog.ErrNotController
// if this node does not lead, or has not heard from a majority of the voters recently.
func (s *Sessions) Heartbeat(ctx context.Context, h Heartbeat) (BrokerState, error) {
	s.Applied(h.BrokerID, h.Applied)
	s.c.ReportCondition(h.BrokerID, controller.Condition{DiskFull: h.DiskFull, WALBlocked: h.WALBlocked, NoStore: h.NoStore, StoreFails: h.StoreFails})
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leads {
		return BrokerState{}, fmt.Errorf("heartbeat of broker %d: %w", h.BrokerID, metalog.ErrNotController)
	}
	_, known := s.core.heartbeat(s.now(), &h)
	s.act(context.WithoutCancel(ctx))
	if !known {
		return BrokerState{Fenced: true}, fmt.Errorf("heartbeat of broker %d, epoch %d: %w", h.BrokerID, h.Epoch, ErrUnknownIncarnation)
	}
	voters := s.c.Image().Voters()
	if len(voters) > 1 && s.core.heardFrom(s.now(), majorityWithin, voters) <= len(voters)/2 {
		return BrokerState{}, fmt.Errorf("heartbeat of broker %d: a majority of the voters is silent: %w", h.BrokerID, metalog.ErrNotController)
	}
	return s.core.state(s.now(), h.BrokerID), nil
}

// Troubles returns the brokers that are stalled or on probation, if this node is the controller.
func (s *Sessions) Troubles() []chronikapi.Trouble {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.leads {
		return nil
	}
	var all []chronikapi.Trouble
	for b := range s.core.im.Brokers() {
		if x := s.core.all[b.ID]; x != nil {
			if v := s.core.verdict(s.now(), x); v.Cause != "" {
				all = append(all, v.Trouble(b.ID))
			}
		}
	}
	return all
}

// Applied records the metadata offset that a broker has applied.
func (s *Sessions) Applied(broker int32, offset int64) { s.applied.report(broker, offset, time.Now()) }

// AwaitApplied returns when all brokers in service have applied the offset, as far as this node knows, at the
// latest after ShownWithin. A slower broker is skipped until it has caught up.
func (s *Sessions) AwaitApplied(ctx context.Context, offset int64) {
	im := s.c.Image()
	brokers := make([]int32, 0, im.BrokerCount())
	for b := range im.Brokers() {
		if !b.Fenced && b.ID != s.c.NodeID() {
			brokers = append(brokers, b.ID)
		}
	}
	s.applied.await(ctx, slices.Clip(brokers), offset)
}
