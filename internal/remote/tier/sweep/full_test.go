package sweep

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// fullOwner cannot be advanced while the store has more objects than the quota.
type fullOwner struct {
	r       *rig
	quota   int
	reached int64
}

func (o *fullOwner) Check(context.Context) (int64, error) { return o.reached, o.r.foreign }

func (o *fullOwner) Advance(_ context.Context, offset int64) (int64, error) {
	if len(o.r.mem.Names()) > o.quota {
		return -1, objstore.ErrFull
	}
	o.reached = offset
	return offset, nil
}

func TestFullStoreIsSwept(t *testing.T) {
	r := newRig(t)
	r.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{"remote.storage.enable": "true"}})
	r.upload(0, 0, 1)
	r.upload(1, 0, 1)
	o := &fullOwner{r: r, reached: r.im.Offset()}
	r.Owner = o
	h := r.im.Head(topicID, 1)
	r.apply(&metadata.HeadsCommitted{Leader: 1, Heads: []metadata.HeadChange{{TopicID: topicID, Partition: 1, Sequence: h.Sequence + 1, End: h.End,
		Manifest: h.Manifest, Tiered: true}}},
		&metadata.SetLeader{Name: "t", TopicID: topicID, Leader: 1, LeaderEpoch: 1, PartitionEpoch: 1, ISR: []int32{1}})
	r.orphan(0, 2) // another copy, which is still in epoch 0, may commit it
	r.orphan(1, 1) // another copy's head may refer to it
	spared := r.mem.Names()
	r.orphan(0, 1)
	r.put("c/backups/index/expired")

	r.foreign = errors.New("foreign")
	if result, err := r.Sweep(t.Context()); !errors.Is(err, r.foreign) || result.Objects != 0 {
		t.Errorf("in another's store: %+v, %v", result, err)
	}
	r.foreign = nil
	if _, err := r.Sweep(t.Context()); !objstore.Full(err) || !slices.Equal(r.mem.Names(), spared) || r.im.LastSweep().TimestampMs != 0 {
		t.Errorf("in a store that stays full: %v, left: %v", err, r.mem.Names())
	}
	r.orphan(0, 1)
	o.quota = len(spared)
	if result := r.sweep(); result.Objects != 3 || r.im.LastSweep() != result.Sweep {
		t.Errorf("when the first pass makes room: %+v", result)
	}
}

func TestEarlySweepIsRepeatedUntilItSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.put("c/backups/index/expired")
		r.faulty.Always(objstore.Fault{Err: objstore.ErrDenied})
		runner := NewRunner(r.Sweeper, 24*time.Hour, slog.New(slog.DiscardHandler))
		go runner.Run(t.Context())
		runner.Lead(true, 1)
		synctest.Wait()
		runner.Soon()
		synctest.Wait()
		r.faulty.Heal()
		time.Sleep(time.Hour)
		if s := runner.Stats(); s.Sweeps != 2 || s.Objects != 1 {
			t.Errorf("%+v", s)
		}
	})
}
