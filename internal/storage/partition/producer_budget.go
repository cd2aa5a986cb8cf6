package partition

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file keeps the producers of all partitions within StoreOptions.ProducerBudget.
//
// A partition accepts any sequence from a producer that it has evicted, so a retry may be appended twice. Producers that are no longer
// active therefore go first, wherever they are. If that is not enough, the topics with the most producers lose their least recently used
// ones: a flood of ids in one topic does not affect a topic that needs less memory.

const (
	// defaultProducerBytes is the size of the default of StoreOptions.ProducerBudget.
	defaultProducerBytes = 128 << 20
	// A round of evictions frees 1/evictShare of the budget. It visits every log, and this spreads the cost over many producers.
	evictShare = 16
	// evictionLogEvery is the shortest interval between two warnings.
	evictionLogEvery = time.Minute
)

// producerBudget counts the memory of the producers on a node. It is safe for concurrent use.
type producerBudget struct {
	*budget.Budget
	wake chan struct{} // capacity 1: a round of evictions or a warning is due

	grown         atomic.Int64 // since the last round, which frees nothing if all producers have open transactions
	evictedActive atomic.Int64
	warning       atomic.Pointer[eviction] // is about to be logged, or was within evictionLogEvery
}

// eviction describes the eviction of an active producer.
type eviction struct {
	id    ID
	limit string // "partition" or "node"
}

// ProducerStats describes the state of idempotent and transactional producers on a node.
type ProducerStats struct {
	Bytes, MaxBytes int64
	// Evicted counts the producers that a partition forgot before they expired. EvictedActive counts those of them that had appended in
	// the 15 minutes before. Only Evicted includes the replay at the start.
	Evicted, EvictedActive int64
}

// ProducerStats returns the current values.
func (s *Store) ProducerStats() ProducerStats {
	b := &s.producers
	u := b.Usage()
	return ProducerStats{Bytes: u.UsedBytes, MaxBytes: u.LimitBytes, Evicted: u.Evicted, EvictedActive: b.evictedActive.Load()}
}

// charge adds n bytes, which may be negative.
func (b *producerBudget) charge(n int64) {
	b.Charge("", n)
	if n > 0 {
		b.grown.Add(n)
		if b.due() {
			signal(b.wake)
		}
	}
}

func (b *producerBudget) due() bool {
	return b.Used() > b.Limit() && b.grown.Load() >= b.Limit()/evictShare
}

// evict removes a producer, and returns the bytes that it took. The caller holds mu.
func (l *Log) evict(p *producer, nowMs int64, limit string) int64 {
	b := &l.store.producers
	l.producers.forget(p)
	l.producers.settle()
	b.Evicted(1)
	if p.active(nowMs) && l.store.wal != nil { // a replay takes every producer in the WAL for active
		b.evictedActive.Add(1)
		if b.warning.Load() == nil && b.warning.CompareAndSwap(nil, &eviction{l.id, limit}) {
			signal(b.wake)
		}
	}
	return p.bytes()
}

// admitProducer makes room for a producer that the partition may not know yet. The caller holds mu.
func (l *Log) admitProducer(id, nowMs int64) {
	t := l.producers
	if len(t.m) < l.store.opts.MaxProducers || t.m[id] != nil {
		return
	}
	if p := t.victim(nowMs); p != nil {
		l.evict(p, nowMs, "partition")
	}
}

// runEviction evicts producers whenever they exceed the budget, and warns of evictions, until ctx ends.
func (s *Store) runEviction(ctx context.Context) {
	b := &s.producers
	var muted <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-muted:
			muted = nil
			b.warning.Store(nil)
		case <-b.wake:
			s.evictProducers()
		}
		if e := b.warning.Load(); e != nil && muted == nil {
			muted = time.After(evictionLogEvery)
			s.logger.Warn("too many producer ids: evicting active producers, whose retries may be appended twice", "partition", e.id.String(),
				"limit", e.limit, "bytes", b.Used(), "max_bytes", b.Limit(), "evicted", b.evictedActive.Load())
		}
	}
}

// evictProducers runs a round of evictions if one is due. The caller holds no lock.
func (s *Store) evictProducers() {
	b := &s.producers
	if !b.due() {
		return
	}
	b.grown.Store(0)
	nowMs, need := s.opts.Now().UnixMilli(), b.Used()-b.Limit()+b.Limit()/evictShare
	var all []*victimLog
	for _, l := range s.All() {
		v := &victimLog{log: l}
		l.mu.Lock()
		if v.refresh(nowMs) {
			all = append(all, v)
		}
		l.mu.Unlock()
	}
	if need -= evictOldest(all, need, nowMs, nowMs-activeMs); need <= 0 {
		return
	}
	topics := byTopic(all)
	share := fairShare(topics, need)
	for _, t := range topics {
		evictOldest(t.logs, t.bytes-share, nowMs, math.MaxInt64)
	}
}

// victimLog is a log during a round of evictions.
type victimLog struct {
	log    *Log
	seenMs int64 // of its next victim
	bytes  int64 // of the producers that may be evicted, roughly
}

// refresh updates the fields, and reports whether the log has a producer to evict. The caller holds the log's mu.
func (v *victimLog) refresh(nowMs int64) bool {
	t := v.log.producers
	p := t.victim(nowMs)
	if p == nil {
		v.bytes = 0
		return false
	}
	v.seenMs, v.bytes = p.seenMs, t.bytes*int64(len(t.m)-len(t.open))/int64(len(t.m))
	return true
}

// evictOldest frees need bytes by evicting the least recently used producers of logs, but none that was used at or after beforeMs. It returns
// the bytes freed.
func evictOldest(logs []*victimLog, need, nowMs, beforeMs int64) (freed int64) {
	if need <= 0 {
		return 0
	}
	h := victimHeap(slices.Clone(logs))
	heap.Init(&h)
	for len(h) > 0 && freed < need && h[0].seenMs < beforeMs {
		v := h[0]
		v.log.mu.Lock()
		if p := v.log.producers.victim(nowMs); p != nil && p.seenMs <= v.seenMs { // otherwise the victim has appended in the meantime
			freed += v.log.evict(p, nowMs, "node")
		}
		more := v.refresh(nowMs)
		v.log.mu.Unlock()
		if more {
			heap.Fix(&h, 0)
		} else {
			heap.Pop(&h)
		}
	}
	return freed
}

// victimTopic contains the logs of one topic.
type victimTopic struct {
	logs  []*victimLog
	bytes int64
}

// byTopic groups logs by topic, the largest first.
func byTopic(logs []*victimLog) []victimTopic {
	var topics []victimTopic
	index := map[uuid.UUID]int{}
	for _, v := range logs {
		i, ok := index[v.log.id.Topic]
		if !ok {
			i, topics = len(topics), append(topics, victimTopic{})
			index[v.log.id.Topic] = i
		}
		topics[i].logs = append(topics[i].logs, v)
		topics[i].bytes += v.bytes
	}
	slices.SortFunc(topics, func(a, b victimTopic) int { return cmp.Compare(b.bytes, a.bytes) })
	return topics
}

// fairShare returns the size to which the largest topics must shrink to free need bytes.
func fairShare(topics []victimTopic, need int64) int64 {
	var sum int64
	for i, t := range topics {
		sum += t.bytes
		if share := (sum - need) / int64(i+1); i+1 == len(topics) || share >= topics[i+1].bytes {
			return max(share, 0)
		}
	}
	return 0
}

// victimHeap orders logs by the last use of their next victims. Ties, as after a replay, go against the larger log.
type victimHeap []*victimLog

func (h victimHeap) Len() int      { return len(h) }
func (h victimHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h victimHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].seenMs, h[j].seenMs), cmp.Compare(h[j].bytes, h[i].bytes)) < 0
}

// Push implements heap.Interface.
func (h *victimHeap) Push(x any) { *h = append(*h, x.(*victimLog)) }

// Pop implements heap.Interface.
func (h *victimHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// CountProducers returns how many states Log.Producers would return.
func CountProducers(l *Log) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.producers == nil {
		return 0
	}
	return len(l.producers.m)
}
