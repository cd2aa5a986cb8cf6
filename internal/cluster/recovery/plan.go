package recovery

import (
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// ErrNotVoter is returned for a node to keep that is not another voter.
var ErrNotVoter = errors.New("not another voter")

// ErrChanged is returned if the directory has changed since the plan was read. Nothing was recovered.
var ErrChanged = errors.New("its metadata has changed since the plan was shown")

// Plan describes the recovery of a node's directory.
type Plan struct {
	Self      metadata.Voter
	ClusterID string
	// Offset is the last entry of the metadata log that the node has, and LastMs the time in Unix milliseconds when it was written there. What the
	// cluster has changed afterwards is lost.
	Offset, LastMs int64
	Epoch          uint64
	// FaultFrom is the offset from which entries may be missing because of damage, -1 for none.
	FaultFrom int64
	// Barred are the other voters. Their disks are refused from then on.
	Barred []metadata.Voter
	// Offline are the partitions whose in-sync replicas are all on barred disks, as topic-partition.
	Offline []string
	// Lost are those of them that have no replica on any other disk.
	Lost []string
	// HasStore is set if the cluster has an object store, which it may have to claim (S6).
	HasStore bool
}

// Read returns what Run would do to a directory, without changing it. keep are voters that have their disks and stay as observers. It returns
// a *vfs.LockedError if the node is running.
func Read(dir string, keep []int32) (*Plan, error) {
	lock, err := vfs.ShareDir(dir)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dir, err)
	}
	defer func() { _ = lock.Close() }()
	id, g, err := founding.ReadIdentity(vfs.OS, dir)
	if err != nil {
		return nil, err
	}
	log, err := metalog.ReadStopped(vfs.OS, filepath.Join(dir, datadir.Metadata), g.Log().Founders)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dir, err)
	}
	barred, err := others(log.Voters, id.Member(), keep)
	if err != nil {
		return nil, err
	}
	p := &Plan{Self: id.Member(), ClusterID: id.ClusterID, Offset: log.End - 1, LastMs: log.LastMs, Epoch: log.Epoch, FaultFrom: -1, Barred: barred}
	if log.Fault != nil {
		p.FaultFrom = log.Fault.From
	}
	p.HasStore = log.Image.Store() != nil
	p.Offline, p.Lost = affected(log.Image, ids(barred))
	return p, nil
}

// affected returns the partitions that have no in-sync replica without the disks of some nodes, and those that have no replica at all.
func affected(im *metadata.Image, barred []int32) (offline, lost []string) {
	remains := func(id int32) bool {
		n := im.Node(id)
		return !slices.Contains(barred, id) && (n == nil || !metadata.IsLostDisk(n.DiskID))
	}
	for t := range im.Topics() {
		for n, q := range t.Partitions {
			if slices.ContainsFunc(slices.Concat(q.ISR, q.ELR), remains) {
				continue
			}
			name := fmt.Sprintf("%s-%d", t.Label(), n)
			if offline = append(offline, name); !slices.ContainsFunc(q.Replicas, remains) {
				lost = append(lost, name)
			}
		}
	}
	return offline, lost
}

// others returns all voters except self and those to keep.
func others(voters []metadata.Voter, self metadata.Voter, keep []int32) ([]metadata.Voter, error) {
	rest := slices.DeleteFunc(slices.Clone(voters), func(v metadata.Voter) bool { return v == self })
	if len(rest) == 0 { // a repetition: the nodes to keep no longer vote
		return rest, nil
	}
	for _, id := range keep {
		i := slices.Index(ids(rest), id)
		if i < 0 {
			return nil, fmt.Errorf("node %d: %w", id, ErrNotVoter)
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return rest, nil
}

func ids(voters []metadata.Voter) []int32 {
	all := make([]int32, len(voters))
	for i, v := range voters {
		all[i] = v.NodeID
	}
	return all
}

// raftAddress returns the address at which others reach a node for elections: as registered, as admitted, or as it was founded.
func raftAddress(im *metadata.Image, g *founding.Genesis, id int32) string {
	if n := im.Node(id); n != nil {
		for _, e := range controller.EndpointsOf(im, n) {
			if e.Listener == metadata.ListenerRaft {
				return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
			}
		}
	}
	if f := g.Find(id); f != nil {
		return f.Raft
	}
	return ""
}
