package owner

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	logs "github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Probe asks the leader of a partition about its log.
type Probe struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	// Before selects the batch: the one with the last offset of the log below Before.
	Before int64 `json:"before"`
}

// Local answers a Probe.
type Local struct {
	// Start is the local start, and End the log end.
	Start int64 `json:"start"`
	End   int64 `json:"end"`
	// Batch is nil if the log has none there. In a gap it is the next one (K1).
	Batch *Batch `json:"batch"`
	// Of the transactions that begin below Before and do not end there, Open tells whether one has no marker, and Aborted lists the
	// producers of the aborted ones.
	Open    bool    `json:"open,omitempty"`
	Aborted []int64 `json:"aborted,omitempty"`
}

// Batch identifies a record batch. The CRC covers its records, timestamps and producer, but not its epoch.
type Batch struct {
	Base  int64  `json:"base"`
	Last  int64  `json:"last"`
	CRC   uint32 `json:"crc"`
	Epoch int32  `json:"epoch"`
}

// BatchOf returns the Batch with this header.
func BatchOf(h recordbatch.Header) *Batch {
	return &Batch{Base: h.BaseOffset, Last: h.LastOffset(), CRC: h.CRC, Epoch: h.LeaderEpoch}
}

// same reports whether two batches have the same records at the same offsets. Two copies of a mirror give them different epochs (X2).
func (b *Batch) same(other *Batch) bool {
	return b.Base == other.Base && b.Last == other.Last && b.CRC == other.CRC
}

// Peers is both ends of peer.MethodClaim.
type Peers struct {
	NodeID   int32
	Mesh     *peer.Mesh
	Replicas *replica.Set
	Meta     *metalog.Log
	// Section is set if the node has a [store] section.
	Section bool
}

// question asks for the hash of an entry of the metadata log, unless it has a Probe or asks for Holdings.
type question struct {
	Entry    int64  `json:"entry,omitempty"`
	Probe    *Probe `json:"probe,omitempty"`
	Holdings bool   `json:"holdings,omitempty"`
}

type answer struct {
	Hash     Hash     `json:"hash"`
	Local    Local    `json:"local"`
	Holdings Holdings `json:"holdings,omitzero"`
}

// callWait bounds a call of another node.
const callWait = 10 * time.Second

// Serve makes this node answer.
func (p *Peers) Serve() { p.rpc().Serve() }

func (p *Peers) rpc() peer.RPC[question, answer] {
	return peer.RPC[question, answer]{Method: peer.MethodClaim, Mesh: p.Mesh, Self: p.NodeID, Within: callWait, Answer: p.answer}
}

// Hash returns the hash of a committed entry from the metadata log of a node.
func (p *Peers) Hash(ctx context.Context, node int32, offset int64) (Hash, error) {
	a, err := p.rpc().Ask(ctx, node, question{Entry: offset})
	return a.Hash, err
}

// Inspect asks a node about a log that it leads.
func (p *Peers) Inspect(ctx context.Context, node int32, probe Probe) (Local, error) {
	a, err := p.rpc().Ask(ctx, node, question{Probe: &probe})
	return a.Local, err
}

// Holdings asks a node what it has of the tiered partitions. It needs metadata.ForgetVersion.
func (p *Peers) Holdings(ctx context.Context, node int32) (Holdings, error) {
	a, err := p.rpc().Ask(ctx, node, question{Holdings: true})
	return a.Holdings, err
}

func (p *Peers) answer(_ context.Context, q question) (a answer, err error) {
	switch {
	case q.Holdings:
		a.Holdings = p.holdings()
	case q.Probe == nil:
		a.Hash, err = p.Kept(q.Entry)
	default:
		a.Local, err = p.inspect(*q.Probe)
	}
	return a, err
}

func (p *Peers) holdings() Holdings {
	h := Holdings{Section: p.Section, Starts: map[uuid.UUID]map[int32]int64{}}
	for _, r := range p.Replicas.All() {
		if id, log := r.ID(), r.Log(); r.Tiered() && log != nil && log.Fault() == nil {
			if h.Starts[id.Topic] == nil {
				h.Starts[id.Topic] = map[int32]int64{}
			}
			h.Starts[id.Topic][id.Partition] = log.Start()
		}
	}
	return h
}

func (p *Peers) inspect(probe Probe) (Local, error) {
	r := p.Replicas.Get(probe.Topic, probe.Partition)
	if r == nil || r.Leader() != p.NodeID {
		return Local{}, errors.New("it does not lead the partition")
	}
	l := Local{Start: r.Start(), End: r.End()}
	offset := min(probe.Before, l.End) - 1
	if offset < l.Start {
		return l, nil
	}
	data, err := r.Log().Read(nil, offset, l.End, 1, true)
	if err != nil || len(data) == 0 {
		return l, err
	}
	h, err := recordbatch.ParseHeader(data)
	if err != nil {
		return l, err
	}
	l.Batch = BatchOf(h)
	return l, l.findSpanning(r.Log(), offset+1)
}

// findSpanning sets Open and Aborted, in this order, so that a transaction that ends meanwhile is not taken for committed.
func (l *Local) findSpanning(log *logs.Log, end int64) error {
	l.Open = slices.ContainsFunc(log.OpenTransactions(), func(t logs.OpenTransaction) bool { return t.FirstOffset < end })
	aborted, err := log.Aborted(end-1, end)
	for _, a := range aborted {
		if a.Marker() >= end {
			l.Aborted = append(l.Aborted, a.ProducerID)
		}
	}
	return err
}
