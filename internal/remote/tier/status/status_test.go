package status

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

func TestAccessNamesTheCause(t *testing.T) {
	down := errors.New("connection refused")
	for _, c := range []struct {
		checked, kept error
		created       bool
		want          string
	}{
		{nil, nil, true, chronikapi.AccessOK},
		{nil, down, true, chronikapi.AccessOK}, // the controller has not tried again yet
		{nil, objstore.ErrDenied, true, chronikapi.AccessDenied},
		{down, nil, true, chronikapi.AccessUnreachable},
		{fmt.Errorf("read: %w", objstore.ErrNoBucket), nil, true, chronikapi.AccessNoBucket},
		{owner.ErrMissing, nil, true, chronikapi.AccessNoOwner},
		{owner.ErrForeign, nil, true, chronikapi.AccessNotOwned},
		{owner.ErrOtherURL, nil, true, chronikapi.AccessOtherURL},
		{owner.ErrBehind, nil, true, chronikapi.AccessUnknown},
		{owner.ErrNotCreated, nil, false, chronikapi.AccessUnknown},
		{owner.ErrNotCreated, objstore.ErrNoConditions, false, chronikapi.AccessNoConditions},
		{owner.ErrNotCreated, down, false, chronikapi.AccessUnreachable},
	} {
		if got, _ := judgeAccess(c.checked, c.kept, c.created); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAStoreThatHangsIsReportedAndAskedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls, hangs := 0, false
		a := newAccess(func(ctx context.Context) (int64, error) {
			if calls++; hangs {
				<-ctx.Done()
			}
			return 0, ctx.Err()
		})
		defer a.close()
		<-a.refresh(time.Minute)
		<-a.refresh(time.Minute)
		hangs = true
		a.refresh(0)
		if a.refresh(0); a.result() != nil {
			t.Errorf("a check that has just begun: %v", a.result())
		}
		time.Sleep(hangsAfter)
		if a.result() == nil {
			t.Error("the hang is not reported")
		}
		<-a.refresh(0)
		if a.result() == nil || calls != 2 {
			t.Errorf("after %d calls: %v", calls, a.result())
		}
		hangs = false
		time.Sleep(time.Second)
		if <-a.refresh(time.Minute); a.result() != nil {
			t.Errorf("a failure is kept although the store is back: %v", a.result())
		}
	})
}

func TestGrowthIgnoresUploadsAndForgets(t *testing.T) {
	var g growth
	at := time.Now()
	add := func(bytes ...int64) {
		for _, b := range bytes {
			at = at.Add(10 * time.Second)
			g.add(sample{at, b})
		}
	}
	if add(500); g.rate() != chronikapi.None {
		t.Errorf("one sample gives the rate %d", g.rate())
	}
	if add(1500, 100, 1100); g.rate() != 100 {
		t.Errorf("got %d bytes per second", g.rate())
	}
	for range growthSamples {
		add(1100)
	}
	if g.rate() != 0 || len(g.samples) != growthSamples {
		t.Errorf("got %d bytes per second from %d samples", g.rate(), len(g.samples))
	}
}
