package kafkaserver

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func allMetadata() *kmsg.MetadataRequest { return kmsg.NewPtrMetadataRequest() }

// While the large lane is taken, large requests wait and build nothing, and all others pass them.
func TestSmallRequestsPassAStormOfLargeOnes(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FetchBytes: 8 << 20})
		s.startGroups(t)
		s.topic(t, "t", 1)
		s.topic(t, "medium", 400)
		s.topic(t, "wide", 1500)
		other := s.dial(t)
		other.ask(12, metadataRequest(false, "t")) // the last response of the API is tiny

		synctest.Wait()
		taken := s.lanes.large.limit
		s.lanes.large.force(taken)
		s.fetchBudget.force(taken)
		var storm []*client
		for range 50 {
			c := s.dial(t)
			c.send(c.frame(12, allMetadata()))
			storm = append(storm, c)
		}
		synctest.Wait()
		if n := len(s.lanes.large.waiters); n != len(storm) {
			t.Fatalf("%d of %d large requests wait", n, len(storm))
		}
		took := elapsed(func() {
			other.ask(12, metadataRequest(false, "t"))
			other.ask(12, metadataRequest(false, "medium"))
			other.produceOne("t", 0)
			if p := other.fetchOne(fetchRequest("t", 0, map[int32]int64{0: 0})); len(p.RecordBatches) == 0 {
				t.Error("the fetch has no records")
			}
			other.ask(4, &kmsg.HeartbeatRequest{Group: "g"})
			other.ask(8, commitOf(s.Server, 8, "g", "", -1, "wide", numbers(1500)...))
		})
		if took >= time.Second {
			t.Errorf("the other requests took %v", took)
		}

		s.fetchBudget.give(taken)
		s.lanes.large.give(taken)
		for _, c := range storm {
			c.answer(12, allMetadata(), c.corr)
		}
		s.wantNoReservations(t)
	})
}

func numbers(n int) (all []int32) {
	for i := range int32(n) {
		all = append(all, i)
	}
	return all
}

func (s *stack) wantNoReservations(t *testing.T) {
	t.Helper()
	synctest.Wait()
	s.shared.Clear()
	for _, b := range []*byteBudget{s.fetchBudget, s.lanes.medium, s.lanes.large} {
		if n := b.inUse(); n != 0 {
			t.Errorf("%d of %d bytes are still reserved", n, b.limit)
		}
	}
}

func TestResponseLargerThanTheBudgetIsServedAlone(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FetchBytes: 128 << 10})
		s.topic(t, "t", 1500)
		c := s.dial(t)
		s.lanes.large.force(1)
		c.send(c.frame(12, allMetadata()))
		if _, err := c.read(time.Second); err == nil {
			t.Fatal("it was served beside another response")
		}
		s.lanes.large.give(1)
		resp, _ := c.answer(12, allMetadata(), c.corr)
		if n := len(resp.(*kmsg.MetadataResponse).Topics[0].Partitions); n != 1500 {
			t.Errorf("%d partitions", n)
		}
		s.wantNoReservations(t)
	})
}

// Clients that do not read their responses hold a lane only until another client needs it.
func TestStalledReadersYieldTheirLane(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FetchBytes: 1 << 20})
		s.topic(t, "t", 1500)
		for range 5 {
			s.stalledReader(t, 12, slices.Repeat([]kmsg.Request{allMetadata()}, 200)...)
		}
		synctest.Wait()
		if !s.lanes.large.contended() {
			t.Fatal("the stalled readers have not filled the lane")
		}
		s.dial(t).askSoon(12, allMetadata())
	})
}

// A few repetitions of a name are answered. So many that the response exceeds all bounds are not.
func TestRepeatedNamesCannotInflateAResponse(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FetchBytes: 1 << 20})
		s.startGroups(t)
		s.topic(t, "orders", 1)
		s.addProducers(t, 100)
		commit := commitOf(s.Server, 8, "g", "", -1, "orders", 0)
		commit.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4000))
		s.dial(t).ask(8, commit)
		configs := func(kind kmsg.ConfigResourceType, name string, n int) kmsg.Request {
			one := []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
			return &kmsg.DescribeConfigsRequest{Version: 4, Resources: slices.Repeat(one, n)}
		}
		requests := func(n int) []kmsg.Request {
			zeros := make([]int32, n)
			return []kmsg.Request{
				configs(kmsg.ConfigResourceTypeTopic, "orders", n),
				configs(kmsg.ConfigResourceTypeBroker, "1", n),
				&kmsg.DescribeProducersRequest{
					Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "orders", Partitions: zeros}},
				},
				&kmsg.OffsetFetchRequest{Version: 7, Group: "g",
					Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: zeros}},
				},
			}
		}
		for _, req := range requests(3) {
			s.dial(t).ask(req.GetVersion(), req)
		}
		for _, req := range requests(1000) {
			c := s.dial(t)
			c.send(c.frame(req.GetVersion(), req))
			c.closed(2 * lingerOnClose)
		}
		s.wantNoReservations(t)
	})
}
