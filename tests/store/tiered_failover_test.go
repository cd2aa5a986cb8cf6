package store

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// DeleteRecords needs no store (S8). Each node leads one partition, so two of them ask the controller on another node.
func TestDeleteRecordsWithoutTheStore(t *testing.T) {
	long(t, "starts a cluster; packages replica and heads test the same rules on virtual time")
	r := startInRacks(t, 3)
	topic := r.topic("deleted", 3)
	topic.write(r.client, 10, 100, true)
	topic.offload()
	r.must(os.Rename(r.dir, r.dir+".away"))
	topic.write(r.client, 10, 100, true)
	if start := topic.producedStart(); start != 0 {
		t.Errorf("Produce reports the log start %d", start)
	}

	var cut kadm.Offsets
	for p, at := range []int64{4, 10, 15} { // below, at and above the stored end
		cut.AddOffset(topic.name, int32(p), at, -1)
		topic.written[p] = topic.written[p][at:]
	}
	deleted, err := r.admin.DeleteRecords(r.ctx, cut)
	r.must(errors.Join(err, deleted.Error()))
	if start := topic.producedStart(); start != 4 {
		t.Errorf("Produce reports the log start %d", start)
	}
	r.Nodes[topic.leader()-1].Kill()
	r.until("the next leaders", func() error {
		starts, err := r.admin.ListStartOffsets(r.ctx, topic.name)
		if err = errors.Join(err, starts.Error()); err != nil {
			return err
		}
		cut.Each(func(want kadm.Offset) {
			if got, _ := starts.Lookup(want.Topic, want.Partition); got.Offset != want.At {
				t.Errorf("partition %d starts at %d, want %d", want.Partition, got.Offset, want.At)
			}
		})
		return nil
	})
	r.must(os.Rename(r.dir+".away", r.dir))
	topic.offload()
	topic.expect(topic.consumer())
}

// producedStart appends a record to partition 0, and returns the log start in the response.
func (t *topic) producedStart() int64 {
	first := t.written[0][0]
	b := recordbatch.NewBuilder()
	b.Append(first.Timestamp.UnixMilli(), nil, first.Value)
	batch, err := b.Build(recordbatch.None)
	t.must(err)
	req := kmsg.NewPtrProduceRequest()
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: t.name, TopicID: t.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}
	resp, err := req.RequestWith(t.ctx, t.client.Broker(int(t.leader())))
	t.must(err)
	p := resp.Topics[0].Partitions[0]
	t.must(kerr.ErrorForCode(p.ErrorCode))
	t.written[0] = append(t.written[0], &kgo.Record{Offset: p.BaseOffset, Value: first.Value, Timestamp: first.Timestamp})
	return p.LogStartOffset
}

// The store has records that the new leader lacks, and two transactions span their end (S11).
func TestUncleanLeaderContinuesAfterTheStore(t *testing.T) {
	long(t, "stops nodes; package replica tests the same rules on virtual time")
	r := startInRacks(t, 3)
	topic := r.topic("unclean", 1)
	moved, err := r.admin.AlterPartitionAssignments(r.ctx, kadm.AlterPartitionAssignmentsReq{topic.name: {0: {1, 2}}})
	r.must(errors.Join(err, moved.Error()))
	r.want(0, "config set topic/"+topic.name+" min.insync.replicas=1")
	topic.awaitISR(2)
	aborted, committed, open := r.transaction("aborted"), r.transaction("committed"), r.transaction("open")
	topic.write(aborted, 2, 100, false)
	topic.write(committed, 2, 100, true)
	r.must(r.Nodes[1].Stop())
	topic.awaitISR(1)
	topic.write(r.client, 5, 100, true)
	topic.write(open, 1, 100, false) // the stored end cannot pass it
	r.must(errors.Join(aborted.EndTransaction(r.ctx, kgo.TryAbort), committed.EndTransaction(r.ctx, kgo.TryCommit)))
	r.until("the upload", func() error {
		if end := topic.list(earliestPending).Offset; end != 9 {
			return fmt.Errorf("stored end %d", end)
		}
		return nil
	})

	r.Nodes[0].Kill()
	r.Nodes[1].Restart()
	r.until("the election of node 2", func() error {
		elected, err := r.admin.ElectLeaders(r.ctx, kadm.ElectLiveReplica, kadm.TopicsSet{topic.name: {0: {}}})
		return errors.Join(err, elected[topic.name][0].Err)
	})
	next := r.transaction("aborted") // the same producer id, in a later transaction
	topic.write(next, 2, 100, true)
	r.must(next.EndTransaction(r.ctx, kgo.TryCommit))
	if at := topic.written[0][7].Offset; at != 11 {
		t.Errorf("the first new record is at %d, want it after two markers at the stored end", at)
	}
	topic.expect(topic.consumer())

	r.Nodes[0].Restart()
	topic.awaitISR(2)
	r.must(r.Nodes[1].Stop())
	topic.write(r.client, 2, 100, true)
	topic.offload()
	topic.expect(topic.consumer())
}

// awaitISR waits until partition 0 has two replicas, of which n are in sync.
func (t *topic) awaitISR(n int) {
	t.until("the ISR to change", func() error {
		topics, err := t.admin.ListTopics(t.ctx, t.name)
		if p := topics[t.name].Partitions[0]; err == nil && (len(p.Replicas) != 2 || len(p.ISR) != n) {
			err = fmt.Errorf("replicas %v, ISR %v", p.Replicas, p.ISR)
		}
		return err
	})
}
