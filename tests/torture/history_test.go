package torture

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/uuid"
)

// span is the offsets from one up to another, which is not included.
type span struct{ from, to int64 }

func (s span) has(offset int64) bool { return s.from <= offset && offset < s.to }

// digest identifies the content of a record.
type digest struct {
	key string
	sum uint32 // of the value
}

func digestOf(r *kgo.Record) digest {
	return digest{string(r.Key), crc32.Checksum(r.Value, castagnoli)}
}

// history is what a topic with one partition must hold. Unlike testcluster.Ledger, it knows
// discards and compaction. It is safe for concurrent use.
type history struct {
	compacted bool

	mu     sync.Mutex       // guards the rest
	kept   map[int64]digest // acknowledged and not discarded, by offset
	latest map[string]int64 // the last acknowledged offset of each key
	end    int64            // the offset after the last acknowledged record
	reused []int64          // offsets that were acknowledged out of order, or twice
}

func newHistory(compacted bool) *history {
	return &history{compacted: compacted, kept: map[int64]digest{}, latest: map[string]int64{}}
}

func (h *history) ack(r *kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r.Offset < h.end {
		h.reused = append(h.reused, r.Offset)
	}
	h.kept[r.Offset] = digestOf(r)
	h.latest[string(r.Key)] = r.Offset
	h.end = r.Offset + 1
}

// acked returns the offset after the last acknowledged record.
func (h *history) acked() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.end
}

// discard allows the records of a span to be missing, and returns the offsets that this is new for.
func (h *history) discard(s span) (lost []int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for offset := range h.kept {
		if s.has(offset) {
			if !h.superseded(offset) {
				lost = append(lost, offset)
			}
			delete(h.kept, offset)
		}
	}
	slices.Sort(lost)
	return lost
}

// superseded reports whether compaction may remove a record. mu is held.
func (h *history) superseded(offset int64) bool {
	return h.compacted && h.latest[h.kept[offset].key] > offset
}

// check compares a whole log with the records that were acknowledged below an offset.
func (h *history) check(records []*kgo.Record, below int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.reused) > 0 {
		return fmt.Errorf("offsets were acknowledged again: %v", h.reused)
	}
	read := map[int64]digest{}
	for _, r := range records {
		read[r.Offset] = digestOf(r)
	}
	var missing []int64
	for _, offset := range slices.Sorted(maps.Keys(h.kept)) {
		got, found := read[offset]
		if found && got != h.kept[offset] {
			return fmt.Errorf("the record at offset %d has changed", offset)
		}
		if !found && offset < below && !h.superseded(offset) {
			missing = append(missing, offset)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d acknowledged records from offset %d to %d are missing, and no discard named them",
			len(missing), missing[0], missing[len(missing)-1])
	}
	return nil
}

// located is the only partition of a topic.
type located struct {
	name     string
	id       uuid.UUID
	leader   int32
	replicas []int32
}

// locate asks where a topic is now. A mirrored topic has another id after a recopy.
func locate(ctx context.Context, c *kgo.Client, name string) (located, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return located{}, err
	}
	t := resp.Topics[0]
	if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
		return located{}, err
	}
	p := t.Partitions[0]
	if p.Leader < 0 {
		return located{}, kerr.LeaderNotAvailable
	}
	return located{name: name, id: t.TopicID, leader: p.Leader, replicas: p.Replicas}, nil
}

// consume reads a topic from offset 0 up to end, which its high watermark must have reached. Unlike
// testcluster.ReadAll, it returns the first error of a fetch, and ends after a gap too.
func consume(ctx context.Context, c *kgo.Client, name string, end int64) (all []*kgo.Record, err error) {
	at, err := locate(ctx, c, name)
	if err != nil {
		return nil, fmt.Errorf("locate %s: %w", name, err)
	}
	for next := int64(0); next < end; {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = next
		p.PartitionMaxBytes = 8 << 20
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes = 1
		req.MaxWaitMillis = 100
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: name, TopicID: at.id, Partitions: []kmsg.FetchRequestTopicPartition{p}},
		}
		resp, err := req.RequestWith(ctx, c.Broker(int(at.leader)))
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			return nil, fmt.Errorf("fetch %s from node %d: %w", name, at.leader, err)
		}
		answer := &resp.Topics[0].Partitions[0]
		options := kgo.ProcessFetchPartitionOpts{Topic: name, Offset: next}
		fetched, after := kgo.ProcessFetchPartition(options, answer, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return nil, fmt.Errorf("fetch %s at %d from node %d: %w", name, next, at.leader, fetched.Err)
		}
		if answer.HighWatermark < end {
			return nil, fmt.Errorf("%s ends at %d instead of %d", name, answer.HighWatermark, end)
		}
		all = append(all, fetched.Records...)
		next = after
	}
	return all, nil
}

func TestHistoryFindsEachViolation(t *testing.T) {
	record := func(offset int64, key, value string) *kgo.Record {
		return &kgo.Record{Offset: offset, Key: []byte(key), Value: []byte(value)}
	}
	a, b, c := record(0, "k", "a"), record(1, "j", "b"), record(2, "k", "c")
	for name, tt := range map[string]struct {
		compacted bool
		discarded span
		again     *kgo.Record
		read      []*kgo.Record
		want      string
	}{
		"whole":             {read: []*kgo.Record{a, b, c}},
		"missing":           {read: []*kgo.Record{b, c}, want: "missing"},
		"changed":           {read: []*kgo.Record{a, record(1, "j", "x"), c}, want: "changed"},
		"reused":            {again: c, read: []*kgo.Record{a, b, c}, want: "again"},
		"discarded":         {discarded: span{1, 2}, read: []*kgo.Record{a, c}},
		"more than named":   {discarded: span{1, 2}, read: []*kgo.Record{a}, want: "missing"},
		"compacted":         {compacted: true, read: []*kgo.Record{b, c}},
		"last value of key": {compacted: true, read: []*kgo.Record{a, b}, want: "missing"},
	} {
		h := newHistory(tt.compacted)
		for _, r := range []*kgo.Record{a, b, c, tt.again} {
			if r != nil {
				h.ack(r)
			}
		}
		h.discard(tt.discarded)
		err := h.check(tt.read, h.acked())
		if (err == nil) != (tt.want == "") || !strings.Contains(fmt.Sprint(err), tt.want) {
			t.Errorf("%s: got %v, want %q", name, err, tt.want)
		}
	}
}
