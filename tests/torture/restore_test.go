package torture

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// restored is a new cluster with the backup of a run.
type restored struct {
	*run
	ctx    context.Context
	nodes  *testcluster.Cluster
	client *kgo.Client
	backup *catalog.Descriptor
}

// checkRestore restores a complete backup while the store is flaky, and compares the result with what was acknowledged.
func (r *run) checkRestore(ctx context.Context, backup *catalog.Descriptor) {
	t, s := r.t, r.load.store
	x := &restored{run: r, ctx: ctx, backup: backup, nodes: testcluster.StartCluster(t, 3, testcluster.Options{Config: config + s.config(), Env: s.env()})}
	x.restore()
	var err error
	if x.client, err = kgo.NewClient(kgo.SeedBrokers(x.nodes.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner())); err != nil {
		t.Fatal(err)
	}
	defer x.client.Close()
	t.Logf("backup %d restored: %d records, %d keys, output for %d records below the group's offsets", backup.ID.Number, x.checkLogs(), x.checkTable(), x.checkTransfers())
	r.checkAlarms(x.nodes.Nodes)
}

// restore repeats the command while the cluster has not set up its store, or cannot read the plan. No partition may fail.
func (x *restored) restore() {
	s := x.load.store
	s.flaky(1)
	defer s.faulty.Deliver(x.ctx)
	defer s.faulty.Heal()
	if err := poll.Retry(x.ctx, func() error {
		out, err := x.nodes.Expect(x.ctx, 0, fmt.Sprintf("backup restore %d --cluster=%s --yes", x.backup.ID.Number, x.backup.Cluster))
		return poll.FinalIf(err, strings.Contains(out, "has failed"))
	}); err != nil {
		x.t.Fatal(err)
	}
}

// read appends a record to each partition, and returns the committed records before these, and their offsets. Every record that was
// acknowledged before the backup must be below them.
func (x *restored) read(name string, n int32) (records []*kgo.Record, ends []int64) {
	for p := range n {
		r, err := x.client.ProduceSync(x.ctx, &kgo.Record{Topic: name, Partition: p, Key: []byte("end"), Value: []byte("end")}).First()
		if err != nil {
			x.t.Fatalf("produce to the restored %s-%d: %v", name, p, err)
		}
		ends = append(ends, r.Offset)
	}
	records, err := testcluster.ReadAll(x.ctx, x.nodes.Nodes[0].Kafka, name, n, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		x.t.Fatalf("read the restored %s: %v", name, err)
	}
	for _, a := range x.load.store.history[name] {
		if a.at.Before(x.backup.Time) && a.Offset >= ends[a.Partition] {
			x.t.Fatalf("the restored %s-%d ends at %d; offset %d was acknowledged %v before the backup", name, a.Partition, ends[a.Partition], a.Offset, x.backup.Time.Sub(a.at))
		}
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Offset >= ends[r.Partition] }), ends
}

// checkLogs compares the topics of the ledger with the originals, and returns the number of their records.
func (x *restored) checkLogs() (total int) {
	type place struct {
		topic     string
		partition int32
		offset    int64
	}
	originals := map[place][]byte{}
	for _, r := range x.records {
		originals[place{r.Topic, r.Partition, r.Offset}] = r.Value
	}
	for name, n := range x.load.topics() {
		if history := x.load.store.history[name]; len(history) == 0 || !history[0].at.Before(x.backup.Time) {
			continue // the backup need not have it
		}
		records, ends := x.read(name, n)
		for _, r := range records {
			if want := originals[place{name, r.Partition, r.Offset}]; !bytes.Equal(r.Value, want) {
				x.t.Fatalf("the restored %s-%d has %q at offset %d, the original %q", name, r.Partition, r.Value, r.Offset, want)
			}
			ends[r.Partition]--
		}
		if total += len(records); slices.ContainsFunc(ends, func(missing int64) bool { return missing != 0 }) {
			x.t.Errorf("the partitions of the restored %s lack %v records", name, ends)
		}
	}
	if total == 0 {
		x.t.Error("no record was restored: the run has shown nothing")
	}
	return total
}

// checkTable compares the compacted topic with what was written below its ends, and returns the number of its keys.
func (x *restored) checkTable() int {
	records, ends := x.read(tableTopic, tablePartitions)
	got, want := map[string]string{}, map[string]string{}
	for _, r := range records {
		put(got, r)
	}
	for _, a := range x.load.store.history[tableTopic] {
		if a.Offset < ends[a.Partition] {
			put(want, &a.Record)
		}
	}
	if !maps.Equal(got, want) {
		x.t.Errorf("the restored compacted topic has\n%v, written below %v was\n%v", got, ends, want)
	}
	return len(got)
}

// checkTransfers verifies that the application would skip nothing, and returns the number of input records that it would not read again.
func (x *restored) checkTransfers() (passed int) {
	output, _ := x.read(transferOutput, transferPartitions)
	copies := newTally()
	for _, r := range output {
		copies.add(r)
	}
	for _, what := range x.load.transfers.checkPrefix(copies) {
		x.t.Errorf("the restored output: %s", what)
	}
	offsets, err := kadm.NewClient(x.client).FetchOffsets(x.ctx, transferGroup)
	if err != nil {
		x.t.Fatal(err)
	}
	input, _ := x.read(transferInput, transferPartitions)
	for _, r := range input {
		n, err := strconv.Atoi(string(r.Value))
		if err != nil || int64(n) != r.Offset*transferPartitions+int64(r.Partition) {
			x.t.Fatalf("the restored %s-%d has %q at offset %d", transferInput, r.Partition, r.Value, r.Offset)
		}
		if at, _ := offsets.Lookup(transferInput, r.Partition); r.Offset < at.At {
			if passed++; copies.copies[0][n] == "" || copies.copies[1][n] == "" {
				x.t.Fatalf("the restored group is at offset %d of %s-%d, but the output lacks offset %d", at.At, transferInput, r.Partition, r.Offset)
			}
		}
	}
	if passed == 0 {
		x.t.Error("the restored group has no offsets: the run has shown nothing")
	}
	return passed
}
