package admission

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// checkpointEvery is the least time between two checkpoints. A snapshot that is younger may go unnoticed.
	checkpointEvery = 5 * time.Second
	// notifyWithin bounds how long a node that does not answer delays a stop.
	notifyWithin = 200 * time.Millisecond
	maxStopped   = 8   // clean stops on record
	maxOthers    = 256 // nodes whose checkpoints are on record
)

// Runs keeps the marks that tell this node's disk from a copy that was taken while it ran, and those of the other nodes (H2).
//
// The boot history (M15) cannot do that: the copy has the same one as the disk after a crash. So a process records its clean stop. And while
// it writes to its logs it records checkpoints, of which it notifies the other nodes when they are durable. A disk that later shows an
// earlier checkpoint is a copy.
type Runs struct {
	fs     vfs.FS
	dir    string
	logger *slog.Logger

	writing sync.Mutex // held while the file is written; taken before mu
	mu      sync.Mutex // protects the rest
	state   datadir.Runs
	unsaved bool // state.Others has changed since the last write
}

// OpenRuns reads the marks of a disk.
func OpenRuns(fsys vfs.FS, dir string, disk uuid.UUID, logger *slog.Logger) (*Runs, error) {
	state, err := datadir.ReadRuns(fsys, dir, disk)
	if errors.Is(err, datadir.ErrRunsDamaged) { // no sign of a copy, and no reason to give up the disk
		logger.Warn("record of clean stops and checkpoints lost", "error", err)
		state.CheckpointMs = time.Now().UnixMilli()
	} else if err != nil {
		return nil, err
	}
	if state.Others == nil {
		state.Others = map[int32]datadir.Checkpoint{}
	}
	return &Runs{fs: fsys, dir: dir, logger: logger, state: state}, nil
}

// Marks returns the marks of this disk, for the greeting.
func (r *Runs) Marks() *peer.Marks {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := &peer.Marks{Stopped: r.state.Stopped, CheckpointMs: r.state.CheckpointMs}
	for id, c := range r.state.Others {
		m.Others = append(m.Others, peer.Checkpoint{Member: peer.Member{NodeID: id, DiskID: c.DiskID}, Boot: c.Boot, TimeMs: c.TimeMs})
	}
	return m
}

// Serve records the checkpoints of other nodes from now on.
func (r *Runs) Serve(mesh *peer.Mesh) {
	mesh.Handle(peer.MethodCheckpoint, func(_ context.Context, from *peer.Hello, payload []byte) ([]byte, error) {
		if len(payload) != 8 {
			return nil, fmt.Errorf("read checkpoint: %w: %d bytes", peer.ErrMalformed, len(payload))
		}
		r.record(peer.Checkpoint{Member: from.Member, Boot: from.Boot, TimeMs: int64(binary.BigEndian.Uint64(payload))})
		return nil, nil
	})
}

// record remembers a checkpoint, unless a later one of its disk is known.
func (r *Runs) record(c peer.Checkpoint) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, known := r.state.Others[c.Member.NodeID]
	if c.TimeMs == 0 || c.Member.DiskID == r.state.DiskID || last.DiskID == c.Member.DiskID && c.TimeMs <= last.TimeMs {
		return
	}
	if !known && len(r.state.Others) >= maxOthers { // most of them have left the cluster
		oldest := slices.MinFunc(slices.Collect(maps.Keys(r.state.Others)), func(a, b int32) int {
			return cmp.Compare(r.state.Others[a].TimeMs, r.state.Others[b].TimeMs)
		})
		delete(r.state.Others, oldest)
	}
	r.state.Others[c.Member.NodeID] = datadir.Checkpoint{DiskID: c.Member.DiskID, Boot: c.Boot, TimeMs: c.TimeMs}
	r.unsaved = true
}

// check refuses a process whose disk lacks a checkpoint that an earlier process has reported.
func (r *Runs) check(h *peer.Hello) error {
	r.mu.Lock()
	last := r.state.Others[h.Member.NodeID]
	r.mu.Unlock()
	if h.Marks == nil || last.DiskID != h.Member.DiskID || h.Boot <= last.Boot || h.Marks.CheckpointMs >= last.TimeMs {
		return nil
	}
	return refuse(peer.RefusedSnapshot, "the directory of node %d is an older copy, such as a snapshot: it lacks what the node had written by %s. "+
		"Start the node on its newest directory, or on an empty one and run: chronikctl cluster replace-disk %d",
		h.Member.NodeID, time.UnixMilli(last.TimeMs).UTC().Format(time.RFC3339), h.Member.NodeID)
}

// Run takes checkpoints until ctx is done, and a last one then. Call it only when this process is registered: a copy that is refused must not
// catch up with the original's checkpoints. written returns a number that grows with every write to the logs.
func (r *Runs) Run(ctx context.Context, mesh *peer.Mesh, written func() uint64) error {
	tick := time.NewTicker(checkpointEvery)
	defer tick.Stop()
	var covered uint64
	failing := false
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
		r.mu.Lock()
		unsaved := r.unsaved
		r.mu.Unlock()
		var err error
		if now := written(); now != covered && len(mesh.Peers()) > 0 {
			if err = r.Checkpoint(mesh); err == nil {
				covered = now
			}
		} else if unsaved {
			err = r.save(func(*datadir.Runs) {})
		}
		if err != nil && !failing { // such as on a full disk; it is retried
			r.logger.Warn("checkpoint not recorded", "error", err)
		}
		failing = err != nil
	}
	return nil
}

// Checkpoint records a checkpoint, and notifies the other nodes.
func (r *Runs) Checkpoint(mesh *peer.Mesh) error {
	if err := r.save(func(s *datadir.Runs) { s.CheckpointMs = max(s.CheckpointMs+1, time.Now().UnixMilli()) }); err != nil {
		return err
	}
	payload := binary.BigEndian.AppendUint64(nil, uint64(r.Marks().CheckpointMs))
	ctx, cancel := context.WithTimeout(context.Background(), notifyWithin)
	defer cancel()
	var wg sync.WaitGroup
	for _, p := range mesh.Peers() {
		wg.Go(func() { _, _ = mesh.Call(ctx, p.Node, peer.MethodCheckpoint, payload) }) // a node that is away reads it in the next greeting
	}
	wg.Wait()
	return nil
}

// MarkStopped records the clean stop of the process with a nonce, which must acknowledge nothing from now on. The stop of the last registered
// process stays on record, however many others follow.
func (r *Runs) MarkStopped(nonce, registered uint64) error {
	return r.save(func(s *datadir.Runs) {
		s.Stopped = append(slices.Clone(s.Stopped), nonce)
		if len(s.Stopped) > maxStopped {
			i := slices.IndexFunc(s.Stopped, func(n uint64) bool { return n != registered })
			s.Stopped = slices.Delete(s.Stopped, i, i+1)
		}
	})
}

// save writes the state with a change to this disk's own marks. Marks shows the change only when it is durable.
func (r *Runs) save(change func(*datadir.Runs)) error {
	r.writing.Lock()
	defer r.writing.Unlock()
	r.mu.Lock()
	next := r.state
	next.Others, r.unsaved = maps.Clone(next.Others), false
	r.mu.Unlock()
	change(&next)
	err := datadir.WriteRuns(r.fs, r.dir, next)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.unsaved = true
		return err
	}
	r.state.Stopped, r.state.CheckpointMs = next.Stopped, next.CheckpointMs
	return nil
}
