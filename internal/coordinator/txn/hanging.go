package txn

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// searchTimeout bounds the search for a producer's transaction at all coordinators.
const searchTimeout = 5 * time.Second

// Producers are the producers of a partition that this node leads. partition.Log implements it.
type Producers interface {
	Progress(producerID int64) partition.Progress
	Pause(producerID int64) (resume func())
}

// EndHanging appends the markers of a tool to partitions that this node leads, but only where they end a transaction that no coordinator has
// open (T20). Otherwise its producer could commit a transaction whose records were discarded.
//
// It returns an outcome for each partition: nil if the marker is committed or nothing was open, ErrConcurrent if the transaction is in use, and
// statelog.ErrNotAvailable if some coordinator did not answer.
func (c *Client) EndHanging(ctx context.Context, ends *Participant, m *Markers, producersOf func(MarkerPartition) (Producers, error)) []error {
	errs := make([]error, len(m.Partitions))
	if len(errs) == 0 {
		return errs
	}
	logs, before := make([]Producers, len(errs)), make([]partition.Progress, len(errs))
	for i, p := range m.Partitions {
		if logs[i], errs[i] = producersOf(p); errs[i] == nil {
			before[i] = logs[i].Progress(m.Producer.ID)
		}
	}
	open, unknown := c.search(ctx, m.Producer.ID)
	im := c.Image()
	for i, p := range m.Partitions {
		if errs[i] != nil {
			continue
		}
		if k := slices.IndexFunc(open, func(d Description) bool { return d.includes(im, p) }); k >= 0 {
			errs[i] = fmt.Errorf("%w: the coordinator of %q has the transaction open", ErrConcurrent, open[k].ID)
			continue
		}
		if errs[i] = unknown; errs[i] != nil || !before[i].Open {
			continue
		}
		// The answers cover only what was written before the coordinators were asked.
		resume := logs[i].Pause(m.Producer.ID)
		if logs[i].Progress(m.Producer.ID) != before[i] {
			errs[i] = fmt.Errorf("%w: the producer is writing to the partition", ErrConcurrent)
		} else {
			errs[i] = ends.End(ctx, &Markers{Producer: m.Producer, Marker: m.Marker, Partitions: m.Partitions[i : i+1]})[0]
		}
		resume()
	}
	return errs
}

// includes reports whether the coordinator will send a marker of the transaction to a partition.
func (d *Description) includes(im *metadata.Image, at MarkerPartition) bool {
	return slices.ContainsFunc(d.Partitions, func(p Partition) bool {
		return p.Partition == at.Partition &&
			slices.ContainsFunc(topicsOf(im, p.Topic, d.StartedMs), func(t *metadata.Topic) bool { return t.ID == at.Topic })
	})
}

// search asks the coordinator on one node for the open transactions of a producer in some partitions of __transaction_state.
type search struct {
	Producer   int64
	Partitions []int32
}

// search returns the open transactions of a producer. A partition does not know the transactional id, so all coordinators are asked. If one does
// not answer, it returns those of the others with statelog.ErrNotAvailable. Nodes of earlier releases never answer.
func (c *Client) search(ctx context.Context, producer int64) (open []Description, err error) {
	t := c.Image().Topic(TopicName)
	if t == nil {
		return nil, nil // no transactional id was ever given out
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	byLeader := map[int32][]int32{}
	for n := range t.Partitions {
		leader := t.Partitions[n].Leader
		byLeader[leader] = append(byLeader[leader], int32(n))
	}
	type answer struct {
		open []Description
		err  error
	}
	answers := make(chan answer, len(byLeader))
	for leader, partitions := range byLeader {
		go func() {
			open, err := c.searchAt(ctx, leader, &search{producer, partitions})
			answers <- answer{open, err}
		}()
	}
	for range byLeader {
		a := <-answers
		if open = append(open, a.open...); a.err != nil {
			err = fmt.Errorf("%w: cannot tell whether the transaction is open: %v", statelog.ErrNotAvailable, a.err)
		}
	}
	return open, err
}

func (c *Client) searchAt(ctx context.Context, leader int32, q *search) (open []Description, err error) {
	if leader == metadata.NoLeader {
		return nil, fmt.Errorf("%s-%d has no leader", TopicName, q.Partitions[0])
	}
	return c.searchCall().Ask(ctx, leader, q)
}

func (c *Client) searchCall() peer.RPC[*search, []Description] {
	return peer.RPC[*search, []Description]{Method: peer.MethodSearch, Mesh: c.Mesh, Self: c.NodeID, Answer: c.Coordinator.search}
}

// search fails unless all the partitions are loaded here, and no other node can lead them yet (T8).
func (c *Coordinator) search(ctx context.Context, q *search) (open []Description, err error) {
	for _, n := range q.Partitions {
		t, err := c.host.Current(n)
		if err == nil {
			err = (&shard{c, t}).with(func(m *machine) { open = append(open, m.openOf(q.Producer)...) })
		}
		if err == nil {
			err = t.Confirm(ctx)
		}
		if err != nil {
			return nil, fmt.Errorf("%s-%d: %w", TopicName, n, err)
		}
	}
	return open, nil
}

// openOf returns the transactions of a producer that have not ended in all of their partitions.
func (m *machine) openOf(producer int64) (open []Description) {
	for id, t := range m.active {
		if st := t.status; st.producer == producer && st.state.Open() {
			open = append(open, st.describe(id))
		}
		open = append(open, t.status.describeOwed(id, producer)...)
	}
	return open
}
