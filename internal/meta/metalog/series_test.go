package metalog

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// The proposals of a series are appended in order and fail alone, also if they exceed what may be uncommitted.
func TestSeriesKeepsItsOrder(t *testing.T) {
	o := soloOptions(vfs.NewMem(), "metadata", 1)
	o.SlotBytes, o.HistoryBytes, o.ImageBytes = 0, 0, 1<<30
	l := openSolo(t, o)
	defer l.Close()
	waitLeader(t, l)
	const invalid, guarded, silent = 3, 5, 7
	errInvalid := errors.New("invalid")
	want := map[int]error{invalid: errInvalid, guarded: ErrNotController}
	var series Series
	ended := 0
	last, err := l.Propose(t.Context(), setConfig("k", "first")) // it follows what a new leader appends
	if err != nil {
		t.Fatal(err)
	}
	for i := range 22 {
		ctx := WithGuard(t.Context(), func(term uint64) bool { return term == 1 && i != guarded })
		series.Add(ctx, func(ctx context.Context) {
			defer func() { ended++ }()
			p := setConfig("k", fmt.Sprint(i, strings.Repeat("x", 1<<20)))
			switch i {
			case silent:
				return
			case invalid:
				p = func(*metadata.Image) ([]metadata.Event, error) { return nil, errInvalid }
			}
			offset, err := l.Propose(ctx, p)
			if !errors.Is(err, want[i]) || err == nil && offset != last+1 {
				t.Errorf("proposal %d: offset %d after %d, %v", i, offset, last, err)
			}
			last = max(last, offset)
		})
	}
	if ended != 1 || l.End()-1 > last {
		t.Errorf("before Submit, %d operations have ended and the log ends at %d", ended, l.End())
	}
	series.Submit(t.Context())
	if series.Wait(); ended != 22 {
		t.Errorf("%d operations have ended", ended)
	}
}

func TestSeriesEndsWithTheLog(t *testing.T) {
	l := openSolo(t, soloOptions(vfs.NewMem(), "metadata", 1))
	waitLeader(t, l)
	var series Series
	errs := make([]error, 3)
	for i := range errs {
		series.Add(t.Context(), func(ctx context.Context) { _, errs[i] = l.Propose(ctx, setConfig("k", "v")) })
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	series.Submit(t.Context())
	series.Wait()
	for _, err := range errs {
		if !errors.Is(err, ErrClosed) || errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("got %v", err)
		}
	}
}
