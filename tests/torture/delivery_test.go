package torture

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// This file checks the share group of queue_test.go.

const drainedWithin = time.Minute

// fate is what the members have done with one record.
type fate struct {
	finished  bool      // a member has decided to accept or reject it
	confirmed time.Time // when that was first answered without an error
}

// deliveries has the fates of the main topic's records.
type deliveries struct {
	mu        sync.Mutex // guards the rest
	fates     [partitions][]fate
	delivered int
	confirmed int
	wrong     []string
}

func (d *deliveries) fate(partition int32, offset int64) *fate {
	for int64(len(d.fates[partition])) <= offset {
		d.fates[partition] = append(d.fates[partition], fate{})
	}
	return &d.fates[partition][offset]
}

// deliver records the response to a request that was not sent before asked.
func (d *deliveries) deliver(partition int32, offset int64, asked time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.delivered++
	if at := d.fate(partition, offset).confirmed; !at.IsZero() && at.Before(asked) {
		d.wrong = append(d.wrong, fmt.Sprintf("%s-%d@%d was confirmed at %s, and is delivered to a request sent %v later", topic, partition, offset,
			at.Format("15:04:05.000"), asked.Sub(at)))
	}
}

func (d *deliveries) finish(partition int32, offset int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fate(partition, offset).finished = true
}

func (d *deliveries) confirm(partition int32, offset int64, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if f := d.fate(partition, offset); f.confirmed.IsZero() {
		f.confirmed = now
		d.confirmed++
	}
}

// check returns what is wrong, given the start offsets of the group and the ends of the partitions at rest.
func (d *deliveries) check(starts, ends [partitions]int64) (wrong []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	wrong, d.wrong = d.wrong, nil
	if starts != ends {
		wrong = append(wrong, fmt.Sprintf("the group stays at %v, the ends are %v", starts, ends))
	}
	for p, start := range starts {
		for offset := range start {
			if !d.fate(int32(p), offset).finished {
				wrong = append(wrong, fmt.Sprintf("%s-%d@%d is lost: the group has passed it, and no member has accepted or rejected it", topic, p, offset))
			}
		}
	}
	return wrong
}

func (d *deliveries) counts() (delivered, confirmed int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.delivered, d.confirmed
}

// checkQueue waits until the share group has passed all records, and checks their fates.
func (r *run) checkQueue(ctx context.Context, records []*kgo.Record) {
	var starts, ends [partitions]int64
	for _, x := range records {
		if x.Topic == topic {
			ends[x.Partition] = max(ends[x.Partition], x.Offset+1)
		}
	}
	admin := kadm.NewClient(r.load.client())
	var err error
	poll.Reached(ctx, drainedWithin, func() bool {
		var all kadm.DescribedShareGroupsOffsets
		all, err = admin.DescribeShareGroupOffsets(ctx, queueGroup)
		err = errors.Join(err, all[queueGroup].Err)
		for p, o := range all[queueGroup].Offsets[topic] {
			starts[p], err = max(0, o.StartOffset), errors.Join(err, o.Err)
		}
		return starts == ends
	})
	wrong := r.load.deliveries.check(starts, ends)
	for _, what := range wrong[:min(len(wrong), 10)] {
		r.t.Errorf("share group: %s", what)
	}
	if starts != ends {
		r.t.Logf("offsets of the share group: %v\n%s", err, r.state())
	}
}

func TestDeliveriesFindEachViolation(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	for _, tc := range []struct {
		name       string
		again      int64 // when record 0, confirmed at second 5, was asked for again
		start, end int64 // record 1 is only delivered
		want       string
	}{
		{"asked before the confirmation", 4, 1, 1, ""},
		{"asked after it", 6, 1, 1, "is delivered to a request sent 1s later"},
		{"passed", 4, 2, 2, "@1 is lost"},
		{"stuck", 4, 1, 2, "the group stays"},
	} {
		var d deliveries
		d.deliver(0, 0, at(1))
		d.deliver(0, 1, at(1))
		d.finish(0, 0)
		d.confirm(0, 0, at(5))
		d.deliver(0, 0, at(tc.again))
		wrong := d.check([partitions]int64{tc.start}, [partitions]int64{tc.end})
		if ok := len(wrong) == 0; ok != (tc.want == "") || !ok && !strings.Contains(wrong[0], tc.want) {
			t.Errorf("%s: found %q, want %q", tc.name, wrong, tc.want)
		}
	}
}
