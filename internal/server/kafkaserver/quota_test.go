package kafkaserver

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// setQuota sets a quota with a client's own request. Without an entity it applies to every user.
func (s *stack) setQuota(t *testing.T, quota string, v float64, entity ...kmsg.AlterClientQuotasRequestEntryEntity) {
	t.Helper()
	if s.image().Cluster().MetadataVersion < metadata.QuotaVersion {
		if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.LatestVersion, false); err != nil {
			t.Fatal(err)
		}
	}
	if len(entity) == 0 {
		entity = []kmsg.AlterClientQuotasRequestEntryEntity{{Type: quotaUser}}
	}
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: quota, Value: v}}}}
	if r := s.dial(t).ask(1, req).(*kmsg.AlterClientQuotasResponse); r.Entries[0].ErrorCode != 0 {
		t.Fatalf("set %s: %s", quota, *r.Entries[0].ErrorMessage)
	}
}

// awaits checks that the connection, whose last response had the throttle time ms, serves the next request only after that time. The
// time begins before the response arrives, so it is measured from asked, when the throttled request was sent.
func (c *client) awaits(what string, asked time.Time, ms int32, least time.Duration) {
	c.t.Helper()
	d := time.Duration(ms) * time.Millisecond
	if d < least || d > least+time.Second {
		c.t.Errorf("%s: the throttle time is %v, expected about %v", what, d, least)
	}
	c.ask(3, apiVersionsRequest())
	if took := time.Since(asked); took < d-50*time.Millisecond {
		c.t.Errorf("%s: the next request was answered after %v, expected %v", what, took, d)
	}
}

func TestBandwidthQuotas(t *testing.T) { virtual(t, testBandwidthQuotas) }

func testBandwidthQuotas(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.setQuota(t, metadata.QuotaProduce, 100_000)
	c := s.dial(t)
	free := c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 900_000)})).(*kmsg.ProduceResponse)
	if free.ThrottleMillis != 0 {
		t.Errorf("a burst was throttled for %d ms", free.ThrottleMillis)
	}
	over := s.dial(t).ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 150_000)})).(*kmsg.ProduceResponse)
	if over.Topics[0].Partitions[0].ErrorCode != 0 {
		t.Errorf("over the quota: %+v", over.Topics)
	}
	asked := time.Now()
	c.awaits("produce", asked, c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 10)})).(*kmsg.ProduceResponse).ThrottleMillis, 200*time.Millisecond)
	failed := produceRequest("never", -1, map[int32][]byte{0: records(1, 50_000)})
	asked = time.Now()
	c.awaits("produce with an error", asked, c.ask(9, failed).(*kmsg.ProduceResponse).ThrottleMillis, 200*time.Millisecond)

	s.fill(t, "t", 0, 100_000)
	s.setQuota(t, metadata.QuotaFetch, 100_000)
	last := s.replica("t", 0).Log().End() - 1
	for _, v := range []int16{4, 12} {
		c := s.dial(t)
		for n := 0; ; n++ {
			asked = time.Now()
			r := c.ask(v, fetchRequest("t", 0, map[int32]int64{0: last})).(*kmsg.FetchResponse)
			if size := len(r.Topics[0].Partitions[0].RecordBatches); size < 100_000 && r.ThrottleMillis == 0 {
				t.Fatalf("fetch %d returned %d bytes", n, size)
			}
			if r.ThrottleMillis > 100 {
				c.awaits("fetch", asked, r.ThrottleMillis, time.Duration(r.ThrottleMillis)*time.Millisecond)
				break
			}
			if n > 12 {
				t.Fatalf("not throttled after %d fetches", n)
			}
		}
	}
	if n := s.Stats().Throttled; n < 4 {
		t.Errorf("%d throttled requests were counted", n)
	}
}

func TestRequestQuota(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1000)
	s.setQuota(t, metadata.QuotaRequests, .01)
	c := s.dial(t)
	req := kmsg.NewPtrMetadataRequest()
	for end := time.Now().Add(hangGuard); ; {
		if ms := c.ask(9, req).(*kmsg.MetadataResponse).ThrottleMillis; ms > 1000 {
			t.Fatalf("throttled for %d ms, although a second is the limit", ms)
		} else if ms > 0 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("never throttled")
		}
	}
}

func TestMutationQuota(t *testing.T) { virtual(t, testMutationQuota) }

func testMutationQuota(t *testing.T) {
	s := newStack(t, Limits{})
	s.setQuota(t, metadata.QuotaMutations, 20)
	create := func(version int16, name string, partitions int32) (code int16, throttleMs int32) {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
		r := s.dial(t).ask(version, req).(*kmsg.CreateTopicsResponse)
		return r.Topics[0].ErrorCode, r.ThrottleMillis
	}
	if code, ms := create(6, "large", 260); code != 0 || ms < 2000 {
		t.Fatalf("create over the quota: error %d, throttled for %d ms", code, ms)
	}
	if code, ms := create(6, "refused", 1); code != kerr.ThrottlingQuotaExceeded.Code || ms < 1000 {
		t.Errorf("create while over the quota: error %d, throttled for %d ms", code, ms)
	}
	if code, ms := create(5, "old-client", 1); code != 0 || ms < 1000 {
		t.Errorf("create by an old client while over the quota: error %d, throttled for %d ms", code, ms)
	}
	if s.image().Topic("refused") != nil || s.image().Topic("old-client") == nil {
		t.Error("a refused topic exists, or one that was created does not")
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames = []string{"large"}
	if r := s.dial(t).ask(4, req).(*kmsg.DeleteTopicsResponse); r.Topics[0].ErrorCode != 0 || r.ThrottleMillis < 10_000 {
		t.Errorf("delete: %+v", r)
	}
	add := kmsg.NewPtrCreatePartitionsRequest()
	add.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: "old-client", Count: 2}}
	if r := s.dial(t).ask(3, add).(*kmsg.CreatePartitionsResponse); r.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code || r.ThrottleMillis < 10_000 {
		t.Errorf("add partitions: %+v", r)
	}
}

func TestConnectionQuota(t *testing.T) { virtual(t, testConnectionQuota) }

func testConnectionQuota(t *testing.T) {
	s := newStack(t, Limits{})
	s.setQuota(t, metadata.QuotaConnections, 1, kmsg.AlterClientQuotasRequestEntryEntity{Type: quotaAddress})
	began := time.Now() // the quota allows one more connection a second after the first one
	for range 10 {
		s.dial(t).ask(3, apiVersionsRequest())
	}
	s.dial(t).ask(3, apiVersionsRequest())
	if took := time.Since(began); took < 950*time.Millisecond {
		t.Errorf("one connection too many was served after %v", took)
	}
	for range 10 {
		s.dial(t)
	}
	s.dial(t).closed(time.Second)
}
