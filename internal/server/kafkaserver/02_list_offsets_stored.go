package kafkaserver

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the answers of ListOffsets for tiered topics (S14).

const (
	// searchWait is how long a request waits for the store, unless it has a timeout: that is honored up to longestSearch. Clients without
	// one give up after 10 s or more.
	searchWait    = 8 * time.Second
	longestSearch = 30 * time.Second
	// searchPause delays a failed search, because clients repeat it at once.
	searchPause = 250 * time.Millisecond
	// parallelSearches is how many partitions of one request are searched in the store at once.
	parallelSearches = 16
	// listOffsetsTimeout is the first version with a timeout.
	listOffsetsTimeout = 10
)

// searchesStore reports whether the answer for a partition may need a download.
func (s *Server) searchesStore(topic string, q *kmsg.ListOffsetsRequestTopicPartition) bool {
	if s.deps.Stored == nil || q.Timestamp < 0 && q.Timestamp != maxTimestampOffset {
		return false
	}
	rep, _ := s.leaderOf(topic, q.Partition, -1)
	return rep != nil && rep.Log() != nil && rep.Tiered()
}

// searchTimeout returns how long a request may wait for the store.
func searchTimeout(req *kmsg.ListOffsetsRequest) time.Duration {
	if req.Version < listOffsetsTimeout || req.TimeoutMillis <= 0 {
		return searchWait
	}
	return min(time.Duration(req.TimeoutMillis)*time.Millisecond, longestSearch)
}

// runSearches runs searches in parallel. Each reports whether the store has failed.
func runSearches(ctx context.Context, timeout time.Duration, searches []func(context.Context) bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var running sync.WaitGroup
	var paused sync.Once
	slots := make(chan struct{}, parallelSearches)
	for _, search := range searches {
		slots <- struct{}{}
		running.Go(func() {
			failed := search(ctx)
			if <-slots; failed {
				paused.Do(func() { _ = pause.For(ctx, searchPause) })
			}
		})
	}
	running.Wait()
}

// search finds a record by time, or the one with the largest timestamp, from the clients' log start on.
func (s *Server) search(ctx context.Context, rep *replica.Replica, timestamp int64) (found partition.TimeOffset, err error) {
	log := rep.Log()
	if s.deps.Stored != nil && rep.Tiered() {
		ctx, cancel := context.WithTimeout(ctx, longestSearch)
		defer cancel()
		if found, err = s.deps.Stored.Search(ctx, rep, log, timestamp); errors.Is(err, read.ErrStore) {
			err = kerr.KafkaStorageError // the cache reports the cause
		}
		return found, err
	}
	if timestamp == maxTimestampOffset {
		found, err = log.MaxTimestampFrom(rep.LogStart())
	} else {
		found, err = log.OffsetForTimeFrom(rep.LogStart(), timestamp)
	}
	if rep.Tiered() && rep.LogStart() < log.Start() { // this node lacks the [store] section, or tiering has just begun
		return found, kerr.KafkaStorageError
	}
	return found, err
}

// tierBound answers the special timestamps for the start of the log and the bounds of its tiers. It needs no download. The epoch of an
// offset that is not on disk is unknown: with a later one, a client could take a change of leader for a truncation.
func tierBound(rep *replica.Replica, timestamp int64) partition.TimeOffset {
	at := partition.TimeOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: -1}
	log := rep.Log()
	local, start, head := log.Start(), rep.LogStart(), rep.Head()
	switch {
	case timestamp == earliestOffset:
		at.Offset = start
	case timestamp == earliestLocalOffset:
		at.Offset = max(start, local)
	case !head.IsTiered(): // a backup is not a tier
	case timestamp == earliestPendingOffset:
		at.Offset = max(start, head.End)
	case head.Bytes > 0:
		at.Offset, at.LeaderEpoch = head.End-1, head.EndEpoch
		return at
	}
	if at.Offset >= local {
		at.LeaderEpoch = epochAt(log, at.Offset)
	}
	return at
}
