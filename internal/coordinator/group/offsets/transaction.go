package offsets

import (
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Ref names an offset of a group.
type Ref struct {
	Group, Topic string
	Partition    int32
}

// Pending is an offset that takes effect when its transaction commits (T17).
type Pending struct {
	Ref
	Offset Offset
}

// Transactions holds the offsets of open transactions, of any groups.
type Transactions struct {
	account  func(group string, memory int64)
	memory   map[string]int64    // by group
	pending  map[int64][]Pending // by producer id, in the order of the log
	unstable map[Ref]int         // how many of them there are for an offset
}

// NewTransactions returns an empty table that reports changes of its memory to account.
func NewTransactions(account func(group string, memory int64)) *Transactions {
	return &Transactions{
		account:  account,
		memory:   map[string]int64{},
		pending:  map[int64][]Pending{},
		unstable: map[Ref]int{},
	}
}

// Memory returns the memory of a group's pending offsets. It is 0 only if there are none.
func (t *Transactions) Memory(group string) int64 { return t.memory[group] }

// charge counts the memory of a pending offset, or frees it if sign is -1.
func (t *Transactions) charge(p *Pending, sign int64) {
	memory := sign * pendingMemory(p.Group, p.Topic, p.Offset.Metadata)
	t.account(p.Group, memory)
	t.memory[p.Group] += memory
	if t.memory[p.Group] == 0 {
		delete(t.memory, p.Group)
	}
}

// AddBatch adds the offsets of a batch whose records were appended in a producer's transaction.
func (t *Transactions) AddBatch(producer int64, group string, b *Batch) {
	group = strings.Clone(group)
	for i := range b.commits {
		if c := &b.commits[i]; b.Results[i] == nil {
			t.Add(producer, Pending{Ref{group, strings.Clone(c.Topic), c.Partition}, b.offsets[i]})
		}
	}
}

// Add adds one offset to a producer's transaction.
func (t *Transactions) Add(producer int64, p Pending) {
	t.pending[producer] = append(t.pending[producer], p)
	t.unstable[p.Ref]++
	t.charge(&p, 1)
}

// End removes and returns the offsets of a producer's transaction. If it has committed, the caller passes each to Set.Commit.
func (t *Transactions) End(producer int64) []Pending {
	ended := t.pending[producer]
	for i := range ended {
		p := &ended[i]
		if t.unstable[p.Ref]--; t.unstable[p.Ref] == 0 {
			delete(t.unstable, p.Ref)
		}
		t.charge(p, -1)
	}
	delete(t.pending, producer)
	return ended
}

// Close discards all pending offsets.
func (t *Transactions) Close() {
	for producer := range t.pending {
		t.End(producer)
	}
}

// MarkUnstable marks the offsets of a group that an open transaction may change (T18).
func (t *Transactions) MarkUnstable(group string, topics []TopicOffsets) {
	if len(t.unstable) == 0 {
		return
	}
	for i := range topics {
		for k := range topics[i].Partitions {
			p := &topics[i].Partitions[k]
			p.Unstable = t.unstable[Ref{group, topics[i].Topic, p.Partition}] > 0
		}
	}
}

// pendingMemory estimates the memory of an offset in an open transaction.
func pendingMemory(group, topic, metadata string) int64 {
	const overhead = 400
	return int64(overhead + len(group) + len(topic) + len(metadata))
}

// Commit stores an offset whose transaction has committed, and sets p.Topic to the name under which it is stored.
func (s *Set) Commit(p *Pending) {
	if there, ok := s.Get(p.Topic, p.Partition); ok && !there.Topic.IsZero() && !p.Offset.Topic.IsZero() && there.Topic != p.Offset.Topic {
		p.Topic = metadata.TrashName(p.Offset.Topic) // another topic got the name while the transaction was open (B8)
	}
	s.put(p.Topic, p.Partition, p.Offset)
}
