package torture

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
)

// This file adds a compacted topic to the load. At rest, it must contain the final value of each key and no deleted key.

const (
	tableTopic      = "table"
	tablePartitions = 2
	tableKeys       = 60
	tableEvery      = 8 * time.Millisecond
)

// tableConfigs make the topic compact small pieces, and forget tombstones during the run.
var tableConfigs = map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.05", "delete.retention.ms": "1500", "segment.bytes": "1048576"}

// table is the content that the compacted topic must have once all records are acknowledged. There is one producer, so the last record of
// a key is the last one that was sent.
type table struct {
	mu     sync.Mutex // guards the rest
	values map[string]string
	sent   int
}

// writeTable produces to the compacted topic.
func (l *load) writeTable() {
	configs := map[string]*string{}
	for k, v := range tableConfigs {
		configs[k] = &v
	}
	if _, err := kadm.NewClient(l.client()).CreateTopic(l.ctx, tablePartitions, 3, configs, tableTopic); err != nil {
		l.t.Fatal(err)
	}
	c := l.producer()
	r := rand.New(rand.NewPCG(l.seed, 3000))
	l.table.values = map[string]string{}
	l.done.Go(func() {
		for ; l.ctx.Err() == nil; pause.For(l.ctx, tableEvery) {
			if l.unanswered.Load() > 4*mostUnanswered {
				continue
			}
			l.whileSending(func() {
				n := r.Int32N(tableKeys)
				record := &kgo.Record{Topic: tableTopic, Partition: n % tablePartitions, Key: fmt.Appendf(nil, "key%d", n)}
				if r.IntN(4) > 0 {
					record.Value = fmt.Appendf(nil, "value%d", l.table.next())
				}
				l.table.set(record)
				l.produce(c, nil, record, func() {})
			})
		}
	})
}

func (x *table) next() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.sent++
	return x.sent
}

func (x *table) set(r *kgo.Record) {
	x.mu.Lock()
	defer x.mu.Unlock()
	put(x.values, r)
}

func put(values map[string]string, r *kgo.Record) {
	if r.Value == nil {
		delete(values, string(r.Key))
	} else {
		values[string(r.Key)] = string(r.Value)
	}
}

// check compares the records of the topic with what was written, and returns how many were removed.
func (x *table) check(records []*kgo.Record) (removed int64, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	got, ends := map[string]string{}, map[int32]int64{}
	for _, r := range records {
		put(got, r)
		ends[r.Partition] = r.Offset + 1
	}
	for _, end := range ends {
		removed += end
	}
	removed -= int64(len(records))
	if maps.Equal(got, x.values) {
		return removed, nil
	}
	for k, v := range x.values {
		if got[k] != v {
			return removed, fmt.Errorf("the compacted topic has %q for %s, written was %q", got[k], k, v)
		}
	}
	for k, v := range got {
		if _, ok := x.values[k]; !ok {
			return removed, fmt.Errorf("the compacted topic has %q for %s, which was deleted", v, k)
		}
	}
	return removed, nil
}
