package owner

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func holding(start int64) Holdings {
	return Holdings{Starts: map[uuid.UUID]map[int32]int64{topicID: {0: start}}}
}

func TestWhatOnlyTheStoreHas(t *testing.T) {
	h := &metadata.PartitionHead{TopicID: topicID, Head: metadata.Head{LogStart: 5, End: 20, Tiered: true}}
	p := &metadata.Partition{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Leader: 1}
	for name, c := range map[string]struct {
		nodes map[int32]Holdings
		from  int64 // -1 if it is not settled
	}{
		"all have everything":               {map[int32]Holdings{1: holding(5), 2: holding(5), 3: holding(0)}, 5},
		"a follower begins later":           {map[int32]Holdings{1: holding(5), 2: holding(5), 3: holding(9)}, 9},
		"a gap follows the store":           {map[int32]Holdings{1: holding(30), 2: holding(30)}, 20},
		"the leader's log is unusable":      {map[int32]Holdings{2: holding(5)}, 20},
		"a follower still has deleted ones": {map[int32]Holdings{1: holding(5), 2: holding(4)}, -1},
	} {
		if from, settled := onEveryDisk(h, p, c.nodes); settled != (c.from >= 0) || settled && from != c.from {
			t.Errorf("%s: from %d, settled: %t", name, from, settled)
		}
	}
}

func TestForget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := found(newWorld(1), true)
		d.store(10)
		var ask func() (Holdings, error)
		f := &Forgetter{Controller: d, Image: d.Image, Parallel: inOrder, Logger: slog.New(slog.DiscardHandler),
			Ask: func(context.Context, int32) (Holdings, error) { return ask() }}
		refused := func(what string, losses int32, answer func() (Holdings, error)) {
			t.Helper()
			ask = answer
			if _, err := f.Forget(ctx, &chronikapi.ClaimStoreRequest{Losses: losses}); !errors.Is(err, ErrForgetRefused) || d.im.Store() == nil {
				t.Fatalf("%s: %v", what, err)
			}
		}
		tail := func() (Holdings, error) { return holding(4), nil }
		refused("before the version", 1, tail)
		d.apply(&metadata.VersionFinalized{MetadataVersion: metadata.ForgetVersion})
		refused("a silent node", 1, func() (Holdings, error) { return Holdings{}, errors.New("down") })
		refused("a node with a section", 1, func() (Holdings, error) { return Holdings{Section: true}, nil })
		refused("an election during each survey", 1, func() (Holdings, error) { d.elect(); return tail() })
		refused("an unconfirmed loss", 0, tail)

		r := must(f.Forget(ctx, &chronikapi.ClaimStoreRequest{ValidateOnly: true, Losses: 1}))
		if !slices.Equal(r.Plan.Changes, []chronikapi.ClaimChange{{Kind: chronikapi.ClaimLost, Topic: "t", To: 4}}) || d.im.Store() == nil {
			t.Fatalf("%+v", r)
		}
		for range 2 {
			if r = must(f.Forget(ctx, &chronikapi.ClaimStoreRequest{Losses: 1})); r.State != chronikapi.ForgetDone || d.im.Store() != nil {
				t.Fatalf("%+v", r)
			}
		}
		// Set up as a new one, the store would be swept empty.
		if err := d.prefix().Create(ctx); !errors.Is(err, ErrGivenUp) || !NeedsClaim(err) {
			t.Fatalf("the same store again: %v", err)
		}
		if _, err := d.claimer().Claim(ctx, Choices{}); err != nil || d.im.Store() == nil {
			t.Fatalf("its claim: %v", err)
		}
	})
}
