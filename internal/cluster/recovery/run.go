package recovery

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Run makes the node of a directory the only voter of its cluster, and bars the disks of the other voters except those to keep. The node must
// not be running. It returns ErrChanged unless shown is still the plan.
func Run(dir string, keep []int32, shown *Plan) (err error) {
	lock, err := datadir.Lock(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	id, _, err := founding.ReadIdentity(vfs.OS, dir)
	if err != nil {
		return err
	}
	id, g, err := founding.OpenIdentity(vfs.OS, dir, id.NodeID) // counts as a start of the node
	if err != nil {
		return err
	}
	self := membership.Member{NodeID: id.NodeID, DiskID: id.DiskID}
	log := filepath.Join(dir, datadir.Metadata)
	stopped, err := metalog.ReadStopped(vfs.OS, log, g.Log().Founders)
	if err != nil {
		return err
	}
	barred, err := others(stopped.Voters, id.Member(), keep)
	if err != nil {
		return err
	}
	if id.Member() != shown.Self || stopped.End-1 != shown.Offset || stopped.Epoch != shown.Epoch || !slices.Equal(barred, shown.Barred) {
		return ErrChanged
	}
	epoch, err := metalog.TakeOver(metalog.Options{Dir: log, Self: id.Member(), Boot: id.Boot, Genesis: g.Log(), Logger: slog.New(slog.DiscardHandler)},
		func(im *metadata.Image) ([]metadata.Event, error) {
			self.Address = raftAddress(im, g, id.NodeID)
			return decide(im, id.Member(), barred, time.Now().UnixMilli())
		})
	if err != nil {
		return err
	}
	return membership.Recover(filepath.Join(dir, datadir.Raft), self, epoch)
}

// decide returns the events of a recovery. An operation that has ended records it for operators.
func decide(im *metadata.Image, self metadata.Voter, barred []metadata.Voter, nowMs int64) ([]metadata.Event, error) {
	if len(barred) == 0 {
		return nil, nil // a repetition
	}
	evs, err := controller.DecideLostDisks(im, ids(barred), nowMs)
	if err != nil {
		return nil, err
	}
	n := im.NextOperationID()
	return append(evs, &metadata.OperationStarted{ID: n, Kind: metadata.OperationRepair, Node: self.NodeID, Reason: "unsafe-recover", TimestampMs: nowMs},
		&metadata.OperationEnded{ID: n, State: metadata.OperationDone, TimestampMs: nowMs,
			Detail: fmt.Sprintf("node %d continued as the only voter; the disks of nodes %v are refused", self.NodeID, ids(barred))}), nil
}
