package findings

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/survey"
)

var discard = slog.New(slog.DiscardHandler)

func TestScrapesShareASurveyAndNoneRunsWithoutThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var surveys atomic.Int32
		c := newCache(func(context.Context) survey.Verdict {
			time.Sleep(scrapeWait / 2)
			return survey.Verdict{Answered: int(surveys.Add(1))}
		}, discard)
		defer c.close()
		for want := 1; want <= 2; want++ {
			time.Sleep(time.Hour)
			var wg sync.WaitGroup
			for i := range 5 {
				wg.Go(func() {
					time.Sleep(time.Duration(i) * reuseFor / 20)
					if r := c.get(); r == nil || r.verdict.Answered != want {
						t.Errorf("scrape %d got %+v, expected survey %d", i, r, want)
					}
				})
			}
			wg.Wait()
		}
	})
}

func TestSurveyThatHangsDelaysNothingAndEndsInUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var surveys atomic.Int32
		c := newCache(func(ctx context.Context) survey.Verdict {
			if surveys.Add(1) > 1 {
				<-ctx.Done()
			}
			return survey.Verdict{State: "HEALTHY"}
		}, discard)
		first := c.get()
		time.Sleep(reuseFor)
		began := time.Now()
		if one, two := c.get(), c.get(); one != first || two != first || time.Since(began) != scrapeWait {
			t.Errorf("two scrapes took %v, or lack the previous verdict", time.Since(began))
		}
		time.Sleep(maxAge)
		if r := c.get(); r != nil || surveys.Load() != 2 {
			t.Errorf("after %d surveys the verdict is still %+v", surveys.Load(), r)
		}
		began = time.Now()
		c.close()
		if r := c.get(); r != nil || time.Since(began) != 0 {
			t.Errorf("the stop took %v, and the verdict is %+v", time.Since(began), r)
		}
	})
}

func TestJudgeThatPanicsIsUnknownAndLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		c := newCache(func(context.Context) survey.Verdict { panic("bad answer") }, slog.New(slog.NewTextHandler(&log, nil)))
		for range 3 {
			if r := c.get(); r.verdict.State != survey.Unknown || len(r.verdict.Findings) > 0 {
				t.Errorf("the verdict is %+v", r.verdict)
			}
			time.Sleep(reuseFor)
		}
		if n := strings.Count(log.String(), "bad answer"); n != 1 {
			t.Errorf("logged %d times", n)
		}
	})
}

func TestNodeThatDoesNotServeReportsUnknownAndNoFinding(t *testing.T) {
	r := prometheus.NewPedanticRegistry()
	r.MustRegister(NewCollector(nil, func() *Cluster { return nil }, discard))
	families, err := r.Gather()
	if err != nil || len(families) != 2 || families[0].GetName() != "chronik_status" {
		t.Fatalf("gathered %v, %v", families, err)
	}
	for _, m := range families[0].Metric {
		if (m.Label[0].GetValue() == survey.Unknown) != (m.Gauge.GetValue() == 1) {
			t.Errorf("reported %v", m)
		}
	}
}

// loop is a mesh in which every call arrives at the caller.
type loop struct{ fn peer.CallHandler }

func (l *loop) Handle(_ peer.Method, fn peer.CallHandler) { l.fn = fn }
func (l *loop) Call(ctx context.Context, _ int32, _ peer.Method, payload []byte) ([]byte, error) {
	return l.fn(ctx, nil, payload)
}

func TestDiskThatHangsHoldsNoCallAndFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var waiting atomic.Int32
		disk, mesh := make(chan struct{}), &loop{}
		defer close(disk)
		c := Serve(1, nil, mesh, func(_ context.Context, q survey.Question) (*survey.Answer, error) {
			if q.Subject == survey.Entry {
				waiting.Add(1)
				<-disk
			}
			return &survey.Answer{LatestVersion: 7}, nil
		})
		for i := range int32(3 * maxAnswering) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Ask(ctx, 1+i%2, survey.Question{Subject: survey.Entry}); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("the call ended with %v", err)
			}
			cancel()
		}
		if a, err := c.Ask(t.Context(), 2, survey.Question{Subject: survey.State}); err != nil || a.LatestVersion != 7 || waiting.Load() != maxAnswering {
			t.Errorf("with %d goroutines waiting, the state is %+v, %v", waiting.Load(), a, err)
		}
		for _, bad := range []string{"", "[", `{"subject":"later"}`, `{"subject":1}`} {
			if _, err := mesh.fn(t.Context(), nil, []byte(bad)); err == nil {
				t.Errorf("%q was answered", bad)
			}
		}
	})
}
