package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

const (
	// handOverMost bounds the partitions that a leader is asked to hand over at a time, handOverWithin the
	// duration of such a request.
	handOverMost   = 2000
	handOverWithin = 4 * time.Second
)

var errNoWay = errors.New("this controller cannot request hand-overs")

// handOver asks leaders to hand partitions over and returns the outcome of each. It asks different leaders
// concurrently.
func (c *Controller) handOver(ctx context.Context, moves []metadata.HandOver) []error {
	results := make([]error, len(moves))
	byLeader := map[int32][]int{}
	for i := range moves {
		byLeader[moves[i].From] = append(byLeader[moves[i].From], i)
	}
	var wg sync.WaitGroup
	for leader, all := range byLeader {
		wg.Go(func() {
			for some := range slices.Chunk(all, handOverMost) {
				c.handOverSome(ctx, leader, moves, some, results)
			}
		})
	}
	wg.Wait()
	return results
}

// handOverSome asks one leader to hand over the moves whose indices are in some, and sets their results.
func (c *Controller) handOverSome(ctx context.Context, leader int32, moves []metadata.HandOver, some []int, results []error) {
	ctx, cancel := context.WithTimeout(ctx, handOverWithin)
	defer cancel()
	asked := make([]metadata.HandOver, len(some))
	for i, at := range some {
		asked[i] = moves[at]
	}
	errs, err := c.askLeader(ctx, leader, asked)
	if err == nil && len(errs) != len(asked) {
		err = fmt.Errorf("%d outcomes for %d partitions", len(errs), len(asked))
	}
	for i, at := range some {
		if results[at] = err; err == nil {
			results[at] = errs[i]
		}
	}
}

// nextPartitionEpoch returns an event that only raises the epoch of partition n, which makes a refusal definite (R6).
func nextPartitionEpoch(im *metadata.Image, t *metadata.Topic, n int32) metadata.Event {
	p := t.Partition(n)
	return &metadata.UpdateISR{Name: t.Name, TopicID: t.ID, Partition: n, LeaderEpoch: p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch + 1, ISR: p.ISR, ELR: p.ELR, BrokerEpochs: brokerEpochs(im, p.ISR)}
}

// decideNextLeader makes another member of the ISR the leader, which the current leader has chosen.
// If the current leader is stopping, it also leaves the ISR if enough members remain. If the
// next leader is out of service, an event comes with the refusal, and the refusal is definite once that event
// is committed; see DecideISR.
func decideNextLeader(im *metadata.Image, t *metadata.Topic, p *metadata.Partition, from int32, c *metadata.ISRChange, minISR int) (
	metadata.Event, error) {
	i := slices.Index(c.ISR, c.To)
	if i < 0 || c.To == from || !p.InISR(c.To) {
		return nil, refuse(ErrInvalidISRChange, "Broker %d is not another member of the ISR %v.", c.To, p.ISR)
	}
	b := im.Broker(c.To)
	switch {
	case b == nil || b.Epoch < c.BrokerEpochs[i]:
		return nil, fmt.Errorf("hand over: broker %d is not known with epoch %d: %w", c.To, c.BrokerEpochs[i], metalog.ErrNotController)
	case b.Epoch > c.BrokerEpochs[i]:
		return nil, refuse(ErrIneligibleReplica, "Broker %d has epoch %d; it was measured with epoch %d.", c.To, b.Epoch, c.BrokerEpochs[i])
	case b.Fenced || b.Stopping:
		return nextPartitionEpoch(im, t, c.Partition), refuse(ErrIneligibleReplica, "Broker %d is not in service.", c.To)
	}
	x := &transition{im: im, topic: t, n: c.Partition, old: p, min: minISR, leader: c.To, isr: p.ISR, elr: p.ELR}
	if im.Broker(from).Stopping && len(x.isr) > x.min {
		x.drop(from)
	}
	return x.event(), nil
}
