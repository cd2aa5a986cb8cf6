package txn

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// InitRequest asks for a producer id and epoch with which a producer may use a transactional id.
type InitRequest struct {
	ID      string
	Timeout time.Duration // after which an open transaction is aborted
	// ProducerID and Epoch are what the producer has already, or -1 for a new one.
	ProducerID int64
	Epoch      int16
}

// Producer is a producer id and epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

func (p Producer) ref() producerRef { return producerRef{p.ID, p.Epoch} }

// maxID is the maximum length of a stored string.
const maxID = 1<<15 - 1

func checkID(id string) error {
	if id == "" || len(id) > maxID {
		return ErrInvalidID
	}
	return nil
}

// Init gives a transactional id to a producer and fences the previous one. If the previous producer left a transaction open, Init aborts it
// and returns ErrConcurrent until it has ended.
func (c *Coordinator) Init(ctx context.Context, r InitRequest) (Producer, error) {
	if err := checkID(r.ID); err != nil {
		return Producer{}, err
	}
	if r.Timeout <= 0 || r.Timeout > min(c.o.MaxTimeout, math.MaxInt32*time.Millisecond) {
		return Producer{}, ErrInvalidTimeout
	}
	known := producerRef{r.ProducerID, r.Epoch}
	st, err := c.change(ctx, r.ID, true, func(_ *transaction, now *status, spare int64) (*status, error) {
		return now.initialize(known, int32(r.Timeout.Milliseconds()), spare, c.nowMs())
	})
	if err != nil {
		return Producer{}, err
	}
	return Producer{st.producer, st.epoch}, nil
}

// AddRequest adds partitions to a producer's transaction.
type AddRequest struct {
	ID         string
	Producer   Producer
	Partitions []Partition
	// TopicID is set by the leader of the only partition, which is about to append a batch.
	TopicID    uuid.UUID
	V2         bool   // the client gives each transaction an epoch of its own
	Connection uint64 // on which the request has arrived; larger for newer ones, 0 if it did not come from the producer
}

// Add adds partitions to the transaction, and begins it if necessary. It returns the start time of the transaction, which identifies it (T2). While the
// previous transaction is being completed, Add waits briefly, then it returns ErrConcurrent (T4).
func (c *Coordinator) Add(ctx context.Context, r AddRequest) (started int64, err error) {
	if err := checkID(r.ID); err != nil {
		return 0, err
	}
	return whenFree(ctx, func() (int64, error) { return c.add(ctx, &r) })
}

func (c *Coordinator) add(ctx context.Context, r *AddRequest) (started int64, err error) {
	st, err := c.change(ctx, r.ID, false, func(t *transaction, now *status, _ int64) (*status, error) {
		next, err := now.add(r.Producer.ref(), r.Partitions, r.V2, c.nowMs())
		if err == nil && len(r.Partitions) == 1 {
			if err := now.admit(c.o.Image(), r.TopicID, r.Partitions[0].Partition); err != nil {
				return now, err
			}
		}
		if err == nil && t != nil {
			t.connection = max(t.connection, r.Connection)
		}
		return next, err
	})
	if err != nil {
		return 0, err
	}
	return st.startedMs, nil
}

// Verify returns the start time of the producer's open transaction if the partition is part of it (T14). The transaction may be ending: its marker
// then prevents late appends.
func (c *Coordinator) Verify(ctx context.Context, id string, p Producer, partition Partition) (started int64, err error) {
	return c.verify(ctx, id, p, partition, uuid.UUID{})
}

// verify is Verify for the leader of the partition, which knows the id of the topic.
func (c *Coordinator) verify(ctx context.Context, id string, p Producer, partition Partition, topicID uuid.UUID) (started int64, err error) {
	s, err := c.shardOf(ctx, id)
	if err != nil {
		return 0, err
	}
	st, err := s.look(id)
	if err == nil {
		err = st.verify(p.ref(), partition)
	}
	if err == nil {
		err = st.admit(c.o.Image(), topicID, partition.Partition)
	}
	if err != nil {
		return 0, err
	}
	return st.startedMs, nil
}

// EndRequest decides the outcome of a transaction.
type EndRequest struct {
	ID         string
	Producer   Producer
	Commit     bool
	V2         bool
	Connection uint64 // as in AddRequest
}

// End decides the outcome of the transaction. The markers follow in the background. With protocol version 2 it returns the producer id and
// epoch to continue with. It returns ErrStaleConnection for a request that must not be answered.
func (c *Coordinator) End(ctx context.Context, r EndRequest) (Producer, error) {
	if err := checkID(r.ID); err != nil {
		return Producer{}, err
	}
	st, err := c.change(ctx, r.ID, false, func(t *transaction, now *status, spare int64) (*status, error) {
		if r.V2 {
			return now.endV2(r.Producer.ref(), r.Commit, spare, c.nowMs())
		}
		if t != nil && now.check(r.Producer.ref()) == nil && r.Connection != 0 && r.Connection < t.connection {
			return now, ErrStaleConnection
		}
		return now.end(r.Producer.ref(), r.Commit, c.nowMs())
	})
	if err != nil {
		return Producer{}, err
	}
	next := st.successor()
	return Producer{next.id, next.epoch}, nil
}

// change runs a decision on the shard of a transactional id, with a new producer id if it needs one.
func (c *Coordinator) change(ctx context.Context, id string, create bool, decide func(t *transaction, now *status, spare int64) (*status, error)) (*status, error) {
	s, err := c.shardOf(ctx, id)
	if err != nil {
		return nil, err
	}
	spare := noProducer
	for {
		st, err := s.change(id, create, func(t *transaction, now *status) (*status, error) { return decide(t, now, spare) })
		if errors.Is(err, errNeedsProducer) && spare < 0 {
			if spare, err = c.o.NewProducerID(ctx); err != nil {
				return nil, errors.Join(statelog.ErrLoading, err) // all clients retry after this error
			}
			continue
		}
		return st, err
	}
}

func (c *Coordinator) nowMs() int64 { return c.o.Clock.StampMs(time.Now()) }

// Description describes a transactional id. StartedMs is the start time of its last transaction, -1 for none.
type Description struct {
	ID         string
	State      State
	Producer   Producer
	Timeout    time.Duration
	StartedMs  int64
	Partitions []Partition
}

func (s *status) describe(id string) Description {
	d := Description{ID: id, State: s.state, Producer: Producer{s.producer, s.epoch}, Timeout: time.Duration(s.timeoutMs) * time.Millisecond,
		StartedMs: -1, Partitions: s.partitions}
	if s.state != Empty {
		d.StartedMs = s.startedMs
	}
	return d
}

// Describe returns the description of a transactional id, or ErrNotFound.
func (c *Coordinator) Describe(ctx context.Context, id string) (Description, error) {
	if err := checkID(id); err != nil {
		return Description{ID: id}, err
	}
	s, err := c.shardOf(ctx, id)
	if err != nil {
		return Description{ID: id}, err
	}
	st, err := s.look(id)
	switch {
	case st != nil:
		return st.describe(id), nil
	case err != nil:
		return Description{ID: id}, err
	}
	return Description{ID: id}, ErrNotFound
}

// Filter selects transactional ids. The zero value selects all.
type Filter struct {
	// OpenOnly selects the ids with an open transaction. Idle ids then cost nothing.
	OpenOnly bool
	// Keep selects among the others. It runs under a partition's lock, so it must be fast.
	Keep func(Description) bool
}

// List returns the selected transactional ids that this node coordinates, sorted. It returns
// statelog.ErrLoading if the list is incomplete.
func (c *Coordinator) List(f Filter) (all []Description, err error) {
	terms, err := c.host.Terms()
	for _, term := range terms {
		term.With(func(m *machine) { all = m.list(f, all) })
	}
	slices.SortFunc(all, func(a, b Description) int { return strings.Compare(a.ID, b.ID) })
	return all, err
}

// list appends the selected ids.
func (m *machine) list(f Filter, into []Description) []Description {
	candidates := m.txns
	if f.OpenOnly {
		candidates = m.active
	}
	for id, t := range candidates {
		if t.status == nil || (f.OpenOnly && !t.status.state.Open()) {
			continue
		}
		if d := t.status.describe(id); f.Keep == nil || f.Keep(d) {
			into = append(into, d)
		}
	}
	return into
}
