package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// Bounds of one call of Newest.Read.
const (
	newestPartitions = 64       // that are fetched
	newestDepth      = 100      // offsets before the end of a partition
	newestBytes      = 1 << 20  // that are requested; each leader sends at least one whole batch
	newestUnpacked   = 16 << 20 // of one batch; no further batch is decompressed after as many bytes
)

// Newest samples the newest records of a topic. It skips what it cannot keep up with, joins no group and commits nothing. It is not safe
// for concurrent use.
type Newest struct {
	client *Client
	codecs kgo.Decompressor
	topic  string

	id      [16]byte
	places  map[int32]*newestPlace
	round   int
	allowed bool // a fetch has succeeded
}

type newestPlace struct {
	next   int64 // the first offset that was not read
	opened int64 // the end when the partition was first seen
	depth  int64 // how many offsets fit into a response
	served int   // the last round in which it had its turn
}

// Sample describes one call of Newest.Read.
type Sample struct {
	Replaced bool  // the topic is another one of the same name
	Bytes    int   // that were received
	Skipped  int64 // offsets that were written since the first call, and will not be read
	Waiting  int   // partitions with new records that have not had their turn
}

// Newest returns a sampler of a topic.
func (c *Client) Newest(topic string) (*Newest, error) {
	kc, err := c.With(kgo.MaxDecompressBatchBytes(newestUnpacked)) // the library has no other way to get a bounded decompressor
	if err != nil {
		return nil, err
	}
	defer kc.Close()
	return &Newest{client: c, codecs: kc.OptValue(kgo.WithDecompressor).(kgo.Decompressor), topic: topic}, nil
}

// Read calls take with new records of each partition that has its turn, oldest first. Records before the offset live were there before the
// first call. take must copy what it keeps. An error may concern only some partitions.
func (n *Newest) Read(ctx context.Context, take func(records []*kgo.Record, live int64)) (Sample, error) {
	var s Sample
	partitions, err := n.lookUp(ctx, &s)
	if err != nil {
		return s, err
	}
	extents, unread := n.client.Extents(ctx, partitions)
	if missing := len(partitions) - len(extents[n.topic]); missing > 0 && !isDenied(unread) {
		unread = fmt.Errorf("%d of %d partitions have no leader that answers", missing, len(partitions))
	}
	due := n.due(partitions, extents[n.topic])
	s.Waiting = max(0, len(due)-newestPartitions)
	responses, failed := n.fetch(ctx, due[:len(due)-s.Waiting], extents[n.topic])
	unpack := &unpacker{inner: n.codecs, left: newestUnpacked}
	for _, p := range due[:len(due)-s.Waiting] {
		if r := responses[p.Partition]; r != nil {
			failed = cmp.Or(failed, n.decode(r, extents[n.topic][p.Partition], unpack, &s, take))
		} else {
			n.places[p.Partition].served = n.round
		}
	}
	return s, cmp.Or(failed, unread)
}

// lookUp returns the partitions with their leaders.
func (n *Newest) lookUp(ctx context.Context, s *Sample) ([]health.Partition, error) {
	resp, err := n.client.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &n.topic}}
		return req
	})
	if err != nil {
		return nil, err
	}
	topics := resp.(*kmsg.MetadataResponse).Topics
	if len(topics) != 1 {
		return nil, kerr.UnknownTopicOrPartition
	}
	if err := kerr.ErrorForCode(topics[0].ErrorCode); err != nil {
		return nil, err
	}
	if n.places == nil || topics[0].TopicID != n.id {
		s.Replaced = n.places != nil
		n.id, n.places = topics[0].TopicID, map[int32]*newestPlace{}
	}
	var all []health.Partition
	for _, p := range topics[0].Partitions {
		all = append(all, health.Partition{Topic: n.topic, Partition: p.Partition, Leader: p.Leader})
	}
	return all, nil
}

// due returns the partitions with new records, those that have waited longest first. Without any, one fetch finds out whether reading is allowed.
func (n *Newest) due(partitions []health.Partition, extents map[int32]Extent) []health.Partition {
	n.round++
	var due, idle []health.Partition
	for _, p := range partitions {
		e, known := extents[p.Partition]
		if !known {
			continue
		}
		if at := n.places[p.Partition]; at == nil {
			n.places[p.Partition] = &newestPlace{opened: e.End, depth: max(4, min(newestDepth, int64(8*newestDepth/len(partitions))))}
		} else if at.next > e.End { // an unclean election has shortened the log
			at.next, at.opened = e.End, min(at.opened, e.End)
		}
		if n.places[p.Partition].from(e) < e.End {
			due = append(due, p)
		} else {
			idle = append(idle, p)
		}
	}
	if len(due) == 0 && !n.allowed {
		return idle[:min(1, len(idle))]
	}
	slices.SortStableFunc(due, func(a, b health.Partition) int { return n.places[a.Partition].served - n.places[b.Partition].served })
	return due
}

func (p *newestPlace) from(e Extent) int64 { return max(p.next, e.Start, e.End-p.depth) }

// fetch asks the leaders concurrently, so that a silent one only affects its own partitions.
func (n *Newest) fetch(ctx context.Context, due []health.Partition, extents map[int32]Extent) (map[int32]*kmsg.FetchResponseTopicPartition, error) {
	byLeader := map[int32][]kmsg.FetchRequestTopicPartition{}
	for _, p := range due {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = p.Partition, n.places[p.Partition].from(extents[p.Partition]), int32(newestBytes/len(due))
		byLeader[p.Leader] = append(byLeader[p.Leader], part)
	}
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards out and first
		out   = map[int32]*kmsg.FetchResponseTopicPartition{}
		first error
	)
	for leader, parts := range byLeader {
		wg.Go(func() {
			got, err := n.fetchFrom(ctx, leader, parts)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(out, got)
			first = cmp.Or(first, err)
		})
	}
	wg.Wait()
	return out, first
}

func (n *Newest) fetchFrom(ctx context.Context, leader int32, parts []kmsg.FetchRequestTopicPartition) (map[int32]*kmsg.FetchResponseTopicPartition, error) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = parts[0].PartitionMaxBytes * int32(len(parts))
	req.Topics = []kmsg.FetchRequestTopic{{Topic: n.topic, TopicID: n.id, Partitions: parts}}
	resp, err := req.RequestWith(ctx, n.client.broker(leader))
	if err != nil {
		return nil, fmt.Errorf("node %d: %w", leader, err)
	}
	out := map[int32]*kmsg.FetchResponseTopicPartition{}
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			out[t.Partitions[i].Partition] = &t.Partitions[i]
		}
	}
	return out, kerr.ErrorForCode(resp.ErrorCode)
}

// decode passes on the records of one partition, and adapts how far before the end the next fetch begins.
func (n *Newest) decode(r *kmsg.FetchResponseTopicPartition, e Extent, unpack *unpacker, s *Sample, take func([]*kgo.Record, int64)) error {
	at := n.places[r.Partition]
	from := at.from(e)
	s.Bytes += len(r.RecordBatches)
	read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: from, Topic: n.topic, Partition: r.Partition}, r, unpack, nil)
	n.allowed = n.allowed || r.ErrorCode == 0
	switch {
	case errors.Is(read.Err, errUnpackedEnough):
	case read.Err != nil && r.ErrorCode == 0: // it would fail again
		at.served, at.next = n.round, e.End
		return fmt.Errorf("partition %d: skipped a batch that is damaged or unpacks to more than %d MiB", r.Partition, newestUnpacked>>20)
	case read.Err != nil:
		at.served = n.round
		return read.Err
	}
	if next <= from { // other partitions have filled the response, so this one is first in the next round
		if from < e.End {
			s.Waiting++
		}
		return nil
	}
	if next < e.End {
		at.depth = max(2, next-from) // the last offset may be the marker of a transaction
	} else if at.depth < newestDepth && from > at.next {
		at.depth++
	}
	s.Skipped += max(0, from-max(at.next, at.opened))
	at.served, at.next = n.round, next
	take(read.Records, at.opened)
	return nil
}

var errUnpackedEnough = errors.New("enough was decompressed")

// unpacker stops decompressing after a number of bytes.
type unpacker struct {
	inner kgo.Decompressor
	left  int
}

func (u *unpacker) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	if u.left <= 0 {
		return nil, errUnpackedEnough
	}
	out, err := u.inner.Decompress(src, codec)
	u.left -= len(out)
	return out, err
}
