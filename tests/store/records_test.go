package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/uuid"
)

// create creates a topic with settings, which are NAME=VALUE. A tiered one is refused until the cluster has set up its store.
func (r *rig) create(topic string, partitions int32, settings ...string) (id uuid.UUID) {
	r.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		configs[name] = &value
	}
	r.until("the topic "+topic, func() error {
		created, err := r.admin.CreateTopic(r.ctx, partitions, -1, configs, topic)
		if id = uuid.UUID(created.ID); !slices.Contains(settings, tiering) {
			r.must(err)
		}
		return err
	})
	r.ends[topic] = make([]int64, partitions)
	return id
}

// alter changes settings of a topic, which are NAME=VALUE.
func (r *rig) alter(topic string, settings ...string) error {
	var changes []kadm.AlterConfig
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	resp, err := r.admin.AlterTopicConfigs(r.ctx, changes, topic)
	if err != nil {
		return err
	}
	return resp[0].Err
}

// deleteRecords moves the log start of partition 0.
func (r *rig) deleteRecords(topic string, start int64) error {
	deleted, err := r.admin.DeleteRecords(r.ctx, kadm.Offsets{topic: {0: {Topic: topic, At: start}}})
	return errors.Join(err, deleted.Error())
}

func value(topic string, partition int32, offset int64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%s/%d/%d ", topic, partition, offset), 100)
}

// write appends n records to each partition.
func (r *rig) write(topic string, n int64) {
	r.Helper()
	var records []*kgo.Record
	for p, end := range r.ends[topic] {
		for offset := end; offset < end+n; offset++ {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(p), Value: value(topic, int32(p), offset)})
		}
		r.ends[topic][p] += n
	}
	r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
}

// read checks that one consumer gets all records of all partitions from an offset on, without being reset.
func (r *rig) read(topic string, from int64) {
	r.Helper()
	next, starts := slices.Repeat([]int64{from}, len(r.ends[topic])), map[int32]kgo.Offset{}
	for p := range next {
		starts[int32(p)] = kgo.NewOffset().At(from)
	}
	c := r.connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
	defer c.Close()
	for !slices.Equal(next, r.ends[topic]) {
		fetches := c.PollFetches(r.ctx)
		if err := fetches.Err(); err != nil {
			r.Fatalf("read %s at %v: %v", topic, next, err)
		}
		for _, got := range fetches.Records() {
			if got.Offset != next[got.Partition] || !bytes.Equal(got.Value, value(topic, got.Partition, got.Offset)) {
				r.Fatalf("%s-%d: got %.40q at offset %d, want offset %d", topic, got.Partition, got.Value, got.Offset, next[got.Partition])
			}
			next[got.Partition]++
		}
	}
}

// localStarts waits until the oldest offsets on the disks of the partitions' leaders are as wanted, and returns them.
func (r *rig) localStarts(topic string, wanted func(starts []int64) bool) (starts []int64) {
	r.Helper()
	r.until("the local starts of "+topic, func() error {
		listed, err := r.admin.ListLocalLogStartOffsets(r.ctx, topic)
		if err = errors.Join(err, listed.Error()); err != nil {
			return err
		}
		starts = make([]int64, len(listed[topic]))
		listed.Each(func(o kadm.ListedOffset) { starts[o.Partition] = o.Offset })
		if len(starts) == 0 || !wanted(starts) {
			return fmt.Errorf("the disks begin at %v", starts)
		}
		return nil
	})
	return starts
}

// offload waits until all records have left the leaders' disks.
func (r *rig) offload(topic string) {
	r.Helper()
	r.localStarts(topic, func(starts []int64) bool { return slices.Equal(starts, r.ends[topic]) })
}

// onDisk checks that the leaders' disks have all records from an offset on.
func (r *rig) onDisk(topic string, from int64) {
	r.Helper()
	if starts := r.localStarts(topic, func([]int64) bool { return true }); slices.Max(starts) > from {
		r.Fatalf("the disks of %s begin at %v, after offset %d", topic, starts, from)
	}
	r.read(topic, from)
}

// put produces records with the values to a partition. Their keys are the values up to a colon.
func (r *rig) put(client *kgo.Client, topic string, partition int32, values ...string) {
	r.Helper()
	var records []*kgo.Record
	for _, v := range values {
		key, _, _ := strings.Cut(v, ":")
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(v)})
	}
	r.must(client.ProduceSync(r.ctx, records...).FirstErr())
}

// get returns what a read_committed consumer gets from a partition, as OFFSET=VALUE, up to the value last.
func (r *rig) get(topic string, partition int32, last string) string {
	r.Helper()
	c := r.connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer c.Close()
	var got []string
	for r.ctx.Err() == nil {
		for _, record := range c.PollFetches(r.ctx).Records() {
			if got = append(got, fmt.Sprintf("%d=%s", record.Offset, record.Value)); string(record.Value) == last {
				return strings.Join(got, " ")
			}
		}
	}
	r.Fatalf("%s-%d ends before %s: %v", topic, partition, last, got)
	return ""
}

// has appends a record to a partition, and compares all that a consumer gets.
func (r *rig) has(topic string, partition int32, want string) {
	r.Helper()
	r.put(r.client, topic, partition, "new")
	if got := r.get(topic, partition, "new"); got != want {
		r.Errorf("%s-%d has\n%s, want\n%s", topic, partition, got, want)
	}
}

func (r *rig) commit(group, topic string, partition int32, offset int64) {
	r.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: 0, Metadata: "note"})
	r.must(r.admin.CommitAllOffsets(r.ctx, group, offsets))
}

func (r *rig) committed(group, topic string, partition int32, want int64) {
	r.Helper()
	offsets, err := r.admin.FetchOffsets(r.ctx, group)
	r.must(err)
	if o, ok := offsets.Lookup(topic, partition); !ok || o.At != want || o.LeaderEpoch != -1 || o.Metadata != "note" {
		r.Errorf("%s is at %+v in %s-%d, want %d without an epoch", group, o, topic, partition, want)
	}
}

// produce appends n small records to a partition.
func (r *rig) produce(cl *kgo.Client, topic string, partition int32, n int) {
	r.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Appendf(nil, "record %d", i)}
	}
	r.must(cl.ProduceSync(r.ctx, records...).FirstErr())
}

// transaction returns a producer that has begun a transaction.
func (r *rig) transaction(id string, o ...kgo.Opt) *kgo.Client {
	producer := r.connect(append(o, kgo.TransactionalID(id))...)
	r.must(producer.BeginTransaction())
	return producer
}
