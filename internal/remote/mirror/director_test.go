package mirror

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// rig is a director on virtual time. It is also its metadata log and its leaders. Its source never answers.
type rig struct {
	*Director
	t    *testing.T
	ctrl *controller.Controller

	mu      sync.Mutex
	im      *metadata.Image
	authors []metadata.Author         // of the proposals
	report  func(p *fetcher.Progress) // nil: the leader hangs
	asked   int
	dialed  int
}

// noGroups are coordinators without groups. Nothing else is asked of them without a source.
type noGroups struct{ Coordinators }

func (noGroups) GroupsWithCopies(context.Context, []uuid.UUID) ([]string, error) { return nil, nil }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func run(t *testing.T, version int32, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, im: metadata.Empty()}
		pool := source.NewPool(source.Options{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
			r.with(func() { r.dialed++ })
			<-ctx.Done()
			return nil, ctx.Err()
		}})
		r.ctrl = newController(t, r, 1, version)
		r.Director = New(Options{Controller: r.ctrl.Mirrors, Sources: pool, Leaders: r, Offsets: noGroups{},
			EnforcesACLs: func() bool { return true }, OpenWithoutACL: func() bool { return true }})
		r.Lead(true, 1)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { _ = r.Run(ctx) })
		defer func() {
			cancel()
			wg.Wait()
			pool.Close()
			time.Sleep(time.Minute) // for the client library's goroutines
		}()
		synctest.Wait()
		test(r)
	})
}

func (r *rig) with(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
}

func (r *rig) Image() (im *metadata.Image) {
	r.with(func() { im = r.im })
	return im
}

func (r *rig) Propose(ctx context.Context, p metalog.Proposal) (int64, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	events, err := p(r.im)
	if err != nil {
		return 0, err
	}
	b := metadata.NewBatch(r.im)
	for i, ev := range events {
		if err := b.Apply(r.im.Offset()+1+int64(i), ev); err != nil {
			return 0, err
		}
	}
	im, delta := b.Done()
	if r.im = im; r.Director != nil {
		r.Apply(nil, im, delta)
	}
	r.authors = append(r.authors, metalog.AuthorOf(ctx))
	return r.im.Offset(), nil
}

func (r *rig) Progress(ctx context.Context, _ int32, _ fetcher.Query) (all []fetcher.Progress, _ error) {
	var report func(*fetcher.Progress)
	r.with(func() { r.asked, report = r.asked+1, r.report })
	if report == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for t := range r.Image().ClientTopics() {
		for n, p := range t.Partitions {
			one := fetcher.Progress{TopicID: t.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, SourceStart: none, SourceEnd: none, SourceAgeMs: none, BehindMs: none}
			report(&one)
			all = append(all, one)
		}
	}
	return all, nil
}

func (r *rig) MoveStarts(context.Context, int32, []fetcher.Start) error {
	return errors.New("no round can get this far")
}

func (r *rig) reports(fn func(p *fetcher.Progress)) { r.with(func() { r.report = fn }) }

// mirror creates the mirror m with compacted topics of two partitions.
func (r *rig) mirror(topics ...string) *metadata.Mirror {
	m := must(r.ctrl.Mirrors.CreateMirror(r.t.Context(), metadata.Mirror{Name: "m", Bootstrap: []string{"127.0.0.1:1"}, SourceClusterID: "there"}, false))
	for _, name := range topics {
		topic := controller.NewMirrorTopic{Name: name, SourceEpochs: []int32{0, 0}, Configs: map[string]string{"cleanup.policy": "compact"}}
		must(0, must(r.ctrl.Mirrors.CreateMirrorTopics(r.t.Context(), m.ID, []controller.NewMirrorTopic{topic}, false))[0].Err)
	}
	synctest.Wait()
	return m
}

func (r *rig) status() chronikapi.MirrorStatus {
	return must(r.Describe(r.t.Context(), &chronikapi.DescribeMirrorsRequest{Partitions: true})).Mirrors[0]
}

func (r *rig) want(what string, got, want any) {
	r.t.Helper()
	if g, w := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); g != w {
		r.t.Errorf("%s: got %s, want %s", what, g, w)
	}
}

func (r *rig) wantError(what string, err, want error) {
	r.t.Helper()
	if !errors.Is(err, want) {
		r.t.Errorf("%s: got %v, want %v", what, err, want)
	}
}

func TestNothingRunsWithoutAMirrorOrOnOtherNodes(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		calls := func() (n int) {
			r.with(func() { n = r.asked + r.dialed })
			return n
		}
		time.Sleep(time.Hour)
		r.want("mirrors", must(r.Describe(r.t.Context(), &chronikapi.DescribeMirrorsRequest{})).Mirrors, "[]")
		r.want("calls without a mirror", calls(), 0)
		r.mirror("a")
		r.want("the source is asked at once", calls() > 0, true)
		r.Lead(false, 1)
		time.Sleep(time.Minute)
		before := calls()
		time.Sleep(2 * time.Minute) // after five, the client library renews its metadata
		r.want("calls of a former controller", calls(), before)
		_, err := r.Describe(r.t.Context(), &chronikapi.DescribeMirrorsRequest{})
		r.wantError("describe", err, metalog.ErrNotController)
		r.want("metrics", r.Gauges(r.t.Context()), "[]")
		r.Lead(true, 2)
		synctest.Wait()
		r.want("a new controller asks at once", calls() > before, true)
	})
}

func TestEarlierVersionsRefuse(t *testing.T) {
	run(t, metadata.MirrorVersion-1, func(r *rig) {
		ctx := r.t.Context()
		_, err := r.Create(ctx, &chronikapi.CreateMirrorRequest{Name: "m"})
		r.wantError("create", err, metadata.ErrVersion)
		_, err = r.Change(ctx, &chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorPause, Mirror: "m"})
		r.wantError("pause", err, metadata.ErrVersion)
		_, err = r.CutOver(ctx, &chronikapi.CutOverMirrorRequest{Mirror: "m", Failover: true})
		r.wantError("failover", err, metadata.ErrVersion)
		r.want("mirrors", must(r.Describe(ctx, &chronikapi.DescribeMirrorsRequest{})).Mirrors, "[]")
	})
}

func TestProgress(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.Lead(false, 1) // or a round may end before the topic exists
		r.mirror("a")
		r.Lead(true, 2)
		synctest.Wait()
		unknown := chronikapi.MirrorProgress{Lag: none, BehindMs: none, AgeMs: none, BytesPerSecond: none, RecordsPerSecond: none, LeftMs: none, SkippedOffsets: none}
		s := r.status()
		r.want("without an answer", []any{s.Topics[0].State, s.Progress, s.Source, s.RoundAgeMs, s.GroupCount}, []any{"unknown", unknown, "unknown", none, none})

		// Each partition copies 100 records a second, while its source gets 50.
		began := time.Now()
		r.reports(func(p *fetcher.Progress) {
			copied := time.Since(began).Milliseconds() / 10
			p.End, p.HighWatermark, p.Records, p.Bytes, p.SourceEnd, p.SourceAgeMs, p.FirstCopy = copied, copied, copied, 10*copied, 2000+copied/2, 0, true
		})
		r.want("the rate of one sample", r.status().Progress.BytesPerSecond, none)
		time.Sleep(20 * time.Second)
		s = r.status()
		r.want("in the first copy", []any{s.Topics[0].State, s.Progress}, []any{"copying",
			chronikapi.MirrorProgress{Lag: 2000, BehindMs: none, BytesPerSecond: 2000, RecordsPerSecond: 200, LeftMs: 20_000}})

		r.reports(func(p *fetcher.Progress) {
			p.End, p.HighWatermark, p.SourceEnd, p.SourceAgeMs, p.BehindMs, p.OpenTransactions = 5000, 4990, 5007, 100, 300, 1
		})
		s = r.status()
		r.want("following", []any{s.Topics[0].State, s.Progress.Lag, s.Progress.BehindMs}, []any{"following", 34, 300})

		// The leader restarts, and cannot reach the source. What it knew before only gets older.
		r.reports(func(p *fetcher.Progress) { p.End, p.HighWatermark, p.OpenTransactions, p.Error = 5000, 5000, 1, "gone" })
		time.Sleep(time.Minute)
		s = r.status()
		r.want("without the source", []any{s.Topics[0].State, s.Topics[0].Error, s.Progress.Lag, s.Progress.BehindMs, s.Source},
			[]any{"unknown", "gone", none, 60_300, "unreachable"})
		plan := must(r.CutOver(r.t.Context(), &chronikapi.CutOverMirrorRequest{Mirror: "m", Failover: true, ValidateOnly: true}))
		r.want("the plan", plan.Topics, []chronikapi.CutOverTopic{{Topic: "a", State: "unknown", Lag: 14, AgeMs: 60_100, OpenTransactions: 2}})
		g := r.Gauges(r.t.Context())[0]
		r.want("metrics", []any{g.Lag, g.BehindMs, g.Reachable, g.RoundAgeMs > 80_000}, []any{none, 60_300, 0, true})
	})
}

// A source that hangs, with a promotion waiting for it, and a leader that hangs too, delay a failover by no more than the question to the leader.
func TestFailoverWaitsForNobody(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.mirror("a")
		r.want("the promotion", must(r.CutOver(r.t.Context(), &chronikapi.CutOverMirrorRequest{Mirror: "m", Attempt: uuid.New()})).State, chronikapi.CutOverWaiting)
		anna := metadata.Author{Principal: "User:anna", Reason: "fire"}
		began := time.Now()
		resp := must(r.CutOver(metalog.WithAuthor(r.t.Context(), anna), &chronikapi.CutOverMirrorRequest{Mirror: "m", Failover: true}))
		r.want("the failover", []any{resp.State, resp.Obstacles[0], time.Since(began) <= 2*gatherWait},
			[]any{chronikapi.CutOverClosing, "partition 0 of a waits for its leader, node 1", true})
		r.want("its author", r.authors[len(r.authors)-1], anna)
		r.want("closing partitions", r.Gauges(r.t.Context())[0].Closing, 2)
	})
}

// Step 1 of a promotion is proposed by the runner, after the request has been answered.
func TestPromotionHasAnAuthorAndCanBeAbandoned(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		w := must(r.watchOf(r.mirror("a", "b")))
		ids := []uuid.UUID{r.Image().Topic("a").ID, r.Image().Topic("b").ID}
		anna := metadata.Author{Principal: "User:anna", Reason: "move"}
		ask := func(attempt byte, abandon bool) string {
			return must(r.CutOver(metalog.WithAuthor(r.t.Context(), anna), &chronikapi.CutOverMirrorRequest{Mirror: "m", Attempt: uuid.UUID{attempt}, Abandon: abandon})).State
		}
		r.want("answers", []string{ask(1, false), ask(1, true), ask(1, false)}, []string{"waiting", "gave up", "gave up"})
		r.wantError("step 1 of an abandoned promotion", w.closeTopics(r.t.Context(), ids), controller.ErrMirrorState)

		ask(2, false)
		must(r.ctrl.Mirrors.PauseMirrorTopics(r.t.Context(), ids[1:]))
		r.wantError("step 1 with a paused topic", w.closeTopics(r.t.Context(), ids), controller.ErrMirrorState)
		r.want("the other topic", r.Image().Topic("a").MirrorState(), metadata.MirrorCopying)

		must(r.ctrl.Mirrors.ResumeMirrorTopics(r.t.Context(), ids, false))
		r.wantError("step 1", w.closeTopics(r.t.Context(), ids), nil)
		r.want("its author", r.authors[len(r.authors)-1], anna)
		r.want("abandoning it too late", ask(2, true), chronikapi.CutOverClosing)
	})
}

func TestHourlyRecord(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.reports(func(p *fetcher.Progress) { p.SinceMs = time.Now().UnixMilli() - int64(p.Partition)*600_000 })
		r.mirror("a")
		offset := r.Image().Offset()
		time.Sleep(59 * time.Minute)
		r.want("events in the first hour", r.Image().Offset()-offset, 0)
		time.Sleep(31 * time.Minute)
		im := r.Image()
		r.want("events", im.Offset()-offset, 1)
		r.want("the slower partition's time", im.Mirror("m").Progress.RecordedMs-im.MirrorCaughtUpMs(im.Topic("a")), 600_000)
	})
}

func TestBadRequestsChangeNothing(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.mirror("a", "closed")
		ctx := r.t.Context()
		must(r.CutOver(ctx, &chronikapi.CutOverMirrorRequest{Topics: []string{"closed"}, Failover: true}))
		offset := r.Image().Offset()
		type names = []chronikapi.MirrorTopicName
		for want, req := range map[string]chronikapi.ChangeMirrorRequest{
			"no mirror":        {Action: chronikapi.MirrorPause, Mirror: "other"},
			"not a change":     {Action: "stop", Mirror: "m"},
			"Only resume":      {Action: chronikapi.MirrorPause, Mirror: "m", Force: true},
			"no topic":         {Action: chronikapi.MirrorPause, Mirror: "m", Topics: names{{Topic: "a"}, {Topic: "b"}}},
			"no longer copied": {Action: chronikapi.MirrorPause, Mirror: "m", Topics: names{{Topic: "a"}, {Topic: "closed"}}},
			"Name the topics":  {Action: chronikapi.MirrorRecopy, Mirror: "m"},
			"lacks the id":     {Action: chronikapi.MirrorRecopy, Mirror: "m", Topics: names{{Topic: "a"}}},
			"as a whole":       {Action: chronikapi.MirrorDelete, Mirror: "m", Topics: names{{Topic: "a"}}},
			"read-only":        {Action: chronikapi.MirrorDelete, Mirror: "m", ValidateOnly: true},
		} {
			if _, err := r.Change(ctx, &req); err == nil || !strings.Contains(err.Error(), want) {
				r.t.Errorf("%+v: got %v, want %q", req, err, want)
			}
		}
		for _, req := range []chronikapi.CreateMirrorRequest{{Name: "n"}, {ID: uuid.New(), Name: "../n"}, {ID: uuid.New(), Name: "n", StartAt: -3}} {
			_, err := r.Create(ctx, &req)
			r.wantError(fmt.Sprintf("%+v", req), err, ErrInvalid)
		}
		r.want("events", r.Image().Offset()-offset, 0)
	})
}

// X17.
func TestTopicOfADeletedMirror(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.mirror("a")
		ctx, id := r.t.Context(), r.Image().Topic("a").ID
		must(r.ctrl.DeleteTopics(ctx, []controller.TopicRef{{ID: id}}))
		r.want("excluded topics", r.status().Excluded, "[a]")
		must(r.Change(ctx, &chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorDelete, Mirror: "m"}))
		must(r.ctrl.RestoreTopic(ctx, controller.Restoration{ID: id}, false))
		s := r.status()
		r.want("the status", []any{s.Name, s.Deleted, s.Topics[0].State}, []any{"m", true, "paused"})
		resp := must(r.CutOver(ctx, &chronikapi.CutOverMirrorRequest{Topics: []string{"a"}, Failover: true}))
		r.want("the failover", []any{resp.Mirror, resp.State}, []any{"m", chronikapi.CutOverClosing})
	})
}

// The first round of a new mirror may run before its topics exist. That says nothing about its groups.
func TestGroupsAreUnknownWithoutTopics(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.mirror()
		time.Sleep(time.Minute)
		r.want("groups", r.status().GroupCount, none)
	})
}
