package bench

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Integrity is the result of reading all records back.
type Integrity struct {
	Verified     bool  `json:"verified"`
	Acknowledged int64 `json:"acknowledged"`
	Read         int64 `json:"read"`
	Lost         int64 `json:"lost"`       // acknowledged but not found
	Duplicated   int64 `json:"duplicated"` // found more than once
	Reordered    int64 `json:"reordered"`  // found after a later record of the same producer in the same partition
	Corrupt      int64 `json:"corrupt"`
	// Unacknowledged records were found although they were not acknowledged, which is allowed.
	Unacknowledged int64 `json:"unacknowledged"`
	Foreign        int64 `json:"foreign"` // written by other runs or other tools
	// Compacted records were acknowledged and not found, because the topic is compacted and has a later record with their key.
	Compacted int64 `json:"compacted,omitempty"`
}

// bad reports whether an acknowledged record is lost, duplicated, reordered or corrupt.
func (i Integrity) bad() bool { return i.Lost+i.Duplicated+i.Reordered+i.Corrupt > 0 }

// compaction describes what compaction removed, or returns "".
func (i Integrity) compaction() string {
	if i.Compacted == 0 {
		return ""
	}
	return fmt.Sprintf("; %s older ones were compacted, and the latest of every key is there", cli.Count(i.Compacted))
}

// checker checks records while they are read back.
type checker struct {
	run    uint64
	seen   []bitset         // by producer
	latest [][]int64        // by partition and producer: the highest sequence so far, plus one
	keys   map[string]int64 // of a compacted topic: the offset after the last record with a key
	result Integrity
}

func newChecker(run uint64, partitions, producers int) *checker {
	return &checker{run: run, seen: make([]bitset, producers), latest: make([][]int64, partitions)}
}

func (r *run) newChecker(producers int) *checker {
	c := newChecker(r.id, r.partitions, producers)
	if r.compacted {
		c.keys = map[string]int64{}
	}
	return c
}

// take checks a record. It returns its header and true if it belongs to this run.
func (c *checker) take(rec *kgo.Record) (header, bool) {
	partition := rec.Partition
	c.result.Read++
	if c.keys != nil {
		c.keys[string(rec.Key)] = max(c.keys[string(rec.Key)], rec.Offset+1)
	}
	h, state := readHeader(rec.Value)
	switch {
	case state == payloadForeign || state == payloadGood && h.run != c.run:
		c.result.Foreign++
		return h, false
	case state == payloadCorrupt || int(h.producer) >= len(c.seen) || h.seq > 1<<40 || int(partition) >= len(c.latest):
		c.result.Corrupt++
		return h, false
	}
	if !c.seen[h.producer].set(h.seq) {
		c.result.Duplicated++
		return h, true
	}
	latest := c.latest[partition]
	if latest == nil {
		latest = make([]int64, len(c.seen))
		c.latest[partition] = latest
	}
	if int64(h.seq) < latest[h.producer] {
		c.result.Reordered++
	} else {
		latest[h.producer] = int64(h.seq) + 1
	}
	return h, true
}

// finish compares the records with the acknowledged ones. latest contains those that a compacted topic must keep; it is nil for others.
func (c *checker) finish(ledgers []*ledger, latest latestKeys) Integrity {
	r := c.result
	r.Verified = true
	for i, l := range ledgers {
		for seq := uint64(0); seq < l.sent; seq++ {
			acked, seen := l.acked.has(seq), c.seen[i].has(seq)
			switch {
			case acked && !seen:
				r.Lost++
			case seen && !acked:
				r.Unacknowledged++
			}
			if acked {
				r.Acknowledged++
			}
		}
	}
	if latest != nil {
		missing := r.Lost
		r.Lost = c.lostKeys(latest)
		r.Compacted = missing - r.Lost
	}
	return r
}
