package mirror

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/remote/mirror/promotion"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// shareWorld is the share groups of both clusters. world.mu protects it.
type shareWorld struct {
	groups  []shareGroup
	stored  []string
	kept    []copied.Partition
	refusal error
}

func (w *world) ShareGroups(_ context.Context, selects func(string) bool) (some []shareGroup) {
	defer w.lock()()
	for _, g := range w.share.groups {
		if selects(g.id) {
			some = append(some, g)
		}
	}
	return some
}

func (w *world) StoreShare(_ context.Context, id string, starts []group.ShareStart) ([]copied.Partition, error) {
	defer w.lock()()
	for _, s := range starts {
		w.share.stored = append(w.share.stored, fmt.Sprintf("%s %d: %d for %d", id, s.Topic[0], s.Offset, s.Replaces))
	}
	return w.share.kept, w.share.refusal
}

// sharesAt returns a selected group and another one, which are at an offset in t and u.
func sharesAt(offset int64) []shareGroup {
	offsets := []source.Committed{{Topic: "t", Offset: offset}, {Topic: "u", Offset: offset}, {Topic: "elsewhere", Offset: 1}}
	return []shareGroup{{id: "g w", offsets: offsets}, {id: "skipped", offsets: offsets}}
}

func TestPromotionCopiesShareGroups(t *testing.T) {
	const seek = "chronikctl group seek --type share --to %s --yes -- 'g w' t:0"
	for name, tt := range map[string]struct {
		change          func(w *world)
		stored, warning string
	}{
		"copied":       {func(*world) {}, "[g w 1: 40 for -1]", "not its settings"},
		"capped":       {func(w *world) { w.share.groups = sharesAt(500) }, "[g w 1: 100 for -1]", "not its settings"},
		"no start":     {func(w *world) { w.share.groups = sharesAt(-1) }, "[]", fmt.Sprintf(seek, "start")},
		"empty":        {func(w *world) { w.share.groups, w.starts[topicIDs["t"]] = sharesAt(-1), 100 }, "[g w 1: 100 for -1]", "not its settings"},
		"members here": {func(w *world) { w.share.refusal = errors.New("members") }, "[g w 1: 40 for -1]", fmt.Sprintf(seek, "40")},
		"state here":   {func(w *world) { w.share.kept = []copied.Partition{{Topic: topicIDs["t"]}} }, "[g w 1: 40 for -1]", fmt.Sprintf(seek, "40")},
		"unreadable":   {func(w *world) { w.share.groups = []shareGroup{{id: "g w", err: errors.New("down")}} }, "[]", fmt.Sprintf(seek, "40")},
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, func(w *world) {
				w.then(6*time.Second, func() { w.share.groups = sharesAt(40) })
				w.then(0, func() { tt.change(w) })
				report, _ := w.promote(time.Minute)
				defer w.lock()()
				if got := fmt.Sprint(w.share.stored); report.Step != promotion.Promoted || got != tt.stored ||
					!strings.Contains(strings.Join(report.Warnings, "\n"), tt.warning) {
					w.Errorf("stored %s, %+v", got, report)
				}
			})
		})
	}
}

func TestRepeatedLastRoundReplacesItsShareStarts(t *testing.T) {
	withWorld(t, func(w *world) {
		w.then(0, func() {
			succeed := w.cutOver
			w.share.groups, w.cutOver = sharesAt(40), func() error {
				w.share.groups, w.cutOver = sharesAt(45), succeed
				return errors.New("not now")
			}
		})
		w.promote(time.Minute)
		defer w.lock()()
		if got := fmt.Sprint(w.share.stored); got != "[g w 1: 40 for -1 g w 1: 45 for 40]" {
			w.Errorf("stored %s", got)
		}
	})
}

func TestFailoverSuggestsTheLastCompletedRound(t *testing.T) {
	withWorld(t, func(w *world) {
		want := func(watches map[uuid.UUID]*watch, text string) {
			w.Helper()
			if got := shareFailover(watches, w.r.topics([]uuid.UUID{topicIDs["t"]})); len(got) != 1 || !strings.Contains(got[0], text) {
				w.Errorf("%q, want %q", got, text)
			}
		}
		watches := map[uuid.UUID]*watch{mirrorID: {rounds: w.r}}
		want(nil, "it is not known whether the source has share groups")
		w.then(6*time.Second, func() { w.share.groups, w.ends["u"] = sharesAt(40), 101 }) // the group's output is missing
		want(watches, "--to start --yes -- 'g w' t:0")
		w.then(6*time.Second, func() { w.stable["u"] = 101 })
		want(watches, "--to 40 --yes -- 'g w' t:0")
		w.then(6*time.Second, func() { w.share.groups, w.ends["u"] = sharesAt(60), 102 })
		want(watches, "--to 40 --yes -- 'g w' t:0")
	})
}

func TestSeekWarningHasOneCommandForEachOffset(t *testing.T) {
	got := seekWarning("group/a", "why", "t", []int32{0, 1, 2}, map[int32]int64{0: 7, 2: 7})
	if want := "run: chronikctl group seek --type share --to 7 --yes -- group/group/a t:0,2 && " +
		"chronikctl group seek --type share --to start --yes -- group/group/a t:1"; !strings.HasSuffix(got, want) {
		t.Errorf("%s", got)
	}
}
