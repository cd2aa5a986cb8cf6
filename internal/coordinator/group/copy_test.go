package group

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var mirrorID = uuid.UUID{15: 0xf}

// mirrorRig is a rig whose topic t (id idB) has two partitions that a mirror copies.
func mirrorRig(t *testing.T) *rig {
	r := newRig(t, Config{OffsetsRetention: time.Hour})
	r.change(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: idA, DiskID: idA},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.MirrorVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: idA}}},
		&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "m", ID: mirrorID, CreatedMs: 1, Bootstrap: []string{"source:9092"}}})
	r.createCopy(idB)
	return r
}

func (r *rig) createCopy(id uuid.UUID) {
	p := metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap}
	r.change(&metadata.TopicCreated{Name: "t", TopicID: id, TimestampMs: r.m.journal.NowMs(), Partitions: []metadata.PartitionState{p, p},
		Mirror: &metadata.MirrorOrigin{MirrorID: mirrorID, MirrorName: "m", SourceName: "t"}})
}

func (r *rig) recopy() {
	r.trash("t", idB)
	r.change(&metadata.MirrorRecopyOrdered{Name: "m", MirrorID: mirrorID, Topic: "t"})
	r.createCopy(uuid.UUID{3})
}

func (r *rig) setState(s metadata.MirrorState, kind metadata.CutOverKind) {
	r.change(&metadata.MirrorTopicChanged{Name: "t", TopicID: idB, State: s, Kind: kind, TimestampMs: r.m.journal.NowMs()})
}

// aRound has offsets of group g for the first partitions of t.
func aRound(term, sequence int64, at ...int64) *copied.Request {
	req := &copied.Request{Tag: copied.Tag{Mirror: mirrorID, Round: copied.Round{Term: term, Sequence: sequence}}, Groups: []copied.Group{{ID: "g"}},
		Complete: map[copied.Partition]bool{{Topic: idB}: true, {Topic: idB, Index: 1}: true}}
	for n, o := range at {
		req.Groups[0].Offsets = append(req.Groups[0].Offsets, copied.Offset{Partition: copied.Partition{Topic: idB, Index: int32(n)}, Offset: o, Metadata: "m"})
	}
	return req
}

func (r *rig) store(req *copied.Request) *got[[]copyResult] {
	return collect(r, func(rep *statelog.Reply[[]copyResult]) { r.m.storeCopies(req, []int{0}, rep) })
}

func (r *rig) wantCopy(what string, req *copied.Request, want copied.Result, committed ...int64) {
	r.t.Helper()
	if g := r.store(req); !g.done || g.err != nil || !reflect.DeepEqual(g.v[0].Result, want) {
		r.t.Errorf("%s: %+v, want %+v", what, g, want)
	}
	r.wantCommitted(what, "t", committed...)
}

func TestCopiedOffsetIsARecordOfKafka(t *testing.T) {
	r := mirrorRig(t)
	r.hold = true
	first, same := r.store(aRound(3, 4, 50)), r.store(aRound(3, 5, 50))
	wantWaiting(t, "round", first)
	wantWaiting(t, "round without a change", same)
	r.durable(nil)
	wantAnswer(t, "round without a change", same, nil)
	var v kmsg.OffsetCommitValue
	if err := v.ReadFrom(r.log[0].Value); err != nil || len(r.log) != 1 || v.Offset != 50 || v.LeaderEpoch != -1 || v.Metadata != "m" || v.TopicID != idB {
		t.Fatalf("%d records; the first is %+v (%v)", len(r.log), v, err)
	}
	if s, err := offsets.Decode(r.log[0].Key, r.log[0].Value); err != nil || *s.Offset.Copy != aRound(3, 4).Tag {
		t.Errorf("decoded %+v (%v)", s.Offset, err)
	}
}

func TestOlderRoundsAreRefused(t *testing.T) {
	r, older := mirrorRig(t), copied.Result{Refusal: copied.OlderRound}
	r.wantCopy("first", aRound(2, 5, 50, 60), copied.Result{Changed: 2}, 50, 60)
	r.wantCopy("unchanged", aRound(2, 7, 50, 60), copied.Result{}, 50, 60)
	r.wantCopy("older", aRound(2, 6, 90), older, 50, 60)
	last := aRound(2, 8, 50, 60)
	last.Last = true
	r.wantCopy("last", last, copied.Result{}, 50, 60)
	r.log = nil
	r.rewrite("g")
	r.trash("t", idB)
	r.reload()
	r.restore("t", idB)
	r.setState(metadata.MirrorCopying, "")
	r.reload()
	r.wantCopy("after cleaning, trash and loading", aRound(2, 7, 90), older, 50, 60)
	r.wantCopy("earlier controller", aRound(1, 99, 90), older, 50, 60)
	r.wantCopy("next controller", aRound(3, 1, 40, 60), copied.Result{Changed: 1}, 40, 60)
}

func TestRoundsLeaveWhatWasCommittedHere(t *testing.T) {
	r, own := mirrorRig(t), copied.Result{Own: 1}
	r.wantCopy("first", aRound(1, 1, 50, 60), copied.Result{Changed: 2}, 50, 60)
	r.commit("g", "", -1, "t", 0, 50)
	r.reload()
	r.wantCopy("committed here", aRound(1, 2, 51, 60), own, 50, 60)
	r.wantCopy("expired on the source", aRound(1, 3), copied.Result{}, 50, 60)
	wantAnswer(t, "delete", collect(r, func(rep *statelog.Reply[[][]error]) {
		r.m.deleteOffsets("g", []TopicPartitions{{Topic: "t", TopicID: idB, Partitions: []int32{0}}}, rep)
	}), nil)
	r.wantCopy("deleted here", aRound(1, 4, 52, 60), copied.Result{Changed: 1}, 52, 60)

	r.m.open.Add(7, offsets.Pending{Ref: offsets.Ref{Group: "g", Topic: "t"}})
	r.wantCopy("in a transaction", aRound(1, 5, 53, 60), own, 52, 60)
	r.m.endTransaction(7, false)
	r.wantCopy("aborted", aRound(1, 6, 53, 60), copied.Result{Changed: 1}, 53, 60)

	ids, _ := r.stable("g", 1)
	r.wantCopy("with a member", aRound(1, 7, 54), copied.Result{Refusal: copied.HasMembers}, 53, 60)
	r.leave("g", LeaveMember{MemberID: ids[0]})
	r.wantCopy("it has left", aRound(1, 8, 54, 60), copied.Result{Changed: 1}, 54, 60)
}

func TestCopiesThatTheSourceHasDeleted(t *testing.T) {
	r := mirrorRig(t)
	r.wantCopy("first", aRound(1, 1, 50, 60), copied.Result{Changed: 2}, 50, 60)
	partial := aRound(1, 2, copied.Keep)
	delete(partial.Complete, copied.Partition{Topic: idB, Index: 1})
	r.wantCopy("not known", partial, copied.Result{}, 50, 60)
	r.wantCopy("one is gone", aRound(1, 3, 50), copied.Result{Changed: 1}, 50, -1)
	r.wantCopy("both are gone", aRound(1, 4), copied.Result{Changed: 1}, -1, -1)
	r.wantState("g", Dead)
	if r.reload(); len(r.m.groups) != 0 || r.m.usage.memory.Used() != 0 {
		t.Errorf("%d groups and %d bytes are left", len(r.m.groups), r.m.usage.memory.Used())
	}
}

func TestLateRoundWritesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *rig, late *copied.Request)
		want   int64
	}{
		"step 1":       {func(r *rig, _ *copied.Request) { r.setState(metadata.MirrorClosing, metadata.CutOverFailover) }, 50},
		"paused":       {func(r *rig, _ *copied.Request) { r.setState(metadata.MirrorPaused, "") }, 50},
		"other mirror": {func(_ *rig, late *copied.Request) { late.Mirror = idA }, 50},
		"recopied":     {func(r *rig, _ *copied.Request) { r.recopy() }, -1},
	} {
		r, late := mirrorRig(t), aRound(1, 2, 90)
		r.store(aRound(1, 1, 50, 50))
		c.change(r, late)
		r.wantCopy(name, late, copied.Result{Closed: 1}, c.want, c.want)
	}
}

func TestRetentionBeginsAtTheCutOver(t *testing.T) {
	r := mirrorRig(t)
	r.store(aRound(1, 1, 50, 60))
	r.commit("g", "", -1, "t", 1, 61)
	wait := func(what string, d time.Duration, want ...int64) {
		t.Helper()
		r.pass(d)
		r.m.expire(100)
		r.wantCommitted(what, "t", want...)
	}
	wait("copying", 10*time.Hour, 50, 61)
	r.setState(metadata.MirrorClosing, metadata.CutOverPromote)
	wait("closing", 10*time.Hour, 50, 61)
	for n, p := range r.im.Topic("t").Partitions {
		r.change(&metadata.PartitionCutOver{Name: "t", TopicID: idB, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, TimestampMs: r.m.journal.NowMs()})
	}
	r.reload()
	wait("cut over", 59*time.Minute, 50, 61)
	wait("an hour later", time.Minute, -1, -1)
}

func TestCopiesRespectTheLimits(t *testing.T) {
	r := mirrorRig(t)
	r.store(aRound(1, 1, 50))
	r.limit(r.m.usage.memory.Used())
	r.wantCopy("existing offset", aRound(1, 2, 51), copied.Result{Changed: 1}, 51)
	for want, change := range map[error]func(g *copied.Group){
		errNoRoomForGroup:   func(g *copied.Group) { g.ID = "h" },
		ErrInvalidGroupID:   func(g *copied.Group) { g.ID = strings.Repeat("g", 1<<15) },
		ErrMetadataTooLarge: func(g *copied.Group) { g.Offsets[0].Metadata = strings.Repeat("m", 1<<15) },
	} {
		req := aRound(1, 3, 90)
		change(&req.Groups[0])
		r.wantCopy(want.Error(), req, copied.Result{Refusal: copied.Unavailable, Error: want.Error()}, 51)
	}
}

// copyMesh delivers all calls to one node.
type copyMesh struct {
	handler peer.CallHandler
	calls   atomic.Int64
	down    atomic.Bool
}

func (m *copyMesh) Handle(_ peer.Method, fn peer.CallHandler) { m.handler = fn }

func (m *copyMesh) Call(ctx context.Context, _ int32, _ peer.Method, payload []byte) ([]byte, error) {
	if m.calls.Add(1); m.down.Load() {
		return nil, peer.ErrUnreachable
	}
	return m.handler(ctx, nil, payload)
}

// Node 2 sends rounds to node 1, which coordinates all groups.
func TestCopyClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, mesh, ctx := mirrorRig(t), &copyMesh{}, t.Context()
		var im atomic.Pointer[metadata.Image]
		im.Store(r.im)
		c, stop := serve(t, Config{Image: im.Load}, newMemLog(0), 2)
		defer stop()
		(&CopyClient{NodeID: 1, Coordinator: c, Image: im.Load, Mesh: mesh}).Serve()
		client := &CopyClient{NodeID: 2, Image: func() *metadata.Image { return r.im }, Mesh: mesh}
		client.CreateWith(func(context.Context) error {
			r.create(TopicName, idA)
			next := r.im
			time.AfterFunc(time.Second, func() { im.Store(next) }) // node 1 learns about it later
			return nil
		})
		if got := client.Store(ctx, aRound(1, 1)); got[0].Refusal != copied.Accepted || r.im.Topic(TopicName) != nil {
			t.Fatalf("a round without offsets: %+v", got)
		}
		req := aRound(1, 2, 50, 60)
		for i := 1; i < 10_000; i++ {
			req.Groups = append(req.Groups, copied.Group{ID: fmt.Sprint("g\xff", i), Offsets: req.Groups[0].Offsets})
		}
		for i, result := range client.Store(ctx, req) {
			if result.Refusal != copied.Accepted || result.Changed != 2 {
				t.Fatalf("group %d: %+v", i, result)
			}
		}
		if _, err := c.Commit(ctx, CommitRequest{Group: "g", Generation: -1, Retention: -1, Offsets: []CommitOffset{{Topic: "t", TopicID: idB, Partition: 1}}}); err != nil {
			t.Fatal(err)
		}
		mesh.calls.Store(0)
		if got := client.Store(ctx, req); !reflect.DeepEqual(got[0], copied.Result{Own: 1}) || mesh.calls.Load() != 5 {
			t.Errorf("%+v after %d calls", got[0], mesh.calls.Load())
		}
		if own, err := client.CommittedHere(ctx, []uuid.UUID{idB}); err != nil || !reflect.DeepEqual(own, []OwnOffsets{{"g", idB, 1}}) {
			t.Errorf("committed here: %+v (%v)", own, err)
		}
		if ids, err := client.GroupsWithCopies(ctx, []uuid.UUID{idB}); err != nil || len(ids) != 10_000 {
			t.Errorf("%d groups with copies (%v)", len(ids), err)
		}

		mesh.down.Store(true)
		if got := client.Store(ctx, aRound(1, 3, 51)); got[0].Refusal != copied.Unavailable || got[0].Error == "" {
			t.Errorf("without a coordinator: %+v", got)
		}
		if _, err := client.CommittedHere(ctx, []uuid.UUID{idB}); !errors.Is(err, peer.ErrUnreachable) {
			t.Errorf("search without a coordinator: %v", err)
		}
		for whole := appendCopyRequest(callHeader(callStore, r.im), aRound(1, 4, 90)); len(whole) > 0; {
			whole = whole[:len(whole)-1]
			if _, err := mesh.handler(ctx, nil, whole); !errors.Is(err, errMalformedCall) {
				t.Errorf("the first %d bytes of a call: %v", len(whole), err)
			}
		}
	})
}

func TestRoundReportsAShareGroup(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		_, err := r.beat("g", share.JoinEpoch)
		r.want("join", err, nil)
		if got := r.c.storeCopies(r.Context(), aRound(1, 1, 50)); got[0].Refusal != copied.ShareGroup {
			r.Errorf("%+v", got)
		}
	})
}
