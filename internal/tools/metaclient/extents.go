package metaclient

import (
	"context"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// Special timestamps in ListOffsets requests.
const (
	placeEnd   = -1
	placeStart = -2
)

// Replica ids in ListOffsets requests: a consumer asks the leader for what it can read, and a debugging client any replica for its log.
const (
	asConsumer = -1
	asDebugger = -2
)

// Extent is the range of a partition that a consumer can read: from the log start offset to the end, which is exclusive.
type Extent struct {
	Start int64 `json:"start"`
	End   int64 `json:"end"`
}

// Extents contains extents by topic and partition.
type Extents map[string]map[int32]Extent

// Extents returns the extents of partitions. It asks all leaders concurrently, each for at most NodeProbeTimeout, so that a silent leader
// only affects its own partitions. Partitions without a leader or a response are missing in the result. The error is the first one; the
// result may still contain extents.
func (c *Client) Extents(ctx context.Context, partitions []health.Partition) (Extents, error) {
	byLeader := map[int32]map[string][]int32{}
	for _, p := range partitions {
		if p.Leader < 0 {
			continue
		}
		if byLeader[p.Leader] == nil {
			byLeader[p.Leader] = map[string][]int32{}
		}
		byLeader[p.Leader][p.Topic] = append(byLeader[p.Leader][p.Topic], p.Partition)
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards out and first
		out   = Extents{}
		first error
	)
	for leader, topics := range byLeader {
		wg.Go(func() {
			got, err := c.extentsOf(ctx, leader, topics)
			mu.Lock()
			defer mu.Unlock()
			if first == nil {
				first = err
			}
			for t, byPartition := range got {
				if out[t] == nil {
					out[t] = byPartition
					continue
				}
				for p, s := range byPartition {
					out[t][p] = s
				}
			}
		})
	}
	wg.Wait()
	return out, Explain("read offsets", first)
}

// ReplicaEnd is the end of the log of one replica.
type ReplicaEnd struct {
	Topic     string
	Partition int32
	Node      int32
	End       int64
}

// LaggingReplicas returns the log ends of the replicas that are not in sync, in the order of the partitions. It asks their nodes
// concurrently, each for at most NodeProbeTimeout. Replicas on nodes that do not answer are missing in the result.
func (c *Client) LaggingReplicas(ctx context.Context, partitions []health.Partition, up func(node int32) bool) []ReplicaEnd {
	byNode := map[int32]map[string][]int32{}
	each := func(fn func(p *health.Partition, node int32)) {
		for i := range partitions {
			for _, id := range partitions[i].Replicas {
				if up(id) && !slices.Contains(partitions[i].ISR, id) {
					fn(&partitions[i], id)
				}
			}
		}
	}
	each(func(p *health.Partition, id int32) {
		if byNode[id] == nil {
			byNode[id] = map[string][]int32{}
		}
		byNode[id][p.Topic] = append(byNode[id][p.Topic], p.Partition)
	})
	if len(byNode) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex // guards ends
	ends := map[int32]map[string]map[int32]int64{}
	for id, topics := range byNode {
		wg.Go(func() {
			found, _ := c.listOffsets(ctx, id, topics, asDebugger, placeEnd) // those that are known
			mu.Lock()
			defer mu.Unlock()
			ends[id] = found
		})
	}
	wg.Wait()
	var out []ReplicaEnd
	each(func(p *health.Partition, id int32) {
		if end, ok := ends[id][p.Topic][p.Partition]; ok {
			out = append(out, ReplicaEnd{p.Topic, p.Partition, id, end})
		}
	})
	return out
}

// extentsOf asks one leader for the start and the end of its partitions.
func (c *Client) extentsOf(ctx context.Context, leader int32, topics map[string][]int32) (Extents, error) {
	var ends map[string]map[int32]int64
	var endErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		ends, endErr = c.listOffsets(ctx, leader, topics, asConsumer, placeEnd)
	}()
	starts, err := c.listOffsets(ctx, leader, topics, asConsumer, placeStart)
	<-done
	if err == nil {
		err = endErr
	}
	out := Extents{}
	for t, byPartition := range ends {
		for p, end := range byPartition {
			if start, ok := starts[t][p]; ok {
				if out[t] == nil {
					out[t] = make(map[int32]Extent, len(byPartition))
				}
				out[t][p] = Extent{start, end}
			}
		}
	}
	return out, err
}

// listOffsets asks one broker for one offset of each of its partitions, as a consumer or a debugger. The error is that of the request, or the first one of a partition.
func (c *Client) listOffsets(ctx context.Context, node int32, topics map[string][]int32, as int32, place int64) (map[string]map[int32]int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = as
	for t, partitions := range topics {
		rt := kmsg.NewListOffsetsRequestTopic()
		rt.Topic, rt.Partitions = t, make([]kmsg.ListOffsetsRequestTopicPartition, 0, len(partitions))
		for _, p := range partitions {
			rp := kmsg.NewListOffsetsRequestTopicPartition()
			rp.Partition, rp.Timestamp = p, place
			rt.Partitions = append(rt.Partitions, rp)
		}
		req.Topics = append(req.Topics, rt)
	}
	answer, err := c.broker(node).Request(ctx, req)
	if err != nil {
		return nil, err
	}
	out := map[string]map[int32]int64{}
	for _, t := range answer.(*kmsg.ListOffsetsResponse).Topics {
		out[t.Topic] = make(map[int32]int64, len(t.Partitions))
		for _, p := range t.Partitions {
			if e := kerr.ErrorForCode(p.ErrorCode); e == nil {
				out[t.Topic][p.Partition] = p.Offset
			} else if err == nil {
				err = e
			}
		}
	}
	return out, err
}
