package metaclient

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupAt(topic string, partition int32, committed int64) Group {
	return Group{Partitions: []GroupPartition{{Topic: topic, Partition: partition, Committed: committed, End: 100, Lag: 100 - committed}}}
}

func TestAgeSearchesBeginWithTheMostEndangered(t *testing.T) {
	groups := []Group{groupAt("a", 0, 20), groupAt("a", 1, 30), groupAt("a", 0, 10), groupAt("b", 0, 90), groupAt("a", 0, 10), groupAt("c", 0, 100)}
	var got []string
	for _, s := range ageSearches(groups) {
		got = append(got, fmt.Sprintf("%s-%d@%d for %d", s.topic, s.partition, s.from, len(s.positions)))
	}
	if want := []string{"a-0@10 for 2", "b-0@90 for 1", "a-1@30 for 1", "a-0@20 for 1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAgeFetcherStopsAtItsLimit(t *testing.T) {
	c := fakeClient(t, kfake.SeedTopics(1, "t"))
	for range 2 { // batches of one record
		if err := c.Kafka().ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	details, err := c.RequireTopics(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	searches := ageSearches([]Group{groupAt("t", 0, 1), groupAt("t", 0, 0)})
	f := newAgeFetcher(c)
	f.left.Store(1)
	f.search(t.Context(), searches, details)
	if !searches[0].found || searches[0].from != 0 || !errors.Is(searches[1].err, errAgeBytes) {
		t.Errorf("%+v, %+v", searches[0], searches[1])
	}
}

func TestFetchedAgesSkipMarkersAndAbortedRecords(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	must(err)
	defer cl.Close()
	// kfake omits the aborted transactions if a response reaches MaxBytes. The partition's limit remains.
	cl.ControlKey(kmsg.Fetch.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		req.(*kmsg.FetchRequest).MaxBytes = 1 << 20
		return nil, nil, false
	})
	c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()})
	must(err)
	defer c.Close()
	now := time.Now()
	producer, err := c.With(kgo.TransactionalID("p"))
	must(err)
	defer producer.Close()
	write := func(age time.Duration) {
		must(producer.BeginTransaction())
		must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Timestamp: now.Add(-age)}).FirstErr())
	}
	check := func(offset int64, want time.Duration) {
		t.Helper()
		must(c.Admin().CommitAllOffsets(t.Context(), "g", kadm.Offsets{"t": {0: {Topic: "t", At: offset, LeaderEpoch: -1}}}))
		g, err := c.RequireGroup(t.Context(), now, "g")
		must(err)
		if g.Lag == 0 || g.BehindMs != want.Milliseconds() || g.CaughtUp() != (want == 0) {
			t.Errorf("at offset %d: %+v, want %v behind", offset, g, want)
		}
	}
	write(3 * time.Hour)
	must(producer.EndTransaction(t.Context(), kgo.TryAbort))
	check(0, 0)
	write(2 * time.Hour)
	must(producer.EndTransaction(t.Context(), kgo.TryCommit))
	check(0, 2*time.Hour)
	check(3, 0)
	write(time.Hour) // stays open
	check(3, time.Hour)
}
