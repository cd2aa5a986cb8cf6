package replica

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// stored is a network with a store and the topic "m", which may be tiered and which node 1 leads at first. It runs on virtual time.
type stored struct {
	*mirrored
	events atomic.Int32 // with log starts
}

func withStore(t *testing.T, origin *metadata.MirrorOrigin, test func(t *testing.T, s *stored)) {
	synctest.Test(t, func(t *testing.T) {
		s := &stored{mirrored: &mirrored{newNetwork(t, 3), uuid.UUID{7}}}
		p := metadata.PartitionState{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1}
		if origin != nil {
			s.apply(&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: origin.MirrorName, ID: origin.MirrorID, Bootstrap: []string{"old:9092"}}})
			p.FirstEpoch = metadata.MirrorEpochGap + 2
		}
		s.apply(&metadata.StoreCreated{URL: "s3://bucket/prefix", TimestampMs: 1},
			&metadata.TopicCreated{Name: "m", TopicID: s.id, TimestampMs: 1, Mirror: origin, Partitions: []metadata.PartitionState{p}},
			&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "m", Set: map[string]string{"remote.storage.enable": "true", "local.retention.ms": "1"}})
		for id, x := range s.nodes {
			x.set.OnHeads(func(_ context.Context, changes []metadata.HeadChange) []error {
				s.events.Add(1)
				return s.decide(id, changes)
			}, 5*time.Second)
		}
		test(t, s)
		if s.said.has("REPLICAS DIFFER") || s.said.has("follower halted") {
			t.Error(s.said.text.String())
		}
		for id, x := range s.nodes {
			if x.fatal != nil {
				t.Errorf("node %d: %v", id, x.fatal)
			}
		}
	})
}

func (s *stored) decide(leader int32, changes []metadata.HeadChange) []error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ev, outcomes := metadata.DecideHeads(s.im, leader, changes)
	if ev != nil {
		if err := s.commit(ev); err != nil {
			s.t.Error(err)
		}
	}
	return outcomes
}

// upload commits a head of a leader's records below end.
func (s *stored) upload(node int32, end int64, edit func(*metadata.HeadChange)) {
	s.t.Helper()
	r := s.on(node)
	c := metadata.HeadChange{TopicID: s.id, LeaderEpoch: r.LeaderEpoch(), Sequence: r.Head().NextSequence(), End: end, Tiered: true, Bytes: 1}
	c.Manifest = metadata.ManifestRef{Sequence: c.Sequence, Epoch: c.LeaderEpoch, Size: 1}
	if c.EndEpoch, _ = r.log.EpochAt(end - 1); edit != nil {
		edit(&c)
	}
	if err := s.decide(node, []metadata.HeadChange{c})[0]; err != nil {
		s.t.Fatal(err)
	}
}

func (s *stored) fill(node int32, records int) {
	s.t.Helper()
	for range records {
		if err := ended(s.t.(*testing.T), s.produce(s.on(node), "v", true)); err != nil {
			s.t.Fatal(err)
		}
	}
}

// beginTransaction appends the first batch of a producer.
func (s *stored) beginTransaction(node int32, producer int64) error {
	r, b := s.on(node), openAt(0, producer)
	info, err := recordbatch.Validate(b, recordbatch.Limits{})
	if err == nil {
		_, _, err = r.AppendVerified(b, info, 1, false, Verified{Started: 1, LeaderEpoch: r.LeaderEpoch()})
	}
	return err
}

func (s *stored) mustBegin(node int32, producer int64) {
	s.t.Helper()
	if err := s.beginTransaction(node, producer); err != nil {
		s.t.Fatal(err)
	}
}

func (s *stored) abort(node int32, producer int64) {
	s.t.Helper()
	b, err := recordbatch.BuildMarker(producer, 0, recordbatch.Marker{Started: 1}, 1)
	done := make(chan error, 1)
	if err == nil {
		err = s.nodes[node].set.AppendMarker(s.id, 0, b, 1, func(err error) { done <- err })
	}
	if err != nil || <-done != nil {
		s.t.Fatal("marker not committed: ", err)
	}
}

func (s *stored) electUnclean(node int32) {
	s.t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.im.Topic("m").Partitions[0]
	if err := s.commit(&metadata.SetLeader{Name: "m", TopicID: s.id, Leader: node, ISR: []int32{node}, LeaderEpoch: p.LeaderEpoch + 1,
		PartitionEpoch: p.PartitionEpoch + 1, Unclean: true}); err != nil {
		s.t.Fatal(err)
	}
}

// leaveBehind stops node 3 and waits until it has left the ISR.
func (s *stored) leaveBehind() {
	s.stop(3)
	s.inSync(1, 2)
}

func (s *stored) startsAt(start int64, nodes ...int32) {
	s.t.Helper()
	s.until("the local starts have moved", func() bool {
		return !slices.ContainsFunc(nodes, func(id int32) bool { return s.on(id).Start() != start })
	})
}

func (s *stored) state(node int32) StoreState {
	s.t.Helper()
	state, err := s.on(node).StoreState(s.on(node).LeaderEpoch())
	if err != nil {
		s.t.Fatal(err)
	}
	return state
}

func (s *stored) delete(ctx context.Context, node int32, offset int64) Deletion {
	all := []Deletion{{Replica: s.on(node), Offset: offset}}
	s.nodes[node].set.DeleteRecords(ctx, all)
	return all[0]
}

func TestLocalStartIsReplicated(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.leaveBehind()
		s.mustBegin(1, 5)
		s.fill(1, 3)
		s.abort(1, 5)
		s.upload(1, 5, nil)
		r := s.on(1)
		if err := r.ReleaseLocal(0, 99); err != nil {
			t.Fatal(err)
		}
		s.startsAt(5, 1, 2) // without further records
		if r.LogStart() != 0 || s.on(2).LogStart() != 0 {
			t.Errorf("clients see the start %d", r.LogStart())
		}
		s.fill(1, 2)
		s.start(3)
		s.inSync(1, 2, 3)
		s.equal(s.id, 7, 1, 2, 3)
		s.startsAt(5, 3)
		if p := s.on(3).log.Producers(); len(p) != 1 || p[0].TxnStartOffset != -1 {
			t.Errorf("producers of the new replica: %+v", p)
		}

		s.upload(1, 7, nil)
		if err := r.ReleaseLocal(0, 5); err != nil || r.Start() != 5 {
			t.Errorf("start %d before the object owner has reached the head: %v", r.Start(), err)
		}
		r.log.SetLocalLimit(7, nil)
		s.lead("m", 1, 1, 2, 3)
		if err := r.log.RetainLocal(); err != nil || r.Start() != 5 || !errors.Is(r.ReleaseLocal(0, 7), ErrNotLeader) {
			t.Errorf("start %d by the limit of an earlier epoch: %v", r.Start(), err)
		}
	})
}

// Node 1 has more than the store, node 2 exactly as much, and node 3 less, with an open transaction.
func TestShortLeaderContinuesAfterTheStore(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.mustBegin(1, 5)
		s.equal(s.id, 1, 1, 2, 3)
		s.leaveBehind()
		s.abort(1, 5)
		s.fill(1, 4)
		s.upload(1, 6, nil)
		s.stop(2)
		for range 3 {
			s.produce(s.on(1), "lost", false)
		}
		s.stop(1)
		s.start(3)
		s.electUnclean(3)
		if r := s.on(3); !r.Leads() || r.Start() != 6 || r.End() != 6 || r.LastStableOffset() != 6 || r.LogStart() != 0 || !s.state(3).Settled {
			t.Fatalf("the new leader has %d to %d", r.Start(), r.End())
		}
		s.start(1)
		s.start(2)
		s.inSync(1, 2, 3)
		s.fill(3, 2)
		s.equal(s.id, 8, 1, 2, 3)
	})
}

// A head whose epoch no log has makes all replicas give up their records, although they are in the ISR and have committed more.
func TestContradictedLogsAreDiscarded(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.mustBegin(1, 5)
		s.fill(1, 5)
		s.equal(s.id, 6, 1, 2, 3)
		s.upload(1, 4, func(c *metadata.HeadChange) { c.EndEpoch = 77 })
		s.mu.Lock()
		s.cut[2], s.cut[3], s.still = true, true, true
		for _, stream := range s.open {
			_ = stream.Close()
		}
		s.mu.Unlock()
		waiting := s.produce(s.on(1), "uncommitted", true)
		s.lead("m", 1, 1, 2, 3)
		if err := ended(t, waiting); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a record that the reset has removed: %v", err)
		}
		s.mu.Lock()
		s.cut[2], s.cut[3], s.still = false, false, false
		s.mu.Unlock()
		s.fill(1, 1)
		s.equal(s.id, 5, 1, 2, 3)
		for id := range s.nodes {
			if r := s.on(id); r.LastStableOffset() != 5 {
				t.Errorf("node %d has kept %+v", id, r.OpenTransactions())
			}
		}
	})
}

// Node 1 has an uncommitted transaction at offsets that the next leader fills with other records, and then deletes locally.
func TestFollowerForgetsUnverifiableTransactions(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.fill(1, 1)
		s.equal(s.id, 1, 1, 2, 3)
		s.stop(2)
		s.stop(3)
		s.mustBegin(1, 5)
		s.stop(1)
		s.start(2)
		s.start(3)
		s.lead("m", 2, 2, 3)
		s.fill(2, 1)
		s.upload(2, 2, nil)
		if err := s.on(2).ReleaseLocal(1, 2); err != nil {
			t.Fatal(err)
		}
		s.upload(2, 2, func(c *metadata.HeadChange) { c.EndEpoch = -1 }) // so that only the push tells
		s.start(1)
		s.inSync(1, 2, 3)
		s.fill(2, 1)
		s.equal(s.id, 3, 1, 2, 3)
		if open := s.on(1).OpenTransactions(); len(open) > 0 {
			t.Errorf("open: %+v", open)
		}
	})
}

func TestConflictOfALogThatIsNotTiered(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		backup := func(c *metadata.HeadChange) { c.Tiered = false }
		s.leaveBehind()
		s.fill(1, 3)
		s.upload(1, 3, backup)
		s.lead("m", 2, 1, 2)
		if s.state(2).Conflict {
			t.Error("conflict after a clean election")
		}
		s.stop(2)
		s.start(3)
		s.electUnclean(3)
		s.start(2)
		s.inSync(1, 2, 3)
		s.fill(3, 5)
		if d := s.delete(t.Context(), 3, 4); d.Err != nil || !s.state(3).Conflict { // the log alone would no longer tell
			t.Errorf("no conflict: %v", d.Err)
		}
		if s.upload(3, 5, backup); s.state(3).Conflict {
			t.Error("conflict after the upload")
		}
	})
}

func TestSpanningMarkersSurviveFailovers(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		var down atomic.Bool
		var reads atomic.Int32
		connect := func(node int32) {
			s.nodes[node].set.OnSpanning(func(context.Context, partition.ID, *metadata.Head) ([]partition.Spanning, error) {
				if reads.Add(1); down.Load() {
					return nil, errors.New("the store is down")
				}
				return []partition.Spanning{{ProducerID: 5}}, nil
			})
		}
		s.mustBegin(1, 5)
		s.fill(1, 1)
		s.equal(s.id, 2, 1, 2, 3)
		s.leaveBehind()
		s.abort(1, 5)
		s.upload(1, 2, func(c *metadata.HeadChange) { c.Spanning = 1 })
		connect(2)
		s.lead("m", 2, 1, 2)
		s.until("the leader is settled", func() bool { return s.state(2).Settled })
		if reads.Load() > 0 {
			t.Error("a clean election needs the store")
		}

		down.Store(true)
		s.stop(1)
		s.stop(2)
		s.start(3)
		connect(3)
		s.electUnclean(3)
		s.start(1)
		s.start(2)
		connect(1)
		connect(2)
		s.inSync(1, 2, 3)
		s.fill(3, 1) // the log no longer ends at E
		s.lead("m", 1, 1, 2, 3)
		s.until("the failure is reported", func() bool { return s.state(1).Err != nil })
		if err := s.beginTransaction(1, 6); !errors.Is(err, partition.ErrPaused) || s.state(1).Settled {
			t.Fatalf("a transaction before the markers: %v", err)
		}
		down.Store(false)
		s.until("the marker is committed", func() bool { return s.state(1).Settled })
		s.equal(s.id, 4, 1, 2, 3)
		if aborted, err := s.on(2).log.Aborted(0, 4); err != nil || len(aborted) != 1 || s.on(2).LastStableOffset() != 4 {
			t.Fatalf("aborted: %+v, %v", aborted, err)
		}

		s.lead("m", 2, 1, 2, 3)
		s.until("the next leader has found the marker", func() bool { return s.state(2).Settled })
		s.mustBegin(2, 6)
		s.equal(s.id, 5, 1, 2, 3)
	})
}

func TestTurningTieringOffEndsTheWaitForMarkers(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.leaveBehind()
		s.mustBegin(1, 5)
		s.fill(1, 1)
		s.abort(1, 5)
		s.upload(1, 2, func(c *metadata.HeadChange) { c.Spanning = 1 })
		s.stop(1)
		s.stop(2)
		s.start(3) // without a store
		s.electUnclean(3)
		s.start(2)
		s.until("the failure is reported", func() bool { return s.state(3).Err != nil })
		s.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "m", Set: map[string]string{"remote.storage.enable": "false"}})
		s.until("the uploader may end tiering", func() bool { return s.state(3).Settled })
		s.mustBegin(3, 6)
	})
}

func TestDeleteRecordsOfATieredLog(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		s.fill(1, 9)
		s.equal(s.id, 9, 1, 2, 3)
		_, thaw, err := s.on(1).FreezeStart(0)
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan Deletion)
		go func() { done <- s.delete(t.Context(), 1, 2) }()
		time.Sleep(time.Second)
		s.startsAt(0, 1)
		s.upload(1, 4, nil)
		thaw()
		if d := <-done; d.Err != nil || d.LogStart != 2 || s.on(3).LogStart() != 2 {
			t.Fatalf("while tiering began: %+v", d)
		}
		if d := s.delete(t.Context(), 1, 10); !errors.Is(d.Err, partition.ErrOutOfRange) {
			t.Errorf("above the high watermark: %+v", d)
		}
		if d := s.delete(t.Context(), 1, 1); d.Err != nil || d.LogStart != 2 || s.events.Load() != 1 {
			t.Errorf("below the start: %+v, %d events", d, s.events.Load())
		}
		if d := s.delete(t.Context(), 1, 7); d.Err != nil || d.LogStart != 7 { // above E
			t.Errorf("%+v", d)
		}
		s.startsAt(7, 1, 2, 3)

		s.nodes[1].set.OnHeads(nil, 0)
		if d := s.delete(t.Context(), 1, -1); !errors.Is(d.Err, ErrNotLeader) || s.on(1).Start() != 7 {
			t.Errorf("start %d without a commit: %+v", s.on(1).Start(), d)
		}
	})
}

func TestBackupDelaysDeleteRecords(t *testing.T) {
	withStore(t, nil, func(t *testing.T, s *stored) {
		const patience = 2 * time.Second
		s.fill(1, 5)
		s.equal(s.id, 5, 1, 2, 3)
		id := s.on(1).ID()
		h := s.nodes[2].set.HoldDeletes(patience) // before it leads
		s.lead("m", 2, 1, 2, 3)
		time.AfterFunc(time.Second, func() {
			if s.on(2).Start() != 0 || h.Release(id) {
				t.Error("the deletion has not waited")
			}
		})
		began := time.Now()
		if d := s.delete(t.Context(), 2, 1); d.Err != nil || d.LogStart != 1 || len(h.WentAhead()) > 0 || time.Since(began) >= patience {
			t.Errorf("after the release: %+v", d)
		}

		h = s.nodes[2].set.HoldDeletes(patience)
		for _, want := range []error{ErrTimeout, nil} { // the second request continues the wait of the first
			ctx, cancel := context.WithTimeout(t.Context(), patience*3/4)
			if d := s.delete(ctx, 2, 2); !errors.Is(d.Err, want) {
				t.Errorf("%+v, want %v", d, want)
			}
			cancel()
		}
		s.lead("m", 1, 1, 2, 3)
		if !slices.Equal(h.WentAhead(), []partition.ID{id}) || !h.Release(id) {
			t.Errorf("went ahead: %v", h.WentAhead())
		}
		if h.Close(); s.nodes[2].set.hold.Load() != nil {
			t.Error("the hold remains")
		}
	})
}

func TestStartsOfATieredMirrorAreGathered(t *testing.T) {
	withStore(t, &metadata.MirrorOrigin{MirrorID: uuid.UUID{9}, MirrorName: "old", SourceName: "m"}, func(t *testing.T, s *stored) {
		for at := range int64(6) {
			s.copyTo(1, plainAt(at, at))
		}
		s.equal(s.id, 6, 1, 2, 3)
		s.upload(1, 6, nil)
		r := s.on(1)
		round := func(start int64) {
			if err := r.AdvanceMirroredStart(r.LeaderEpoch(), start); err != nil {
				t.Fatal(err)
			}
			time.Sleep(500 * time.Millisecond)
		}
		h := s.nodes[1].set.HoldDeletes(time.Minute)
		if round(1); r.LogStart() != 0 {
			t.Error("the start moved during a backup")
		}
		h.Close()
		for start := range int64(5) {
			round(start + 1)
		}
		s.startsAt(5, 1, 2, 3)
		if r.LogStart() != 5 || s.events.Load() != 2 {
			t.Errorf("log start %d after %d events", r.LogStart(), s.events.Load())
		}
	})
}

// The metadata that a node recovers may lack a topic, whose log must not get the default retention.
func TestLogOfAnUnknownTopicIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		r := c.topic("t", 7, led)
		_, done := c.append(r, 3, true)
		if err := errors.Join(outcome(t, done), c.store.Close()); err != nil {
			t.Fatal(err)
		}
		c.open()
		if err := c.set.Load(metadata.Empty()); err != nil {
			t.Fatal(err)
		}
		l := c.store.Get(r.ID())
		l.SetHighWatermark(3)
		ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
		defer cancel()
		if err := c.store.Run(ctx); err != nil || l.Start() != 0 {
			t.Errorf("start %d: %v", l.Start(), err)
		}
	})
}
