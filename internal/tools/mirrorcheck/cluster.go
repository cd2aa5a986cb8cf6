package mirrorcheck

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	fetchBytes    = 4 << 20
	retryInterval = 100 * time.Millisecond
)

var errNoBatch = errors.New("the leader returns no records, although the log has more offsets")

// cluster is one side of the comparison.
type cluster struct {
	*metaclient.Client
	timeout time.Duration
	topics  kadm.TopicDetails // as they were at the beginning
}

// retry repeats a read while it fails for a reason that may pass, within the timeout.
func (c *cluster) retry(ctx context.Context, read func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	var last error
	for {
		err := read(ctx)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil || last == nil { // a timeout says less than the error before it
			last = err
		}
		if metaclient.Code(err) != cli.ExitUnreachable && !errors.Is(err, errNoBatch) || pause.For(ctx, retryInterval) != nil {
			return last
		}
	}
}

// offsets are the answers for one kind of offset of many partitions.
type offsets struct {
	listed kadm.ListedOffsets
	err    error
}

func (o offsets) of(topic string, partition int32) (int64, error) {
	found, ok := o.listed.Lookup(topic, partition)
	if !ok {
		return 0, cmp.Or(o.err, error(kerr.UnknownTopicOrPartition))
	}
	return found.Offset, found.Err
}

func (c *cluster) list(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (o offsets) {
	if len(topics) == 0 { // which would stand for all
		return o
	}
	o.err = c.retry(ctx, func(ctx context.Context) error {
		listed, err := list(ctx, topics...)
		if len(listed) > 0 {
			o.listed = listed
		}
		return cmp.Or(err, listed.Error())
	})
	return o
}

// extents are the bounds of many partitions.
type extents struct{ starts, stables, ends offsets }

func (e *extents) of(topic string, partition int32) (b bounds, err error) {
	var errs [3]error
	b.start, errs[0] = e.starts.of(topic, partition)
	b.stable, errs[1] = e.stables.of(topic, partition)
	b.end, errs[2] = e.ends.of(topic, partition)
	return b, metaclient.Explain("cannot list its offsets", cmp.Or(errs[:]...))
}

// extents reads each stable offset before its end, so that the markers of all transactions below it are below the end.
func (c *cluster) extents(ctx context.Context, topics []string) *extents {
	admin := c.Admin()
	return &extents{c.list(ctx, admin.ListStartOffsets, topics), c.list(ctx, admin.ListCommittedOffsets, topics), c.list(ctx, admin.ListEndOffsets, topics)}
}

// clusterLog is a log that is read from its leader.
type clusterLog struct {
	*cluster
	topic     kadm.TopicDetail
	partition int32
}

func (l *clusterLog) bounds(ctx context.Context) (bounds, error) {
	return l.extents(ctx, []string{l.topic.Topic}).of(l.topic.Topic, l.partition)
}

func (l *clusterLog) fetch(ctx context.Context, offset int64, committed bool) (resp *kmsg.FetchResponseTopicPartition, err error) {
	again := false
	err = l.retry(ctx, func(ctx context.Context) (err error) {
		if again { // the leader may have changed; the id stays, so that a recreated topic is an error
			if found, _ := l.Admin().ListTopicsWithInternal(ctx, l.topic.Topic); len(found[l.topic.Topic].Partitions) > 0 {
				l.topic.Partitions = found[l.topic.Topic].Partitions
			}
		}
		again = true
		if resp, err = l.FetchBatches(ctx, l.topic, l.partition, offset, fetchBytes, committed); err == nil && len(resp.RecordBatches) == 0 {
			return errNoBatch
		}
		return err
	})
	return resp, err
}
