package metaclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brokers without RecordTimes have to send a batch for each record whose age is wanted.
const (
	// One call of Groups begins no further fetch after ageFetchBytes or ageFetchTime.
	ageFetchBytes = 128 << 20
	ageFetchTime  = 20 * time.Second
	// ageFetchers is the number of concurrent fetches from one broker.
	ageFetchers = 8
	// ageSkipBytes is the size of the fetches that follow one without a record.
	ageSkipBytes = 256 << 10
)

var errAgeBytes = fmt.Errorf("its broker must send records for this, and the limit of %d MiB is used up; name fewer groups", ageFetchBytes>>20)

// ageFetcher finds the times of records by fetching them. It is safe for concurrent use.
type ageFetcher struct {
	client   *Client
	deadline time.Time
	left     atomic.Int64 // bytes
}

func newAgeFetcher(c *Client) *ageFetcher {
	f := &ageFetcher{client: c, deadline: time.Now().Add(ageFetchTime)}
	f.left.Store(ageFetchBytes)
	return f
}

// fetchedPartition has the searches of one partition. One fetch answers all that its batches cover.
type fetchedPartition struct {
	mu       sync.Mutex   // guards searches, and is held during a fetch
	searches []*ageSearch // in ascending order of their offsets
}

// search serves searches in their order, until a limit is reached.
func (f *ageFetcher) search(ctx context.Context, searches []*ageSearch, details kadm.TopicDetails) {
	ctx, cancel := context.WithDeadline(ctx, f.deadline)
	defer cancel()
	partitions := map[topicPartition]*fetchedPartition{}
	for id, some := range byPartition(searches) {
		partitions[id] = &fetchedPartition{searches: some}
	}
	var taken atomic.Int64
	var wg sync.WaitGroup
	for range min(ageFetchers, len(partitions)) {
		wg.Go(func() {
			for i := taken.Add(1) - 1; i < int64(len(searches)); i = taken.Add(1) - 1 {
				s := searches[i]
				f.serve(ctx, details[s.topic], partitions[s.topicPartition], s)
			}
		})
	}
	wg.Wait()
}

// serve fetches until one search is done.
func (f *ageFetcher) serve(ctx context.Context, t kadm.TopicDetail, p *fetchedPartition, s *ageSearch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maxBytes := int32(1) // brokers send the first batch whatever its size
	committed := true    // only then do they list the aborted transactions
	for from := s.from; !s.done; {
		if f.left.Load() <= 0 || ctx.Err() != nil {
			s.fail(cmp.Or(ctx.Err(), errAgeBytes))
			return
		}
		part, err := f.client.FetchBatches(ctx, t, s.partition, from, maxBytes, committed)
		if isDenied(err) {
			p.refuse(err)
		}
		if err != nil {
			s.fail(err)
			return
		}
		f.left.Add(-int64(len(part.RecordBatches)))
		next, err := p.answer(s, from, part)
		switch {
		case s.done:
		case err != nil:
			s.fail(err)
		case next >= part.HighWatermark:
			p.finishFrom(s)
		case next > from:
			from, maxBytes = next, ageSkipBytes
		case committed && from >= part.LastStableOffset: // behind an open transaction
			committed = false
		default:
			s.fail(errNoRecord)
		}
	}
}

// notBefore returns the searches that begin at the offset of s or later.
func (p *fetchedPartition) notBefore(s *ageSearch) []*ageSearch {
	i, _ := slices.BinarySearchFunc(p.searches, s.from, func(other *ageSearch, from int64) int { return cmp.Compare(other.from, from) })
	return p.searches[i:]
}

// answer completes s and later searches with the records of a response. There is no record between
// the offset of s and from. It returns the offset after the response.
func (p *fetchedPartition) answer(s *ageSearch, from int64, part *kmsg.FetchResponseTopicPartition) (next int64, err error) {
	opts := kgo.ProcessFetchPartitionOpts{Offset: from, Topic: s.topic, Partition: s.partition, IsolationLevel: kgo.ReadCommitted()}
	read, next := kgo.ProcessFetchPartition(opts, part, kgo.DefaultDecompressor(), nil)
	open := p.notBefore(s)
	for _, r := range read.Records {
		for ; len(open) > 0 && open[0].from <= r.Offset; open = open[1:] {
			if !open[0].done {
				open[0].foundAt(r.Timestamp.UnixMilli())
			}
		}
	}
	return next, read.Err
}

// finishFrom records that there is no record for s, and so none for later searches.
func (p *fetchedPartition) finishFrom(s *ageSearch) {
	for _, later := range p.notBefore(s) {
		later.done = true
	}
}

// refuse fails all open searches, because their fetches would be denied too.
func (p *fetchedPartition) refuse(err error) {
	for _, s := range p.searches {
		if !s.done {
			s.fail(err)
		}
	}
}
