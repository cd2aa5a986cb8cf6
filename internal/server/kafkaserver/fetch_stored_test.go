package kafkaserver

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

// fiveRecords returns the only partition of a new topic, with the offsets 0 to 4.
func (s *stack) fiveRecords(t *testing.T) *replica.Replica {
	s.topic(t, "t", 1)
	r := s.replica("t", 0)
	for range 5 {
		b := recordbatch.NewBuilder()
		b.Append(1, nil, []byte("v"))
		batch, _ := b.Build(0)
		done := make(chan error, 1)
		if err := r.AppendInternal(batch, r.LeaderEpoch(), func(err error) { done <- err }); err != nil || <-done != nil {
			t.Fatal("cannot append: ", err)
		}
	}
	return r
}

// offload leaves the offsets 3 and 4 on disk, and commits a head with the offsets 1 to 3. The server has no store to read them from.
func (s *stack) offload(t *testing.T, r *replica.Replica) {
	ctx, c := t.Context(), s.deps.Controller
	if err := errors.Join(r.Log().AdvanceStart(3), c.FinalizeVersion(ctx, metadata.StoreVersion, false), c.Store.CreateStore(ctx, "s3://bucket/prefix")); err != nil {
		t.Fatal(err)
	}
	tiered := &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{config.RemoteStorageEnable: "true"}}
	_, err := c.Store.ProposeStore(ctx, "tier", func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{tiered}, nil })
	epoch := r.LeaderEpoch()
	outcomes, commitErr := c.Store.CommitHeads(ctx, 1, []metadata.HeadChange{{TopicID: r.ID().Topic, LeaderEpoch: epoch, Sequence: 1, LogStart: 1, End: 4,
		EndEpoch: epoch, Tiered: true, Bytes: 1, Manifest: metadata.ManifestRef{Sequence: 1, Epoch: epoch, Size: 1}}})
	if err = errors.Join(append(outcomes, err, commitErr)...); err != nil || !r.Tiered() {
		t.Fatal("cannot tier: ", err)
	}
}

func lookAt(s *stack, r *replica.Replica, q fetchQuery, offset int64) *fetcher {
	q.replicaID = -1
	_, state := s.deps.Controller.Image().Partition(r.ID().Topic, r.ID().Partition)
	f := &fetcher{query: q, parts: []fetchPart{{replica: r, state: state, lookedEpoch: -1,
		fetchWant: fetchWant{currentEpoch: -1, lastEpoch: -1, offset: offset, maxBytes: 1 << 20}}}}
	f.look(s.Server, &f.query)
	return f
}

// A fetch finds its offset on disk. Before it reads the records, local retention deletes them.
func TestFetchOvertakenByLocalRetentionIsNotOutOfRange(t *testing.T) {
	s := newStack(t, Limits{})
	r := s.fiveRecords(t)
	streamed := lookAt(s, r, fetchQuery{version: 12}, 1)
	streamed.streaming = true
	fetches := []*fetcher{streamed, lookAt(s, r, fetchQuery{version: 12}, 1), lookAt(s, r, fetchQuery{version: 12, committed: true}, 1),
		lookAt(s, r, fetchQuery{version: 12}, 0)}
	s.offload(t, r)
	for i, want := range []int16{0, 0, 0, kerr.OffsetOutOfRange.Code} {
		f := fetches[i]
		p := &f.parts[0]
		found := p.available > 0
		if s.appendFetchPart(nil, f, p, 1<<20, true, nil); !found || p.code != want || p.sent != 0 {
			t.Errorf("fetch %d: found on disk %v, error %d, %d bytes", i, found, p.code, p.sent)
		}
		f.release()
	}
}

func TestNodeWithoutStoreSkipsNoStoredRecords(t *testing.T) {
	s := newStack(t, Limits{})
	r := s.fiveRecords(t)
	s.offload(t, r)
	for version, want := range map[int16]*kerr.Error{5: kerr.NotLeaderForPartition, 6: kerr.KafkaStorageError} {
		if p := lookAt(s, r, fetchQuery{version: version}, 2).parts[0]; p.code != want.Code {
			t.Errorf("version %d: error %d, want %v", version, p.code, want)
		}
	}
	if p := lookAt(s, r, fetchQuery{version: 12}, 3).parts[0]; p.code != 0 || p.available == 0 || p.logStart != 1 {
		t.Errorf("on disk: error %d, %d bytes, log start %d", p.code, p.available, p.logStart)
	}
	if found, err := s.search(t.Context(), r, 0); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("search by time: %+v, %v", found, err)
	}
	epoch := int64(r.LeaderEpoch())
	for timestamp, want := range map[int64][2]int64{earliestOffset: {1, -1}, earliestLocalOffset: {3, epoch}, latestTieredOffset: {3, epoch},
		earliestPendingOffset: {4, epoch}} {
		if at := tierBound(r, timestamp); [2]int64{at.Offset, int64(at.LeaderEpoch)} != want {
			t.Errorf("timestamp %d: %+v, want %v", timestamp, at, want)
		}
	}
}
