package metaclient

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

func TestEveryAcquiredOffsetIsAcknowledged(t *testing.T) {
	record := func(offset int64, outcome kgo.AckStatus) *ShareRecord {
		return &ShareRecord{Record: &kgo.Record{Offset: offset}, Outcome: outcome}
	}
	a := acquisition{ranges: []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord{{FirstOffset: 2, LastOffset: 6}, {FirstOffset: 9, LastOffset: 14}}, decoded: 13,
		records: []*ShareRecord{record(3, kgo.AckAccept), record(4, kgo.AckAccept), record(6, kgo.AckAccept), record(9, kgo.AckAccept), record(10, kgo.AckRelease)}}
	got := ""
	for _, b := range a.acknowledgements() {
		got += fmt.Sprintf("%d-%d%v ", b.FirstOffset, b.LastOffset, b.AcknowledgeTypes)
	}
	if want := "2-2[0] 3-4[1] 5-5[0] 6-6[1] 9-9[1] 10-10[2] 11-12[0] 13-14[2] "; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// One record that is not finished holds back the start offset, but not the lag. The reader follows a partition to another leader.
func TestShareLagLeavesOutFinishedRecords(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "jobs"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, start := t.Context(), kadm.Offsets{}
	for range 10 {
		if err := c.Kafka().ProduceSync(ctx, &kgo.Record{Topic: "jobs"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	start.AddOffset("jobs", 0, 0, -1)
	if _, err := c.SetOffsets(ctx, &Group{Name: "workers", GroupDetails: GroupDetails{Type: ShareGroup}}, start); err != nil {
		t.Fatal(err)
	}
	reader, err := c.NewShareReader("workers", []string{"jobs"})
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	fetch := func(limit int64) (records []*ShareRecord) {
		poll.True(t, time.Minute, "records", func() bool {
			records, _ = reader.Fetch(ctx, limit)
			return len(records) > 0
		})
		return records
	}
	for _, r := range fetch(4)[1:] {
		r.Outcome = kgo.AckAccept
	}
	if err := reader.Acknowledge(ctx); err != nil {
		t.Fatal(err)
	}
	g, err := c.RequireGroup(ctx, time.Now(), "workers")
	if err != nil {
		t.Fatal(err)
	}
	if p := g.Partitions[0]; g.Type != ShareGroup || g.Lag != 7 || p.Committed != 0 || p.Progress() != 3 || p.Members != 1 {
		t.Errorf("%+v", g)
	}
	if n := c.CountGroupsOf(ctx, "jobs", 10); n != 1 {
		t.Errorf("%d groups have offsets", n)
	}
	if err := cl.MoveTopicPartition("jobs", 0, 1-cl.LeaderFor("jobs", 0)); err != nil {
		t.Fatal(err)
	}
	if r := fetch(1); len(r) != 1 || r[0].Offset != 0 || r[0].Deliveries != 2 {
		t.Errorf("%+v", r[0])
	}
}

// chronik-top may connect before an upgrade is finalized, when the nodes do not advertise the requests for the newer groups yet.
func TestGroupsOfATypeThatWasEnabledAfterConnecting(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "jobs"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	var finalized atomic.Bool
	cl.ControlKey(int16(kmsg.ApiVersions), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.ApiVersionsResponse)
		kversion.V3_0_0().EachMaxKeyVersion(func(key, version int16) {
			resp.ApiKeys = append(resp.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key, MaxVersion: version})
		})
		return resp, nil, !finalized.Load()
	})
	open := func() *Client {
		c, err := OpenTarget("chronik-top", Target{Bootstrap: cl.ListenAddrs()})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	early, start := open(), kadm.Offsets{}
	if groups, err := early.Groups(t.Context(), time.Now(), "workers"); err != nil || groups[0].State != "Dead" {
		t.Fatal(groups, err)
	}
	finalized.Store(true)
	start.AddOffset("jobs", 0, 0, -1)
	if _, err := open().Admin().AlterShareGroupOffsets(t.Context(), "workers", start); err != nil {
		t.Fatal(err)
	}
	if g, err := early.RequireGroup(t.Context(), time.Now(), "workers"); err != nil || g.Type != ShareGroup || len(g.Partitions) != 1 {
		t.Errorf("%+v, %v", g, err)
	}
}
