package kafkaserver

import (
	"errors"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

// This file serves the records of tiered topics that only the store has (S12, S13). A fetch never waits for a download if it has other
// records. Stored records are copied into the response, which is then not streamed: a client that does not read holds nothing of the cache.

const (
	// storeWait is the least that a fetch without any records waits for a download, whatever its own limits. Some clients take an empty
	// response for the end (H11), and others repeat it at once.
	storeWait = 500 * time.Millisecond
	// storedMax bounds the stored records of a response, and mixedMax all its records, except for the first batch.
	storedMax = 8<<20 - 256<<10
	mixedMax  = 16<<20 - 256<<10
	// fetchStorageError is the first version of Fetch whose clients retry KAFKA_STORAGE_ERROR.
	fetchStorageError = 6
)

// storedReads is a connection's use of the store.
type storedReads struct {
	reader read.Reader
	wake   func() // nil before the first use
	ready  bool   // a partition of the current fetch has stored records to send
	awaits bool   // the fetch has no records, and some are to come from the store
}

// belowDisk handles an offset below the local start. It returns false if that is simply out of range.
func (p *fetchPart) belowDisk(s *Server, q *fetchQuery, hw, start int64) bool {
	switch {
	case p.follows && s.image().Store() != nil: // its metadata may not show yet that the topic is tiered
		if s.rackAware && q.rack != "" && p.state.Leader != metadata.NoLeader && p.state.Leader != s.deps.NodeID {
			// franz-go stays with a preferred replica after an error, for up to 30 minutes, unless the leader epoch changes.
			p.settle(hw, -1, nil)
			p.preferred = p.state.Leader
		} else {
			p.settle(-1, -1, replica.ErrNotLeader)
		}
	case p.offset >= start:
		// The client's last epoch is not checked: stored records are never truncated, and the lineage on disk begins after them.
		p.settle(hw, start, nil)
		p.stable, p.stored = p.replica.LastStableOffset(), true
	default:
		return false
	}
	p.lookedEpoch = -1
	return true
}

// poll asks for the stored records of a partition.
func (f *fetcher) poll(s *Server, p *fetchPart) {
	q := &f.query
	if s.deps.Stored == nil { // this node lacks the [store] section
		p.settle(-1, -1, storeFailed(q.version))
		return
	}
	if f.store.wake == nil {
		if f.waiter == nil {
			f.waiter = replica.NewFetchWaiter()
		}
		woken := f.waiter.C
		f.store.reader, f.store.wake = s.deps.Stored.Reader(f), func() {
			select {
			case woken <- struct{}{}:
			default:
			}
		}
	}
	if p.offset >= p.limit(q) {
		return
	}
	bytes, err := f.store.reader.Poll(p.replica, p.offset, f.store.wake)
	if err != nil {
		p.settle(-1, -1, storeFailed(q.version))
	}
	p.available = int64(bytes)
	f.store.ready = f.store.ready || bytes > 0
}

// storeFailed returns an error that clients of a version retry at the same offset (S13).
func storeFailed(version int16) error {
	if version < fetchStorageError {
		return kerr.NotLeaderForPartition
	}
	return kerr.KafkaStorageError
}

// start starts the downloads that poll has asked for.
func (r *storedReads) start() {
	if r.wake != nil {
		r.reader.Start()
	}
}

// close gives up the connection's blocks.
func (r *storedReads) close() {
	if r.wake != nil {
		r.reader.Close()
	}
}

// limitStored shares storedMax among the partitions with stored records, which leaves room for those with local ones.
func (f *fetcher) limitStored() {
	left := int64(storedMax)
	for i := range f.parts {
		if p := &f.parts[i]; p.stored {
			p.available = min(p.available, left)
			p.maxBytes = int32(min(int64(max(p.maxBytes, 0)), p.available))
			left -= int64(p.maxBytes)
		}
	}
}

// appendStored encodes the head and the stored records of a partition.
func (f *fetcher) appendStored(b []byte, p *fetchPart, maxBytes int, first bool) []byte {
	q := &f.query
	limit := p.limit(q)
	lease := f.store.reader.Take(p.replica,
		read.Want{From: p.offset, Until: limit, Limit: limit, MaxBytes: maxBytes, MinOne: first, Committed: q.committed})
	defer f.store.reader.Release(&lease, true)
	for _, t := range lease.Aborted {
		p.aborted = append(p.aborted, partition.AbortedTransaction{ProducerID: t.ProducerID, FirstOffset: t.First})
	}
	p.sent, p.sentRecords = len(lease.Batches), recordbatch.CountRecords(lease.Batches)
	b = appendBytesLength(p.appendHead(b, q), p.sent, q.version >= fetchFlexible)
	return append(b, lease.Batches...)
}

// failRead sets the result of a local read that has failed. If the records have left the disk since the last look, they are not out of
// range (S13): the next fetch gets them from the store.
func (p *fetchPart) failRead(s *Server, err error) {
	if p.replica == nil {
		p.settle(-1, -1, err)
		return
	}
	if errors.Is(err, partition.ErrOutOfRange) && !p.follows && p.offset < p.replica.Start() && p.offset >= p.replica.LogStart() {
		p.available, p.aborted, p.stop = 0, nil, 0
		return
	}
	p.settle(-1, -1, s.refusal(p.replica, p.lookedEpoch, err))
}
