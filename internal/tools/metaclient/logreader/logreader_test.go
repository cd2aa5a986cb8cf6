package logreader

import (
	"context"
	"errors"
	"net"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sampleLog returns a small but complete history.
func sampleLog() []metadata.Event {
	disk := uuid.UUID{1: 7}
	topic := uuid.UUID{2: 9}
	return []metadata.Event{
		&metadata.VotersChanged{Voters: []metadata.Voter{{NodeID: 1, DiskID: disk}}},
		&metadata.ClusterFounded{ClusterID: "c1", Founders: []metadata.Voter{{NodeID: 1, DiskID: disk}}, TimestampMs: 1_700_000_000_000},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 2, Incarnation: uuid.UUID{3: 1}, DiskID: disk, Endpoints: []metadata.Endpoint{{Listener: "kafka", Host: "h", Port: 9092}}},
		&metadata.TopicCreated{Name: "orders", TopicID: topic, TimestampMs: 1_700_000_001_000, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}},
		&metadata.SetLeader{Name: "orders", TopicID: topic, Leader: -1, ISR: []int32{1}, LeaderEpoch: 1, PartitionEpoch: 1},
	}
}

func record(offset int64, ev metadata.Event) *kgo.Record {
	return &kgo.Record{Offset: offset, LeaderEpoch: 1, Key: []byte(ev.Key()), Value: metadata.AppendEvent(nil, ev), Headers: []kgo.RecordHeader{{Key: "type", Value: []byte("event")}}}
}

func TestFoldIsTheServersApply(t *testing.T) {
	f := NewFold(0)
	want := metadata.Empty()
	for i, ev := range sampleLog() {
		step := f.Apply(decodeEntry(record(int64(i), ev)))
		next, _, err := metadata.Apply(want, metadata.Entry{Offset: int64(i), Event: ev})
		if err != nil {
			t.Fatal(err)
		}
		want = next
		if step.Before == step.After || f.Err != nil {
			t.Fatalf("event %d had no effect: %v", i, f.Err)
		}
	}
	if f.Image.Hash() != want.Hash() {
		t.Fatal("the fold's image differs from the server's")
	}
	hash := want.Hash().Bytes()
	f.Apply(Entry{Offset: 5, Type: TypeImageHash, Value: hash[:]})
	if f.Err != nil {
		t.Fatalf("an equal hash was rejected: %v", f.Err)
	}
	hash[3]++
	f.Apply(Entry{Offset: 6, Type: TypeImageHash, Value: hash[:]})
	if f.Err == nil {
		t.Fatal("a wrong hash was accepted")
	}
	image := f.Image
	if f.Apply(decodeEntry(record(7, sampleLog()[3]))); f.Image != image {
		t.Error("the fold continued after an error")
	}
}

func TestFoldStopsAtWhatItDoesNotKnow(t *testing.T) {
	f := NewFold(0)
	f.Apply(decodeEntry(&kgo.Record{Offset: 0, Value: []byte(`{"type":"FromTheFuture","v":9}`)}))
	if !errors.Is(f.Err, metadata.ErrUnknownEvent) {
		t.Errorf("got %v", f.Err)
	}
}

func TestDiffImages(t *testing.T) {
	f := NewFold(0)
	var step Step
	for i, ev := range sampleLog() {
		step = f.Apply(decodeEntry(record(int64(i), ev)))
	}
	got := DiffImages(step.Before, step.After)
	want := []EntityChange{{Key: "partition/orders/0", Op: "~", Fields: []FieldChange{{Field: "leader", Before: "1", After: "-1"}, {Field: "leaderEpoch", Before: "0", After: "1"}, {Field: "partitionEpoch", Before: "0", After: "1"}}}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestEveryEventIsDescribed(t *testing.T) {
	events := sampleLog()
	for _, name := range metadata.EventTypes() {
		ev, err := metadata.DecodeEvent([]byte(`{"type":"` + name + `","v":1}`))
		if err != nil {
			t.Fatal(err)
		}
		events = append(events, ev)
	}
	for _, ev := range events {
		if Describe(Entry{Event: ev, Type: ev.Type()}) == "" {
			t.Errorf("%s has no description", ev.Type())
		}
	}
}

func newCluster(t *testing.T, opts ...kfake.Opt) (*kfake.Cluster, *metaclient.Client) {
	t.Helper()
	cl, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(3)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return cl, c
}

func TestTailReadsAndFollows(t *testing.T) {
	_, c := newCluster(t, kfake.SeedTopics(1, metaclient.MetadataTopic))
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	put := func(events ...metadata.Event) {
		for _, ev := range events {
			r := record(0, ev)
			r.Topic = metaclient.MetadataTopic
			if err := c.Kafka().ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	all := sampleLog()
	put(all[:3]...)
	tail, err := OpenTail(ctx, c, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer tail.Close()
	if tail.Start != 0 || tail.End != 3 {
		t.Errorf("bounds %d %d", tail.Start, tail.End)
	}
	var got []Entry
	for len(got) < 2 {
		entries, err := tail.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, entries...)
	}
	put(all[3])
	for len(got) < 3 {
		entries, err := tail.Poll(ctx)
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, entries...)
	}
	if got[0].Type != "ClusterFounded" || got[2].Type != "TopicCreated" || got[2].Offset != 3 || got[2].Key != "topic/orders" {
		t.Errorf("got %+v", got)
	}
}

// TestTailNoticesAnotherCluster restarts a server with an empty directory. The entries of its new metadata log must not be returned as if
// they continued the old one, even if there are more of them.
func TestTailNoticesAnotherCluster(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	write := func(c *metaclient.Client, entries int) {
		for range entries {
			r := record(0, &metadata.TopicDeleted{Name: "x"})
			r.Topic = metaclient.MetadataTopic
			if err := c.Kafka().ProduceSync(ctx, r).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
	first, c := newCluster(t, kfake.NumBrokers(1), kfake.ClusterID("first"), kfake.SeedTopics(1, metaclient.MetadataTopic))
	write(c, 2)
	tail, err := OpenTail(ctx, c, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer tail.Close()
	if entries, err := tail.Poll(ctx); err != nil || len(entries) == 0 {
		t.Fatalf("%v, %v", entries, err)
	}
	_, text, _ := net.SplitHostPort(first.ListenAddrs()[0])
	port, _ := strconv.Atoi(text)
	first.Close()
	_, other := newCluster(t, kfake.NumBrokers(1), kfake.Ports(port), kfake.ClusterID("second"), kfake.SeedTopics(1, metaclient.MetadataTopic))
	write(other, 5)
	for {
		entries, err := tail.Poll(ctx)
		if errors.Is(err, ErrOtherCluster) {
			return
		}
		for _, e := range entries {
			if e.Offset >= 2 {
				t.Fatalf("entry %d of the other cluster was returned", e.Offset)
			}
		}
		if ctx.Err() != nil {
			t.Fatalf("want ErrOtherCluster, got %v", err)
		}
	}
}

func TestParsePointRefusesOffsetsOutOfRange(t *testing.T) {
	for _, s := range []string{"-1", "9223372036854775807"} {
		if p, err := ParsePoint(s, time.Now()); err == nil {
			t.Errorf("%s is accepted as %+v", s, p)
		}
	}
}
