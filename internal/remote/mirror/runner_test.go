package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/round"
	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	mirrorID = uuid.UUID{9}
	topicIDs = map[string]uuid.UUID{"t": {1}, "u": {2}}
	t0       = round.Name{Topic: "t"}
)

// world is both clusters. The topics t and u have one partition each, with offsets 10 to 100.
type world struct {
	*testing.T
	Coordinators // nil: a runner does not call CommittedHere
	r            *runner

	mu           sync.Mutex // protects the fields below
	im           *metadata.Image
	ends, stable map[string]int64
	groups       map[string]int64 // the source's offsets in t
	unstable     bool
	stored       map[string]int64
	requests     []*copied.Request
	starts       map[uuid.UUID]int64
	largestRead  int
	share        shareWorld
	cutOver      func() error
}

func withWorld(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, im: metadata.Empty(), ends: map[string]int64{"t": 100, "u": 100}, stable: map[string]int64{"t": 100, "u": 100},
			groups: map[string]int64{"g": 50, "skipped": 1}, stored: map[string]int64{}, starts: map[uuid.UUID]int64{}}
		w.cutOver = func() error { w.setState(metadata.MirrorClosing, metadata.CutOverPromote); return nil }
		w.apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: mirrorID, DiskID: mirrorID})
		w.apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.MirrorVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: mirrorID}}})
		w.apply(&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "m", ID: mirrorID, CreatedMs: 1, Bootstrap: []string{"source:9092"}, Groups: []string{"g*"}}})
		for name, id := range topicIDs {
			w.apply(&metadata.TopicCreated{Name: name, TopicID: id, Mirror: &metadata.MirrorOrigin{MirrorID: mirrorID, MirrorName: "m", SourceName: name},
				Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap}}})
		}
		w.r = newRunner(runnerOptions{Mirror: mirrorID, Term: 7, Source: w, Leaders: w, Offsets: w, Reconcile: func(context.Context) error { return nil },
			Interval: roundInterval, Logger: slog.New(slog.DiscardHandler),
			Image:   func() *metadata.Image { defer w.lock()(); return w.im },
			CutOver: func(context.Context, []uuid.UUID) error { defer w.lock()(); return w.cutOver() }})
		go w.r.Run(t.Context())
		time.Sleep(time.Second)
		test(w)
	})
}

func (w *world) lock() (unlock func()) {
	w.mu.Lock()
	return w.mu.Unlock
}

// then calls fn under the lock, and lets time pass.
func (w *world) then(d time.Duration, fn func()) {
	func() { defer w.lock()(); fn() }()
	time.Sleep(d)
}

func (w *world) apply(ev metadata.Event) {
	next, _, err := metadata.Apply(w.im, metadata.Entry{Offset: w.im.Offset() + 1, Event: ev})
	if err != nil {
		w.Fatal(err)
	}
	w.im = next
}

func (w *world) setState(s metadata.MirrorState, kind metadata.CutOverKind) {
	w.apply(&metadata.MirrorTopicChanged{Name: "t", TopicID: topicIDs["t"], State: s, Kind: kind, TimestampMs: 1})
}

func (w *world) Starts(_ context.Context, topics []metadata.MirrorOrigin) (all []round.Position, _ error) {
	for _, t := range topics {
		all = append(all, round.Position{Name: round.Name{Topic: t.SourceName}, Offset: 10})
	}
	return all, nil
}

func (w *world) Ends(ctx context.Context, topics []metadata.MirrorOrigin) ([]round.Position, error) {
	defer w.lock()()
	all, err := w.Starts(ctx, topics)
	for i := range all {
		all[i].Offset = w.ends[all[i].Topic]
	}
	return all, err
}

func (w *world) Groups(context.Context) (all []round.Group, _ error) {
	defer w.lock()()
	for id := range w.groups {
		all = append(all, round.Group{ID: id, Members: true})
	}
	return all, nil
}

func (w *world) Offsets(_ context.Context, ids []string, stable bool) (all []round.Group) {
	defer w.lock()()
	w.largestRead = max(w.largestRead, len(ids))
	for _, id := range ids {
		g := round.Group{ID: id}
		if o, ok := w.groups[id]; stable && w.unstable {
			g.Offsets = []round.Offset{{Name: t0, Offset: -1, Unstable: true}}
		} else if ok {
			g.Offsets = []round.Offset{{Name: t0, Offset: o}}
		}
		all = append(all, g)
	}
	return all
}

func (w *world) Progress(context.Context, int32, fetcher.Query) (all []fetcher.Progress, _ error) {
	defer w.lock()()
	for name, id := range topicIDs {
		all = append(all, fetcher.Progress{TopicID: id, Start: w.starts[id], HighWatermark: w.stable[name], StableOffset: w.stable[name]})
	}
	return all, nil
}

func (w *world) MoveStarts(_ context.Context, _ int32, starts []fetcher.Start) error {
	defer w.lock()()
	for _, s := range starts {
		w.starts[s.TopicID] = s.Offset
	}
	return nil
}

func (w *world) Store(_ context.Context, r *copied.Request) []copied.Result {
	defer w.lock()()
	w.requests = append(w.requests, r)
	for _, g := range r.Groups {
		if delete(w.stored, g.ID); len(g.Offsets) > 0 {
			w.stored[g.ID] = g.Offsets[0].Offset
		}
	}
	return make([]copied.Result, len(r.Groups))
}

func (w *world) GroupsWithCopies(context.Context, []uuid.UUID) (ids []string, _ error) {
	defer w.lock()()
	for id := range w.stored {
		ids = append(ids, id)
	}
	return ids, nil
}

func (w *world) wantStored(what, want string) {
	w.Helper()
	defer w.lock()()
	if got := fmt.Sprint(w.stored); got != want {
		w.Errorf("%s: stored %s, want %s", what, got, want)
	}
}

// promote asks for the promotion of t as the tool does, until it has ended or the time has passed.
func (w *world) promote(limit time.Duration) (promotion.Report, time.Duration) {
	for began := time.Now(); ; time.Sleep(250 * time.Millisecond) {
		report, err := w.r.Promote(uuid.UUID{5}, []string{"t"})
		if err != nil {
			w.Fatal(err)
		}
		if report.Step.Final() || time.Since(began) >= limit {
			return report, time.Since(began)
		}
	}
}

func TestRounds(t *testing.T) {
	withWorld(t, func(w *world) {
		w.wantStored("first round", "map[g:50]")
		w.then(time.Minute, func() { w.groups["g"], w.ends["u"] = 60, 101 })
		w.wantStored("output is missing", "map[g:50]")
		if s := w.r.Status(); time.Since(s.Read) != 61*time.Second || len(s.Waiting) != 1 || s.Groups[0].State != round.Following {
			w.Errorf("status %+v", s)
		}
		w.then(time.Second, func() { w.stable["u"] = 101 })
		w.wantStored("it has arrived", "map[g:60]")
		w.then(6*time.Second, func() { w.groups["g"], w.unstable = 70, true })
		w.wantStored("always in a transaction", "map[g:70]")
		w.then(6*time.Second, func() { w.groups, w.unstable = nil, false })
		w.wantStored("deleted", "map[]")
		defer w.lock()()
		if w.starts[topicIDs["u"]] != 10 || w.requests[0].Round.Term != 7 || !w.requests[0].Round.Before(w.requests[1].Round) {
			w.Errorf("log starts %v, rounds %v and %v", w.starts, w.requests[0].Round, w.requests[1].Round)
		}
	})
}

func TestManyGroupsAreReadInPortions(t *testing.T) {
	withWorld(t, func(w *world) {
		w.then(5*time.Second, func() {
			for i := range 9_999 {
				w.groups[fmt.Sprint("g", i)] = 20
			}
		})
		defer w.lock()()
		if len(w.stored) != 10_000 || w.largestRead != groupsPerRead || len(w.r.Status().Groups) != 10_000 {
			w.Errorf("%d groups stored, up to %d read at once", len(w.stored), w.largestRead)
		}
	})
}

// Topic u holds up the rounds, but not the promotion of t.
func TestPromotionRunsItsOwnRound(t *testing.T) {
	withWorld(t, func(w *world) {
		w.then(0, func() { w.groups["g"], w.ends["u"] = 60, 101 })
		report, took := w.promote(time.Hour)
		if report.Step != promotion.Promoted || took < 10*time.Second || took > 11*time.Second || len(report.Warnings) != 1 {
			w.Errorf("%+v after %v", report, took)
		}
		w.wantStored("promoted", "map[g:60]")
		w.then(0, func() {
			if last := w.requests[len(w.requests)-1]; !last.Last || len(last.Complete) != 1 {
				w.Errorf("last round %+v", last)
			}
		})
	})
}

func TestInterruptedPromotionChangesNothing(t *testing.T) {
	withWorld(t, func(w *world) {
		w.promote(9750 * time.Millisecond)
		w.then(time.Minute, func() {})
		w.then(6*time.Second, func() { w.groups["g"] = 60 })
		w.wantStored("rounds continue", "map[g:60]")
		if report, took := w.promote(time.Hour); report.Step != promotion.Promoted || took < 10*time.Second {
			w.Errorf("asked again: %+v after %v", report, took)
		}
	})
}

func TestPromotionFindsItsOutcomeInTheMetadata(t *testing.T) {
	withWorld(t, func(w *world) {
		propose := w.cutOver
		w.cutOver = func() error { return errors.Join(propose(), errors.New("timed out")) }
		if report, _ := w.promote(time.Hour); report.Step != promotion.Promoted || len(report.Obstacles) > 0 {
			w.Errorf("%+v", report)
		}
	})
}

func TestPromotionEndsAtOnce(t *testing.T) {
	for want, change := range map[string]func(w *world){
		"is paused":        func(w *world) { w.setState(metadata.MirrorPaused, "") },
		"no longer copied": func(w *world) { w.setState(metadata.MirrorClosing, metadata.CutOverFailover) },
	} {
		withWorld(t, func(w *world) {
			w.promote(time.Second)
			w.then(0, func() { change(w) })
			if report, took := w.promote(time.Hour); report.Step != promotion.GaveUp || took > time.Second || !strings.Contains(report.Obstacles[0], want) {
				w.Errorf("%+v after %v", report, took)
			}
		})
	}
}

func TestPromotionsAreBounded(t *testing.T) {
	withWorld(t, func(w *world) {
		for wave := range byte(maxEnded/maxAttempts + 3) {
			for i := range byte(maxAttempts + 1) {
				if _, err := w.r.Promote(uuid.UUID{wave, i}, []string{"t"}); errors.Is(err, errTooManyPromotions) != (i == maxAttempts) {
					w.Fatalf("promotion %d of wave %d: %v", i, wave, err)
				}
			}
			time.Sleep(6 * time.Second)
		}
		w.r.with(func() {
			if n := len(w.r.attempts); n > maxEnded+maxAttempts {
				w.Errorf("%d attempts are remembered", n)
			}
		})
	})
}
