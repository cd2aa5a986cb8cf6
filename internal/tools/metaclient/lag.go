package metaclient

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Consumers commit every few seconds, so the rates of groups are measured over a longer time.
const (
	RateWindow  = 45 * time.Second
	RateSpacing = 15 * time.Second // between the samples that are kept
	RateMinimum = 8 * time.Second
)

// keepsUp is the age up to which unread records do not count as a backlog: consumers commit what they have read every few seconds.
const keepsUp = 10 * time.Second

// CaughtUpIn returns the time until a backlog is gone, -1 if it is not shrinking. behindMs is the age of the oldest unread record.
func CaughtUpIn(lag, behindMs int64, read, written float64) time.Duration {
	switch {
	case lag <= 0, behindMs >= 0 && behindMs < keepsUp.Milliseconds():
		return 0
	case read < 0 || read <= written:
		return -1
	}
	return time.Duration(min(float64(lag)/(read-written)*float64(time.Second), math.MaxInt64/2))
}

// ReadCommitAges sets CommitAgeMs of the partitions for which the coordinators report it. Kafka and
// earlier releases do not.
func (c *Client) ReadCommitAges(ctx context.Context, groups []Group) {
	req, byName := kmsg.NewPtrOffsetFetchRequest(), map[string]*Group{}
	for i := range groups {
		if g := &groups[i]; g.Type != ShareGroup {
			asked := kmsg.NewOffsetFetchRequestGroup()
			asked.Group = g.Name
			chronikapi.SetCommitAge(&asked.UnknownTags, 0)
			req.Groups = append(req.Groups, asked)
			byName[g.Name] = g
		}
	}
	if len(req.Groups) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	for _, shard := range c.kafka.RequestSharded(ctx, req) {
		resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse)
		if !ok || shard.Err != nil {
			continue
		}
		for _, answer := range resp.Groups {
			if g := byName[answer.Group]; g != nil {
				g.setCommitAges(answer.Topics)
			}
		}
	}
}

func (g *Group) setCommitAges(topics []kmsg.OffsetFetchResponseGroupTopic) {
	ages := map[topicPartition]*int64{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if ms, ok := chronikapi.CommitAge(&p.UnknownTags); ok {
				ages[topicPartition{t.Topic, p.Partition}] = &ms
			}
		}
	}
	for i := range g.Partitions {
		p := &g.Partitions[i]
		p.CommitAgeMs = ages[topicPartition{p.Topic, p.Partition}]
	}
}

// measureLag sets the offsets and the lag in records of the groups' partitions. It returns their topics.
func (c *Client) measureLag(ctx context.Context, groups []Group, topics []string) (kadm.TopicDetails, error) {
	details, denied, err := c.describableTopics(ctx, topics)
	if err != nil {
		return nil, Explain("look up topics", err)
	}
	topics = slices.DeleteFunc(topics, func(t string) bool { return denied[t] })
	starts, err := c.listSome(ctx, c.admin.ListStartOffsets, topics)
	if err != nil {
		return nil, Explain("read start offsets", err)
	}
	ends, err := c.listSome(ctx, c.admin.ListEndOffsets, topics)
	if err != nil {
		return nil, Explain("read end offsets", err)
	}
	for i := range groups {
		groups[i].complete(details)
		for k := range groups[i].Partitions {
			p := &groups[i].Partitions[k]
			switch {
			case denied[p.Topic]:
				p.Error = kerr.TopicAuthorizationFailed.Message
			case p.Error == "": // else its committed offset is unknown
				p.measure(starts, ends)
			}
		}
	}
	return details, nil
}

// describableTopics returns the details of topics, and those that this client may not describe. Members may have been assigned such topics.
func (c *Client) describableTopics(ctx context.Context, topics []string) (details kadm.TopicDetails, denied map[string]bool, err error) {
	if details, err = c.admin.ListTopicsWithInternal(ctx, topics...); !isDenied(err) {
		return details, nil, err
	}
	details, err = c.admin.ListTopicsWithInternal(ctx)
	denied = map[string]bool{}
	for _, t := range topics {
		denied[t] = !details.Has(t)
	}
	return details, denied, err
}

// measure sets the lag in records.
func (p *GroupPartition) measure(starts, ends kadm.ListedOffsets) {
	start, okStart := starts.Lookup(p.Topic, p.Partition)
	end, okEnd := ends.Lookup(p.Topic, p.Partition)
	missing, gone := ends.Lookup(p.Topic, -1)
	switch {
	case gone && Missing(missing.Err):
		p.Error = topicGone
		return
	case !okStart || !okEnd:
		p.Error = "the partition has no leader that answers"
		return
	case start.Err != nil || end.Err != nil:
		p.Error = Cause(errors.Join(start.Err, end.Err))
		return
	}
	p.Start, p.End = start.Offset, end.Offset
	if p.Committed >= 0 {
		p.DeletedUnread = max(0, p.Start-p.Committed)
	}
	if p.Lag = max(0, p.End-p.Next()); p.Lag == 0 {
		p.BehindMs = 0
	}
}

// listSome lists offsets, and retries for a moment while partitions have temporary errors. After that it returns the offsets that it has.
func (c *Client) listSome(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topics []string) (kadm.ListedOffsets, error) {
	if len(topics) == 0 {
		return nil, nil // the library would list all
	}
	within, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	var listed kadm.ListedOffsets
	err := Retry(within, func() (err error) {
		if listed, err = list(ctx, topics...); err == nil {
			err = listed.Error()
		}
		return err
	})
	if len(listed) > 0 || Temporary(err) {
		return listed, nil
	}
	return nil, err
}
