package metaclient

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// IdleIDs selects transactional ids without an open transaction.
type IdleIDs struct {
	Patterns []string
	// Before is the time on this machine since which they were not used. Nodes get it as an age, so
	// the clocks need not agree.
	Before time.Time
	// Timeout bounds the request for each partition of __transaction_state.
	Timeout time.Duration
}

// IDCount describes the ids that were deleted, or would be.
type IDCount struct {
	Count    int64    `json:"count"`
	Examples []string `json:"examples"` // the first ones by name
	// Denied counts further ids that this user may describe, but not delete.
	Denied int64 `json:"denied"`
}

func (n *IDCount) add(resp *chronikapi.DeleteTransactionalIDsResponse) {
	n.Count += resp.Count
	if resp.ErrorCode == 0 { // otherwise the next attempt counts them again
		n.Denied += resp.Denied
	}
	n.Examples = append(n.Examples, resp.Examples...)
	slices.Sort(n.Examples)
	n.Examples = n.Examples[:min(len(n.Examples), chronikapi.MaxIDExamples)]
}

// idleAttempts is how often a partition is tried whose coordinator moves, loads or is down.
const idleAttempts = 4

// DeleteIdleIDs deletes the selected ids, or with validateOnly counts them. The coordinators select
// them, so no list is transferred. If some coordinators fail, the count of the others is returned
// with an error.
func (c *Client) DeleteIdleIDs(ctx context.Context, s IdleIDs, validateOnly bool) (IDCount, error) {
	d := idleDeletion{c: c, ids: s, validateOnly: validateOnly, done: map[int]bool{}}
	d.total.Examples = []string{}
	for attempt := 1; ; attempt++ {
		err := d.round(ctx)
		if Code(err) != cli.ExitUnreachable || attempt == idleAttempts || pause.For(ctx, lastPause) != nil {
			return d.total, err
		}
	}
}

// idleDeletion is the progress of DeleteIdleIDs.
type idleDeletion struct {
	c            *Client
	ids          IdleIDs
	validateOnly bool
	done         map[int]bool // by partition
	total        IDCount
}

// round tries each partition that is not done, and returns the first error.
func (d *idleDeletion) round(ctx context.Context) (first error) {
	coordinators, err := d.coordinators(ctx)
	if err != nil {
		return err
	}
	silent := map[int32]bool{} // each of their partitions would take the whole timeout
	for partition, node := range coordinators {
		if d.done[partition] || silent[node] {
			continue
		}
		answered, err := d.ask(ctx, int32(partition), node)
		silent[node] = !answered
		d.done[partition] = err == nil
		first = cmp.Or(first, err)
	}
	return first
}

func (d *idleDeletion) coordinators(ctx context.Context) ([]int32, error) {
	ctx, cancel := context.WithTimeout(ctx, d.ids.Timeout)
	defer cancel()
	resp, err := d.c.askAny(ctx, func() kmsg.Request {
		return &chronikapi.DeleteTransactionalIDsRequest{Partition: chronikapi.OnlyCoordinators}
	})
	if Unsupported(err) {
		return nil, cli.Failf("this cluster cannot delete transactional ids; they expire after transactional.id.expiration.ms")
	}
	if err != nil {
		return nil, Explain("find the transaction coordinators", err)
	}
	r := resp.(*chronikapi.DeleteTransactionalIDsResponse)
	return r.Coordinators, refusal(r.ErrorCode, r.ErrorMessage)
}

// ask sends the request for one partition, and adds its count.
func (d *idleDeletion) ask(ctx context.Context, partition, node int32) (answered bool, err error) {
	if node < 0 {
		what := fmt.Sprintf("%s-%d has no leader", transactionTopic, partition)
		return false, &cli.Error{Code: cli.ExitUnreachable, What: what, Next: cli.Ctl("status").String()}
	}
	ctx, cancel := context.WithTimeout(ctx, d.ids.Timeout)
	defer cancel()
	resp, err := d.c.broker(node).Request(ctx, &chronikapi.DeleteTransactionalIDsRequest{
		Partition:    partition,
		Patterns:     d.ids.Patterns,
		IdleMs:       time.Since(d.ids.Before).Milliseconds(),
		TimeoutMs:    int32(min(d.ids.Timeout.Milliseconds(), math.MaxInt32)),
		ValidateOnly: d.validateOnly,
	})
	if Unsupported(err) {
		return false, cli.Failf("node %d runs a release that cannot delete transactional ids; upgrade it", node)
	}
	if err != nil {
		return false, Explain(fmt.Sprintf("ask node %d", node), err)
	}
	r := resp.(*chronikapi.DeleteTransactionalIDsResponse)
	d.total.add(r)
	return true, refusal(r.ErrorCode, r.ErrorMessage)
}
