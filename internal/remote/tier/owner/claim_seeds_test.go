package owner

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// history is a tiered partition whose cluster continues again and again from some earlier copy of its disks.
type history struct {
	*disks
	copies []*disks
	// freed has the CRCs of the batches that an owner has removed from its disks because they were stored (S7).
	freed map[int64]uint32
	// shadow is the highest sequence number of a copy whose successor needed no claim; see the limits in README.md.
	shadow int64
	// checked describes the state that has passed the last check.
	checked string
}

func (h *history) step() error {
	head := h.head()
	switch n := h.random.IntN(100); {
	case n < 20:
		h.produce(1 + h.random.IntN(2))
	case n < 45:
		if from := max(head.End, head.LogStart); from < h.end() {
			_ = h.upload(from+1+h.random.Int64N(h.end()-from), true)
			if h.random.IntN(3) == 0 && h.head().End < h.end() { // a manifest whose head is never committed
				_ = h.upload(h.end(), false)
				h.elect()
			}
		}
	case n < 55:
		_, _ = h.prefix().Advance(ctx, h.im.Offset())
	case n < 65:
		if reached, err := h.prefix().Check(ctx); err == nil && reached >= head.Offset {
			for ; h.start < head.End; h.start++ {
				if head.Sequence > h.shadow {
					h.freed[h.start] = h.crc(h.start)
				}
			}
		}
	case n < 67 && head.LogStart < head.End:
		h.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, LeaderEpoch: h.state().LeaderEpoch, LogStart: head.LogStart + 1, StartOnly: true}}})
		h.start = max(h.start, head.LogStart+1)
	case n < 74:
		_, _ = h.sweep()
	case n < 77:
		deliver(&h.lateWrites)
		deliver(&h.lateSweep)
	case n < 85:
		h.copies = append(h.copies, h.copy())
	case n < 91:
		h.disks = h.copies[h.random.IntN(len(h.copies))].copy().elect()
		if _, err := h.prefix().Check(ctx); err == nil {
			h.shadow = h.topSequence
		}
		h.produce(h.random.IntN(5))
	default:
		return h.claim()
	}
	return nil
}

// claim may be interrupted. Otherwise S11 must reset the log exactly if the claim says so.
func (h *history) claim() error {
	c, resets := h.claimer(), h.resets
	plan, err := c.Claim(ctx, Choices{Losses: math.MaxInt32})
	if errors.Is(err, ErrOwned) || errors.Is(err, objstore.ErrInjected) {
		return nil
	} else if err != nil {
		return err
	}
	shown := slices.ContainsFunc(plan.Changes, func(c chronikapi.ClaimChange) bool {
		return c.Kind == chronikapi.ClaimReset || c.Kind == chronikapi.ClaimDiscard
	})
	if shown != (h.resets > resets) {
		return fmt.Errorf("the claim shows %v, but S11 has reset the log %d times", plan.Changes, h.resets-resets)
	}
	_, err = h.prefix().Check(ctx)
	return err
}

// check verifies that an owner can read all that its head lists, that this is what its log has, and that it has all that was freed.
func (h *history) check() error {
	head := h.head()
	maps.DeleteFunc(h.freed, func(offset int64, _ uint32) bool { return offset < head.LogStart })
	now := fmt.Sprint(head, h.start, len(h.freed), h.Names())
	if _, err := h.prefix().Check(ctx); NeedsClaim(err) || now == h.checked {
		return nil
	}
	h.checked = now
	stored, err := h.stored()
	if err != nil {
		return err
	}
	for offset, crc := range h.freed {
		if stored[offset] != crc {
			return fmt.Errorf("offset %d has left the disks, and is lost", offset)
		}
	}
	for offset := max(h.start, head.LogStart); offset < head.End; offset++ {
		if offset >= h.end() || stored[offset] != h.crc(offset) {
			return fmt.Errorf("offset %d differs between the log and the store", offset)
		}
	}
	return nil
}

func runSeed(seed uint64) error {
	h := &history{disks: found(newWorld(seed), true), freed: map[int64]uint32{}}
	h.copies, h.faults = []*disks{h.copy()}, 0.1
	for step := range 120 {
		if err := errors.Join(h.step(), h.check()); err != nil {
			return fmt.Errorf("seed %d, step %d: %w", seed, step, err)
		}
	}
	return nil
}

func TestClaimsOfOldCopiesLoseNothingThatWasStored(t *testing.T) {
	seeds := uint64(500)
	if testing.Short() {
		seeds = 25
	}
	for seed := range seeds {
		if err := runSeed(seed); err != nil {
			t.Error(err)
		}
	}
}
