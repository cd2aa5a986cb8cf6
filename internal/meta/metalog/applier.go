package metalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

type roleChange uint8

const (
	roleSame roleChange = iota
	roleBegan
	roleEnded
)

// applyItem is a task for the applier: entries to apply, an image that the owner has prepared, an installed image, a change of role, or
// an image to save. The applier finishes the proposal p after it.
type applyItem struct {
	from, end  int64
	entries    []Entry
	old, image *metadata.Image
	delta      *metadata.Delta
	install    *core.ImageFile
	role       roleChange
	epoch      uint64
	save       *core.ImageMeta
	p          *proposal
}

// changesOnlySettings reports whether the item is a prepared image that differs from the one before in settings alone.
func (it *applyItem) changesOnlySettings() bool {
	if it.delta == nil || len(it.delta.Configs) == 0 {
		return false
	}
	rest := *it.delta
	rest.Configs = nil
	return rest.Empty()
}

// joinSettings makes the first item apply the changes of settings that directly follow its own and end at or before commit. Subscribers
// then run once for all of them, as on a follower. The other items only finish their proposals.
func joinSettings(items []applyItem, commit int64) {
	n := 0
	for n < len(items) && items[n].end <= commit && items[n].changesOnlySettings() {
		n++
	}
	if n < 2 {
		return
	}
	first := &items[0]
	configs := first.delta.Configs
	for i := 1; i < n; i++ {
		it := &items[i]
		first.image, configs = it.image, append(configs, it.delta.Configs...)
		it.old, it.image, it.delta = nil, nil, nil
	}
	slices.SortFunc(configs, func(x, y metadata.Resource) int {
		if x == y {
			return 0 // without building the keys
		}
		return strings.Compare(x.Key(), y.Key())
	})
	first.delta.Configs = slices.Compact(configs)
}

// applier is the goroutine that replaces the image and calls the subscribers.
type applier struct {
	l     *Log
	items chan applyItem // bound 1024: the owner waits for room
}

func newApplier(l *Log) *applier { return &applier{l: l, items: make(chan applyItem, 1024)} }

func (a *applier) run() {
	for {
		select {
		case it := <-a.items:
			if err := a.apply(it); err != nil {
				it.p.finish(0, fmt.Errorf("%w: %w", ErrUnknownOutcome, err))
				a.l.halt(fmt.Errorf("%w: %w", ErrHalted, err))
				a.end()
				return
			}
		case <-a.l.quit:
			a.end()
			return
		}
	}
}

// end fails the proposals that are still queued.
func (a *applier) end() {
	for {
		select {
		case it := <-a.items:
			it.p.finish(0, fmt.Errorf("%w: %w", ErrUnknownOutcome, ErrClosed))
		default:
			return
		}
	}
}

func (a *applier) apply(it applyItem) error {
	l := a.l
	switch {
	case it.entries != nil:
		if _, err := applyEntries(l.image.Load(), it.entries, a.changed); err != nil {
			return err
		}
	case it.image != nil:
		if l.image.Load() != it.old {
			return fmt.Errorf("apply entries %d to %d: I12: the image is at %d", it.from, it.end-1, l.image.Load().Offset())
		}
		a.changed(it.old, it.image, it.delta)
	case it.install != nil:
		im, err := decodeImage(it.install)
		if err != nil {
			return err
		}
		a.changed(l.image.Load(), im, deltaBetween(l.image.Load(), im))
	}
	if it.role != roleSame {
		for _, fn := range l.roleSubs {
			fn(it.role == roleBegan, it.epoch)
		}
	}
	if it.save != nil {
		a.save(*it.save)
	}
	if it.end > 0 {
		l.applied.set(it.end)
	}
	if len(a.items) == 0 { // otherwise a later item wakes the owner
		l.owner.again()
	}
	it.p.finish(it.end-1, nil)
	return nil
}

func (a *applier) changed(old, cur *metadata.Image, d *metadata.Delta) {
	a.l.image.Store(cur)
	for _, fn := range a.l.subscribers {
		fn(old, cur, d)
	}
}
