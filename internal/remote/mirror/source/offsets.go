package source

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Position selects an offset of a partition.
type Position struct {
	timestamp int64
}

// The positions that every partition has.
var (
	LogStart      = Position{timestamp: -2}
	HighWatermark = Position{timestamp: -1}
)

// At is the position of the first record at or after a time. Its offset is -1 if there is no such record.
func At(t time.Time) Position { return Position{timestamp: max(t.UnixMilli(), 0)} }

// Offset is an offset of a partition, or the reason why it is not known.
type Offset struct {
	Offset int64
	Err    error
}

// ListOffsets returns one Offset for each Ref. A broker that is down fails only its own partitions. ListOffsets names topics without
// their ids, so these are checked afterwards: an offset of a recreated topic is never returned.
func (c *Client) ListOffsets(ctx context.Context, at Position, refs []Ref) ([]Offset, error) {
	offsets := make([]Offset, len(refs))
	pending := make([]int, len(refs))
	for i := range pending {
		pending[i] = i
	}
	cluster, err := c.routes(ctx, topicsOf(refs, pending))
	for try := 0; try < 2 && len(pending) > 0 && err == nil; try++ {
		before := cluster
		c.listOffsets(ctx, before, at, refs, pending, offsets)
		if cluster, err = c.Topics(ctx, topicsOf(refs, pending)); err != nil {
			break
		}
		pending = slices.DeleteFunc(pending, func(i int) bool {
			now, err := cluster.Locate(refs[i])
			if err != nil && (offsets[i].Err != nil || KindOf(err) != Moved) {
				offsets[i] = Offset{-1, err}
				return true
			}
			then, failed := before.Locate(refs[i])
			return offsets[i].Err == nil || failed == nil && then == now // the same route would give the same answer
		})
	}
	if err != nil {
		return nil, err
	}
	return offsets, nil
}

// topicsOf returns the sorted, distinct topics of some refs.
func topicsOf(refs []Ref, some []int) []string {
	names := map[string]bool{}
	for _, i := range some {
		names[refs[i].Topic] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// routes returns topics with their last known leaders. It asks the source only if it lacks one of the sorted names.
func (c *Client) routes(ctx context.Context, names []string) (Cluster, error) {
	var cluster Cluster
	c.mu.Lock()
	for _, name := range names {
		if t, ok := c.topics[name]; ok {
			cluster.Topics = append(cluster.Topics, t)
		}
	}
	c.mu.Unlock()
	if len(cluster.Topics) < len(names) {
		return c.Topics(ctx, names)
	}
	return cluster, nil
}

// named identifies a partition in an answer without topic ids.
type named struct {
	topic     string
	partition int32
}

// listOffsets sets the offsets of the pending refs.
func (c *Client) listOffsets(ctx context.Context, cluster Cluster, at Position, refs []Ref, pending []int, offsets []Offset) {
	byLeader := map[int32][]int{}
	for _, i := range pending {
		p, err := cluster.Locate(refs[i])
		if offsets[i] = (Offset{-1, err}); err == nil {
			byLeader[p.Leader] = append(byLeader[p.Leader], i)
		}
	}
	leaders := slices.Collect(maps.Keys(byLeader))
	each(len(leaders), func(n int) {
		led := byLeader[leaders[n]]
		answer, err := c.askBroker(ctx, leaders[n], listOffsetsRequest(cluster, at, refs, led))
		found := map[named]kmsg.ListOffsetsResponseTopicPartition{}
		if err == nil {
			for _, t := range answer.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					found[named{t.Topic, p.Partition}] = p
				}
			}
		}
		for _, i := range led {
			n := need{"Describe", "topic", refs[i].Topic}
			switch p, ok := found[named{refs[i].Topic, refs[i].Partition}]; {
			case err != nil:
				offsets[i].Err = err
			case p.ErrorCode != 0:
				offsets[i].Err = n.errorFor(p.ErrorCode)
			case !ok, p.Offset < 0 && at.timestamp < 0:
				offsets[i].Err = unanswered(n)
			default:
				offsets[i].Offset = max(p.Offset, -1)
			}
		}
	})
}

func listOffsetsRequest(cluster Cluster, at Position, refs []Ref, some []int) kmsg.Request {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = -1
	place, asked := map[string]int{}, map[named]bool{}
	for _, i := range some {
		ref := refs[i]
		if asked[named{ref.Topic, ref.Partition}] { // Kafka refuses a partition that is named twice
			continue
		}
		asked[named{ref.Topic, ref.Partition}] = true
		if _, ok := place[ref.Topic]; !ok {
			place[ref.Topic], req.Topics = len(req.Topics), append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: ref.Topic})
		}
		located, _ := cluster.Locate(ref) // the caller has checked it
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.CurrentLeaderEpoch, p.Timestamp = ref.Partition, located.LeaderEpoch, at.timestamp
		t := &req.Topics[place[ref.Topic]]
		t.Partitions = append(t.Partitions, p)
	}
	return req
}
