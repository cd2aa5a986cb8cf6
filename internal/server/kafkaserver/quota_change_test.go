package kafkaserver

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Connections that come and go leave no debt for minutes.
func TestBurstIsForgotten(t *testing.T) { virtual(t, testBurstIsForgotten) }

func testBurstIsForgotten(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.setQuota(t, metadata.QuotaProduce, 1000)
	produce := func(size int) (throttleMs int32) {
		req := produceRequest("t", -1, map[int32][]byte{0: records(1, size)})
		return s.dial(t).ask(9, req).(*kmsg.ProduceResponse).ThrottleMillis
	}
	for range 20 {
		produce(5000)
	}
	if ms := produce(10); ms == 0 || ms > 11_000 {
		t.Errorf("right after the burst, a small record is throttled for %d ms", ms)
	}
	time.Sleep(12 * time.Second)
	if ms := produce(10); ms != 0 {
		t.Errorf("12 s later, a small record is throttled for %d ms", ms)
	}
}

// A connection that waits for 90 s or more continues when its quota is raised or removed, but not
// when another quota changes.
func TestChangedQuotaAppliesToWaitingConnections(t *testing.T) {
	user := []kmsg.AlterClientQuotasRequestEntryEntity{{Type: quotaUser}}
	for _, tt := range []struct {
		quota  string
		rate   float64
		exceed func(c *client)
	}{
		{metadata.QuotaProduce, 100, func(c *client) {
			c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 10_000)}))
		}},
		{metadata.QuotaFetch, 100, func(c *client) {
			c.ask(12, fetchRequest("t", 0, map[int32]int64{0: 0}))
		}},
		{metadata.QuotaMutations, .1, func(c *client) {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 10, ReplicationFactor: 1}}
			c.ask(6, req)
		}},
	} {
		for name, op := range map[string]kmsg.AlterClientQuotasRequestEntryOp{
			"raised":  {Key: tt.quota, Value: tt.rate * 1000},
			"removed": {Key: tt.quota, Remove: true},
		} {
			t.Run(tt.quota+" "+name, func(t *testing.T) {
				virtual(t, func(t *testing.T) {
					s := newStack(t, Limits{})
					s.topic(t, "t", 1)
					c := s.dial(t)
					c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 10_000)}))
					s.setQuota(t, tt.quota, tt.rate)
					tt.exceed(c)
					c.send(c.frame(3, apiVersionsRequest()))
					s.setQuota(t, metadata.QuotaRequests, 1000)
					if _, err := c.read(20 * time.Second); err == nil {
						t.Fatal("the connection does not wait")
					}
					s.dial(t).alterQuota(user, op)
					if _, err := c.read(time.Second); err != nil {
						t.Errorf("the connection still waits: %v", err)
					}
				})
			})
		}
	}
}

func TestRemovedConnectionQuotaEndsTheWait(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		admin := s.dial(t)
		address := []kmsg.AlterClientQuotasRequestEntryEntity{{Type: quotaAddress}}
		s.setQuota(t, metadata.QuotaConnections, 1, address...)
		var c *client
		for range 15 { // the last one waits for 5 s
			c = s.dial(t)
		}
		c.send(c.frame(3, apiVersionsRequest()))
		if _, err := c.read(time.Second); err == nil {
			t.Fatal("the connection does not wait")
		}
		admin.alterQuota(address, kmsg.AlterClientQuotasRequestEntryOp{Key: metadata.QuotaConnections, Remove: true})
		if _, err := c.read(time.Second); err != nil {
			t.Errorf("the connection still waits: %v", err)
		}
	})
}

// alterQuota sets or removes one quota through a connection.
func (c *client) alterQuota(entity []kmsg.AlterClientQuotasRequestEntryEntity, op kmsg.AlterClientQuotasRequestEntryOp) {
	c.t.Helper()
	req := kmsg.NewPtrAlterClientQuotasRequest()
	req.Entries = []kmsg.AlterClientQuotasRequestEntry{{Entity: entity, Ops: []kmsg.AlterClientQuotasRequestEntryOp{op}}}
	if r := c.ask(1, req).(*kmsg.AlterClientQuotasResponse); r.Entries[0].ErrorCode != 0 {
		c.t.Fatalf("alter %s: %s", op.Key, *r.Entries[0].ErrorMessage)
	}
}
