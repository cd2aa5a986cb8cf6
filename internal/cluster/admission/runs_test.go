package admission

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

func openRuns(t *testing.T, disk *vfs.Mem, id uuid.UUID) *Runs {
	t.Helper()
	r, err := OpenRuns(disk, "/", id, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestUnprovenMove(t *testing.T) {
	known := peer.Registration{Epoch: 5, Nonce: 50, Address: "old:1"}
	for name, tc := range map[string]struct {
		address string
		nonce   uint64
		marks   *peer.Marks
		want    bool
	}{
		"after a crash at the same address": {"old:1", 60, &peer.Marks{}, false},
		"after a crash":                     {"new:1", 60, &peer.Marks{}, true},
		"after a clean stop":                {"new:1", 60, &peer.Marks{Stopped: []uint64{50}}, false},
		"after clean stops of others":       {"new:1", 60, &peer.Marks{Stopped: []uint64{40, 55}}, true},
		"vouched for":                       {"new:1", 60, &peer.Marks{MovedFrom: "old:1"}, false},
		"vouched for an earlier move":       {"new:1", 60, &peer.Marks{MovedFrom: "older:1"}, true},
		"the registered process":            {"new:1", 50, &peer.Marks{}, false},
		"a move that this node has missed":  {"new:1", 80, &peer.Marks{Registered: peer.Registration{Epoch: 7, Nonce: 70, Address: "new:1"}}, false},
		"a run that this node has missed":   {"new:1", 80, &peer.Marks{Stopped: []uint64{50}, Registered: peer.Registration{Epoch: 7, Nonce: 70, Address: "old:1"}}, true},
		"a copy from before the last move":  {"new:1", 60, &peer.Marks{Registered: peer.Registration{Epoch: 3, Nonce: 30, Address: "new:1"}}, true},
	} {
		if _, got := unprovenMove(&peer.Hello{Address: tc.address, Nonce: tc.nonce, Marks: tc.marks}, known); got != tc.want {
			t.Errorf("%s: unproven is %t", name, got)
		}
	}
}

func TestTheStopOfTheRegisteredProcessStaysOnRecord(t *testing.T) {
	disk := vfs.NewMem()
	for nonce := uint64(1); nonce <= 3*maxStopped; nonce++ {
		if err := openRuns(t, disk, uuid.UUID{1}).MarkStopped(nonce, 2); err != nil {
			t.Fatal(err)
		}
	}
	if got := openRuns(t, disk, uuid.UUID{1}).Marks().Stopped; len(got) != maxStopped || !slices.Contains(got, 2) || !slices.Contains(got, 3*maxStopped) {
		t.Errorf("on record: %v", got)
	}
	if got := openRuns(t, disk, uuid.UUID{2}).Marks().Stopped; got != nil {
		t.Errorf("another disk id inherits %v", got)
	}
}

func TestCheckpointsOfOthers(t *testing.T) {
	r := openRuns(t, vfs.NewMem(), uuid.UUID{1})
	member := peer.Member{NodeID: 2, DiskID: uuid.UUID{2}}
	r.record(peer.Checkpoint{Member: member, Boot: 4, TimeMs: 100})
	r.record(peer.Checkpoint{Member: member, Boot: 4, TimeMs: 90}) // late
	for name, tc := range map[string]struct {
		hello   peer.Hello
		refused bool
	}{
		"the disk":           {peer.Hello{Member: member, Boot: 5, Marks: &peer.Marks{CheckpointMs: 100}}, false},
		"a snapshot":         {peer.Hello{Member: member, Boot: 5, Marks: &peer.Marks{CheckpointMs: 99}}, true},
		"a late greeting":    {peer.Hello{Member: member, Boot: 4, Marks: &peer.Marks{CheckpointMs: 99}}, false},
		"an earlier release": {peer.Hello{Member: member, Boot: 5}, false},
		"a new disk":         {peer.Hello{Member: peer.Member{NodeID: 2, DiskID: uuid.UUID{3}}, Boot: 5, Marks: &peer.Marks{}}, false},
	} {
		if err := r.check(&tc.hello); errors.Is(err, peer.ErrRefused) != tc.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
	for id := range int32(2 * maxOthers) {
		r.record(peer.Checkpoint{Member: peer.Member{NodeID: id}, TimeMs: time.Now().UnixMilli() + int64(id)})
	}
	if marks, err := json.Marshal(r.Marks()); err != nil || len(marks) > 32<<10 {
		t.Errorf("the marks take %d bytes, more than half of the largest greeting: %v", len(marks), err)
	}
	if _, newest := r.state.Others[2*maxOthers-1]; len(r.state.Others) != maxOthers || !newest {
		t.Errorf("%d nodes on record; the newest: %t", len(r.state.Others), newest)
	}
}

func TestCheckpointsFollowWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		r, mesh := openRuns(t, disk, uuid.UUID{1}), peer.New(peer.Options{Addr: func(int32) string { return "" }})
		mesh.SetPeers([]int32{2})
		var written atomic.Uint64
		ctx, stop := context.WithCancel(t.Context())
		go func() { _ = r.Run(ctx, mesh, written.Load) }()
		var last int64
		for _, step := range []struct {
			what         string
			writes, ends bool
		}{{"writes", true, false}, {"idles", false, false}, {"writes again", true, false}, {"writes and stops", true, true}} {
			if step.writes {
				written.Add(1)
			}
			if step.ends {
				stop()
			} else {
				time.Sleep(checkpointEvery)
			}
			synctest.Wait()
			now := openRuns(t, disk, uuid.UUID{1}).Marks().CheckpointMs
			if now > last != step.writes {
				t.Errorf("the node %s: checkpoint %d follows %d", step.what, now, last)
			}
			last = now
		}
		stop()
	})
}

// Damage to the file must neither prove a clean stop nor make the disk look like a snapshot.
func TestDamagedRuns(t *testing.T) {
	disk, before := vfs.NewMem(), time.Now().UnixMilli()
	if err := openRuns(t, disk, uuid.UUID{1}).MarkStopped(7, 7); err != nil {
		t.Fatal(err)
	}
	text, err := vfs.ReadFile(disk, "/"+datadir.RunsFile)
	if err != nil {
		t.Fatal(err)
	}
	for i := range text {
		damaged := slices.Clone(text)
		damaged[i] ^= 1
		if err := vfs.WriteFileAtomic(disk, "/"+datadir.RunsFile, damaged, 0o600); err != nil {
			t.Fatal(err)
		}
		if m := openRuns(t, disk, uuid.UUID{1}).Marks(); m.Stopped != nil || m.CheckpointMs < before {
			t.Errorf("byte %d: %+v", i, m)
		}
	}
}
