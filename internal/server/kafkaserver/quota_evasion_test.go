package kafkaserver

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// New connections get no more records than the quota allows, whether the responses are buffered or streamed, and leave no debt for
// what they did not get.
func TestFetchQuotaWithNewConnections(t *testing.T) {
	for _, rate := range []int{5_000, 100_000} {
		virtual(t, func(t *testing.T) {
			s := newStack(t, Limits{})
			s.topic(t, "t", 1)
			c := s.dial(t)
			for range 20 {
				c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, rate*3/4)}))
			}
			s.setQuota(t, metadata.QuotaFetch, float64(rate))
			fetch := func() (bytes int, wait time.Duration) {
				r := s.dial(t).ask(12, fetchRequest("t", 0, map[int32]int64{0: 0})).(*kmsg.FetchResponse)
				if p := r.Topics[0].Partitions[0]; p.ErrorCode != 0 || p.HighWatermark != 20 {
					t.Fatalf("error %d, high watermark %d", p.ErrorCode, p.HighWatermark)
				}
				return len(r.Topics[0].Partitions[0].RecordBatches), time.Duration(r.ThrottleMillis) * time.Millisecond
			}
			total, wait := 0, time.Duration(0)
			for range 20 {
				var n int
				n, wait = fetch()
				total += n
			}
			if total < 10*rate || total > 20*rate || wait <= 0 || wait > 10*time.Second {
				t.Errorf("at %d bytes per second: %d bytes, and a wait of %v", rate, total, wait)
			}
			time.Sleep(wait)
			if n, _ := fetch(); n == 0 {
				t.Error("no records after the wait")
			}
		})
	}
}

// Requests that arrive together with one that exceeds a quota wait like later ones.
func TestQuotaWithPipelinedRequests(t *testing.T) { virtual(t, testQuotaWithPipelinedRequests) }

func testQuotaWithPipelinedRequests(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.setQuota(t, metadata.QuotaProduce, 100)
	c := s.dial(t)
	took := elapsed(func() {
		c.send(slices.Concat(c.frame(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 1500)})), c.frame(9, kmsg.NewPtrMetadataRequest())))
		for range 2 {
			if _, err := c.read(time.Minute); err != nil {
				t.Fatal(err)
			}
		}
	})
	if took < 5*time.Second {
		t.Errorf("the second request was answered after %v", took)
	}
}

func TestMutationQuotaForAutomaticCreation(t *testing.T) {
	virtual(t, testMutationQuotaForAutomaticCreation)
}

func testMutationQuotaForAutomaticCreation(t *testing.T) {
	tr := newTrio(t)
	tr.nodes[0].setQuota(t, metadata.QuotaMutations, .25)
	exist := func(node int32, names ...string) (n int) {
		t.Helper()
		for _, topic := range tr.dial(node).ask(9, metadataRequest(true, names...)).(*kmsg.MetadataResponse).Topics {
			if topic.ErrorCode == 0 {
				n++
			} else if topic.ErrorCode != kerr.UnknownTopicOrPartition.Code {
				t.Errorf("%s: %s", *topic.Topic, code(topic.ErrorCode))
			}
		}
		return n
	}
	if n := exist(2, "a", "b", "c", "d", "e"); n != 3 {
		t.Errorf("one request has created %d topics", n)
	}
	if exist(1, "d")+exist(3, "d") != 0 {
		t.Error("a topic was created over the quota")
	}
	if exist(3, metadata.OffsetsTopic) != 1 {
		t.Error("the offsets topic was not created")
	}
	time.Sleep(2 * time.Second)
	if n := exist(1, "d", "e"); n != 1 {
		t.Errorf("after the wait, %d topics were created", n)
	}
}

// One request cannot change any number of topics, and items that fail cost nothing.
func TestMutationQuotaWithinARequest(t *testing.T) { virtual(t, testMutationQuotaWithinARequest) }

func testMutationQuotaWithinARequest(t *testing.T) {
	s := newStack(t, Limits{})
	s.setQuota(t, metadata.QuotaMutations, 1)
	create := func(partitions int32, names ...string) (codes []int16, throttleMs int32) {
		req := kmsg.NewPtrCreateTopicsRequest()
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 1})
		}
		r := s.dial(t).ask(6, req).(*kmsg.CreateTopicsResponse)
		for _, topic := range r.Topics {
			codes = append(codes, topic.ErrorCode)
		}
		return codes, r.ThrottleMillis
	}
	expect := func(what string, codes []int16, ms int32, want ...any) {
		t.Helper()
		if got := fmt.Sprint(codes, ms); got != fmt.Sprint(want...) {
			t.Errorf("%s: errors and throttle time %s, expected %v", what, got, want)
		}
	}
	over := kerr.ThrottlingQuotaExceeded.Code
	codes, ms := create(1<<30, "huge")
	expect("invalid", codes, ms, []int16{kerr.InvalidPartitions.Code}, 0)
	codes, ms = create(6, "twice", "a", "b", "c", "twice", "c")
	expect("duplicates", codes, ms, []int16{kerr.InvalidRequest.Code, 0, over, over}, 0)
	codes, ms = create(6, "b", "a", "c")
	expect("create", codes, ms, []int16{0, kerr.TopicAlreadyExists.Code, over}, 2000)

	time.Sleep(2 * time.Second)
	add := kmsg.NewPtrCreatePartitionsRequest()
	add.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 7}, {Topic: "b", Count: 7}}
	added := s.dial(t).ask(3, add).(*kmsg.CreatePartitionsResponse)
	expect("add partitions", []int16{added.Topics[0].ErrorCode, added.Topics[1].ErrorCode}, added.ThrottleMillis, []int16{0, over}, 1000)

	time.Sleep(time.Second)
	trashed := s.image().ClientTopic("a").ID
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames = []string{"a", "b"}
	removed := s.dial(t).ask(5, remove).(*kmsg.DeleteTopicsResponse)
	expect("delete", []int16{removed.Topics[0].ErrorCode, removed.Topics[1].ErrorCode}, removed.ThrottleMillis, []int16{0, over}, 7000)

	c := s.dial(t)
	c.introduce("chronikctl")
	purge := &chronikapi.PurgeTopicsRequest{Topics: []chronikapi.TopicID{{ID: trashed}, {ID: s.image().ClientTopic("b").ID}}}
	purged := c.ask(0, purge).(*chronikapi.PurgeTopicsResponse)
	expect("delete for good, from the trash and not", []int16{purged.Topics[0].ErrorCode, purged.Topics[1].ErrorCode}, 0, []int16{0, over}, 0)
}
