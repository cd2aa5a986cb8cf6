package datadir

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Batch describes one batch of a log.
type Batch = partition.BatchSum

// Log is the log of one replica.
type Log struct {
	Topic       uuid.UUID
	Partition   int32
	Start, End  int64
	SegmentEnd  int64 // records below are in segments, the others in the write-ahead log
	Committed   int64 // a lower bound of the high watermark; more records may be committed
	LeaderEpoch int32
	Batches     []Batch // from Start up to the first unreadable one
	Err         error   // the reason if not all batches could be read

	Points partition.CleanPoints
	Digest uint64 // of the records with a value from Start to the clean point
}

// Partitions is the partition data in a data directory.
type Partitions struct {
	Identity Identity
	Torn     bool // the last write is incomplete; nothing in it was acknowledged
	Logs     []Log

	WALDamaged bool // see partition.Inspection
}

// ReadPartitions reads the logs that want selects from the data directory of a stopped node. It returns a *vfs.LockedError if the node is running.
func ReadPartitions(dataDir string, want func(topic uuid.UUID, n int32) bool) (*Partitions, error) {
	id, err := Identify(dataDir)
	if err != nil {
		return nil, err
	}
	d := &Partitions{Identity: id}
	lock, err := vfs.ShareDir(dataDir)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dataDir, err)
	}
	defer func() { _ = lock.Close() }()
	in, err := partition.Inspect(vfs.OS, dataDir)
	if err != nil {
		return nil, fmt.Errorf("read directory %s: %w", dataDir, err)
	}
	d.Torn = in.Torn
	d.WALDamaged = in.WALDamaged
	for i := range in.Logs {
		r := &in.Logs[i]
		if !want(r.ID.Topic, r.ID.Partition) {
			continue
		}
		l := Log{Topic: r.ID.Topic, Partition: r.ID.Partition, Start: r.Start, End: r.End, SegmentEnd: r.SegmentEnd, Committed: r.HighWatermark, LeaderEpoch: r.LeaderEpoch, Points: r.Points}
		l.Err = r.Batches(func(b Batch) error {
			l.Batches = append(l.Batches, b)
			return nil
		})
		if l.Err == nil {
			l.Digest, l.Err = r.Digest()
		}
		d.Logs = append(d.Logs, l)
	}
	return d, nil
}

// Identify returns the identity of the data directory of a stopped or running node.
func Identify(dataDir string) (Identity, error) {
	id, err := ReadIdentity(vfs.OS, dataDir)
	if errors.Is(err, fs.ErrNotExist) {
		return id, fmt.Errorf("read directory %s: it is not the data directory of a node: it has no %s", dataDir, IdentityFile)
	}
	if err != nil {
		return id, fmt.Errorf("read directory %s: %w", dataDir, err)
	}
	return id, nil
}
