package kafkaserver

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// hint is the current leader in a response: its ID, epoch, and the rack of the endpoint that is returned with it.
type hint struct {
	leader, epoch int32
	rack          string
}

var noHint = hint{-1, -1, ""}

// hintOf returns the error and the hint for one partition in a Produce or Fetch response. It fails the test if an endpoint is not the
// address of the named leader.
func (tr *trio) hintOf(resp kmsg.Response) (int16, hint) {
	tr.t.Helper()
	var e int16
	h := noHint
	check := func(id int32, host string, port int32, rack *string) {
		want, ok := tr.nodes[0].nodeEndpoint(id, metadata.ListenerKafka)
		if !ok || id != h.leader || host != want.host || port != want.port || rack == nil {
			tr.t.Errorf("leader %d, endpoint of node %d at %s:%d", h.leader, id, host, port)
			return
		}
		h.rack += *rack
	}
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		p := r.Topics[0].Partitions[0]
		e, h.leader, h.epoch = p.ErrorCode, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch
		for _, b := range r.Brokers {
			check(b.NodeID, b.Host, b.Port, b.Rack)
		}
	case *kmsg.FetchResponse:
		p := r.Topics[0].Partitions[0]
		e, h.leader, h.epoch = p.ErrorCode, p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch
		for _, b := range r.Brokers {
			check(b.NodeID, b.Host, b.Port, b.Rack)
		}
	}
	return e, h
}

// produceAt returns a Produce request that identifies the topic as the version does.
func (n *trioNode) produceAt(version int16, name string, acks int16) *kmsg.ProduceRequest {
	req := produceRequest(name, acks, map[int32][]byte{0: records(5, 100)})
	if version >= produceTopicIDs {
		req.Topics[0].TopicID = n.image().Topic(name).ID
	}
	return req
}

// A broker that does not lead a partition returns the leader, its epoch and its address (KIP-951) in all versions with the fields for it,
// whether or not it has a replica.
func TestLeaderHints(t *testing.T) { virtual(t, testLeaderHints) }

func testLeaderHints(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.setLeader("t", 2, 1, 2) // epoch 1
	hinted := hint{2, 1, "r2"}
	notLeader, fenced := kerr.NotLeaderForPartition.Code, kerr.FencedLeaderEpoch.Code
	produce := func(node int32, v int16) kmsg.Response {
		return tr.dial(node).ask(v, tr.nodes[node-1].produceAt(v, "t", 1))
	}
	fetch := func(node int32, v int16, epoch int32) kmsg.Response {
		return tr.dial(node).ask(v, tr.nodes[node-1].fetchAt(v, "t", 0, func(p *kmsg.FetchRequestTopicPartition) { p.CurrentLeaderEpoch = epoch }))
	}
	for _, node := range []int32{1, 3} { // the previous leader, now a follower, and a node without a replica
		for v := int16(3); v <= 13; v++ {
			want := noHint
			if v >= 10 {
				want = hinted
			}
			if e, h := tr.hintOf(produce(node, v)); e != notLeader || h != want {
				t.Errorf("produce v%d at node %d: %s, %+v", v, node, code(e), h)
			}
		}
	}
	for v := int16(9); v <= 18; v++ {
		want := noHint
		if v >= 16 {
			want = hinted
		}
		for node := int32(1); node <= 3; node++ { // including the leader
			wantError := fenced
			if node == 3 {
				wantError = notLeader
			}
			if e, h := tr.hintOf(fetch(node, v, 0)); e != wantError || h != want {
				t.Errorf("fetch v%d with an old epoch at node %d: %s, %+v", v, node, code(e), h)
			}
		}
	}
	if e, h := tr.hintOf(fetch(1, 16, 7)); e != kerr.UnknownLeaderEpoch.Code || h != noHint {
		t.Errorf("an epoch to come: %s, %+v", code(e), h)
	}

	tr.nodes[1].deps.Replicas.SetIsolated(true) // the designated leader does not lead, so no leader is returned
	if e, h := tr.hintOf(produce(2, 10)); e != notLeader || h != noHint {
		t.Errorf("produce at a leader that is cut off: %s, %+v", code(e), h)
	}
	if e, h := tr.hintOf(fetch(2, 16, -1)); e != notLeader || h != noHint {
		t.Errorf("fetch at a leader that is cut off: %s, %+v", code(e), h)
	}
	if err := tr.nodes[0].ctl.FenceBroker(t.Context(), 2, tr.nodes[0].image().Broker(2).Epoch); err != nil {
		t.Fatal(err)
	}
	tr.setLeader("t", metadata.NoLeader, 1)
	if e, h := tr.hintOf(produce(3, 10)); e != notLeader || h != noHint {
		t.Errorf("produce to a partition without a leader: %s, %+v", code(e), h)
	}
}

// Requests that wait for other replicas when the leader loses its leadership are answered immediately, with the new leader.
func TestProduceAcrossLeaders(t *testing.T) { virtual(t, testProduceAcrossLeaders) }

func testProduceAcrossLeaders(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	c, req := tr.dial(1), tr.nodes[0].produceAt(10, "t", -1)
	req.TimeoutMillis = 30_000
	c.send(c.frame(10, req))
	time.Sleep(50 * time.Millisecond) // node 2 sends no acks in this test
	since := time.Now()
	tr.setLeader("t", 2, 1, 2)
	resp, _ := c.answer(10, req, c.corr)
	if e, h := tr.hintOf(resp); e != kerr.NotLeaderForPartition.Code || h != (hint{2, 1, "r2"}) || time.Since(since) > 5*time.Second {
		t.Errorf("%s, %+v after %v", code(e), h, time.Since(since))
	}
}

// With fewer in-sync replicas than min.insync.replicas, acks=all is rejected before anything is appended; acks=1 is not.
func TestNotEnoughReplicas(t *testing.T) { virtual(t, testNotEnoughReplicas) }

func testNotEnoughReplicas(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.propose(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{"min.insync.replicas": "2"}})
	tr.setLeader("t", 1, 1)
	l := tr.nodes[0]
	c := l.dial(t)
	end := func() int64 { return l.replica("t", 0).Log().End() }
	if e, h := tr.hintOf(c.ask(9, l.produceAt(9, "t", -1))); e != kerr.NotEnoughReplicas.Code || h != noHint || end() != 0 {
		t.Errorf("acks=all: %s, %+v, log end %d", code(e), h, end())
	}
	if e, _ := tr.hintOf(c.ask(9, l.produceAt(9, "t", 1))); e != 0 || end() != 5 {
		t.Errorf("acks=1: %s, log end %d", code(e), end())
	}

	// If the ISR shrinks after the append, the request fails immediately and not only after its timeout.
	tr.topicOn("u", 1, 2)
	tr.propose(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "u", Set: map[string]string{"min.insync.replicas": "2"}})
	req := l.produceAt(9, "u", -1)
	req.TimeoutMillis = 30_000
	c.send(c.frame(9, req))
	poll.True(t, 10*time.Second, "the append", func() bool { return l.replica("u", 0).Log().End() >= 5 })
	since, topic := time.Now(), l.image().Topic("u")
	tr.propose(&metadata.UpdateISR{Name: "u", TopicID: topic.ID, ISR: []int32{1}, BrokerEpochs: []int64{l.image().Broker(1).Epoch}, LeaderEpoch: 0,
		PartitionEpoch: topic.Partitions[0].PartitionEpoch + 1})
	resp, _ := c.answer(9, req, c.corr)
	if e, _ := tr.hintOf(resp); e != kerr.NotEnoughReplicasAfterAppend.Code || time.Since(since) > 5*time.Second {
		t.Errorf("after the append: %s after %v", code(e), time.Since(since))
	}
}

// listAt requests one offset from a node.
func (n *trioNode) listAt(version int16, time int64, epoch int32) kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp, p.CurrentLeaderEpoch = time, epoch
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	return n.dial(n.trio.t).ask(version, req).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

// A new leader that does not know yet which of its records are committed answers only for those below its high watermark (R17).
func TestListOffsetsOfNewLeader(t *testing.T) { virtual(t, testListOffsetsOfNewLeader) }

func testListOffsetsOfNewLeader(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	l := tr.nodes[1]
	began := time.Now().UnixMilli()
	l.put("t", 0, 1)
	time.Sleep(5 * time.Millisecond)
	later := time.Now().UnixMilli()
	l.put("t", 0, 1)
	l.replica("t", 0).Log().SetHighWatermark(5)
	tr.setLeader("t", 2, 1, 2)
	unknown, notThere := kerr.OffsetNotAvailable.Code, kerr.LeaderNotAvailable.Code
	const anyOfLast = -9 // records of a batch may have equal timestamps
	tests := []struct {
		version        int16
		time           int64
		err            int16
		offset         int64
		errNow, offNow int64 // after everything is committed
	}{
		{5, latestOffset, unknown, -1, 0, 10},
		{4, latestOffset, notThere, -1, 0, 10},
		{1, latestOffset, notThere, -1, 0, 10},
		{5, earliestOffset, 0, 0, 0, 0},
		{8, earliestLocalOffset, 0, 0, 0, 0},
		{5, began, 0, 0, 0, 0},
		{5, later, unknown, -1, 0, 5},
		{4, later, notThere, -1, 0, 5},
		{5, later + 60_000, unknown, -1, 0, -1},
		{7, maxTimestampOffset, unknown, -1, 0, anyOfLast},
	}
	for _, tt := range tests {
		if p := l.listAt(tt.version, tt.time, -1); p.ErrorCode != tt.err || p.Offset != tt.offset {
			t.Errorf("v%d time %d: %s, offset %d", tt.version, tt.time, code(p.ErrorCode), p.Offset)
		}
	}
	fetched := l.dial(t).ask(12, l.fetchAt(12, "t", 7, nil)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	if fetched.ErrorCode != unknown || fetched.HighWatermark != -1 || len(fetched.RecordBatches) != 0 {
		t.Errorf("fetch between high watermark and end: %s, %d, %d bytes", code(fetched.ErrorCode), fetched.HighWatermark, len(fetched.RecordBatches))
	}
	topic := l.image().Topic("t")
	tr.propose(&metadata.UpdateISR{Name: "t", TopicID: topic.ID, ISR: []int32{2}, BrokerEpochs: []int64{l.image().Broker(2).Epoch}, LeaderEpoch: 1,
		PartitionEpoch: topic.Partitions[0].PartitionEpoch + 1})
	for _, tt := range tests {
		if p := l.listAt(tt.version, tt.time, -1); int64(p.ErrorCode) != tt.errNow || p.Offset != tt.offNow && (tt.offNow != anyOfLast || p.Offset < 5) {
			t.Errorf("v%d time %d, all committed: %s, offset %d", tt.version, tt.time, code(p.ErrorCode), p.Offset)
		}
	}
	if p := tr.nodes[0].listAt(5, latestOffset, -1); p.ErrorCode != kerr.NotLeaderForPartition.Code {
		t.Errorf("at a follower: %s", code(p.ErrorCode))
	}
}

// Only the leader returns the end offset of an epoch, and only to clients with its leader epoch.
func TestEpochEndsAtTheLeader(t *testing.T) { virtual(t, testEpochEndsAtTheLeader) }

func testEpochEndsAtTheLeader(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.nodes[1].put("t", 0, 1)
	tr.setLeader("t", 2, 1, 2)
	tests := []struct {
		node, current, epoch int32
		err                  *kerr.Error
		found                int32
		end                  int64
	}{
		{2, -1, 0, nil, 0, 5},
		{2, 1, 0, nil, 0, 5},
		{2, 1, 1, nil, 1, 5},
		{2, 1, 2, nil, -1, -1},
		{2, 0, 0, kerr.FencedLeaderEpoch, -1, -1},
		{2, 2, 0, kerr.UnknownLeaderEpoch, -1, -1},
		{1, -1, 0, kerr.NotLeaderForPartition, -1, -1},
		{1, 1, 0, kerr.NotLeaderForPartition, -1, -1},
		{1, 0, 0, kerr.FencedLeaderEpoch, -1, -1},
		{3, -1, 0, kerr.NotLeaderForPartition, -1, -1},
	}
	for _, tt := range tests {
		req := kmsg.NewPtrOffsetForLeaderEpochRequest()
		p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		p.CurrentLeaderEpoch, p.LeaderEpoch = tt.current, tt.epoch
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
		got := tr.dial(tt.node).ask(4, req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]
		want := int16(0)
		if tt.err != nil {
			want = tt.err.Code
		}
		if got.ErrorCode != want || got.LeaderEpoch != tt.found || got.EndOffset != tt.end {
			t.Errorf("node %d, client in epoch %d, end of %d: %s, epoch %d, end %d", tt.node, tt.current, tt.epoch, code(got.ErrorCode), got.LeaderEpoch, got.EndOffset)
		}
	}
}

// Fenced brokers are listed as offline replicas, or omitted in versions without that field. A partition whose leader is fenced has no
// leader.
func TestMetadataOfOfflineReplicas(t *testing.T) { virtual(t, testMetadataOfOfflineReplicas) }

func testMetadataOfOfflineReplicas(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	tr.topicOn("u", 3)
	tr.propose(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "t", Set: map[string]string{"min.insync.replicas": "2"}})
	if err := tr.nodes[0].ctl.FenceBroker(t.Context(), 2, tr.nodes[0].image().Broker(2).Epoch); err != nil {
		t.Fatal(err)
	}
	if err := tr.nodes[0].ctl.FenceBroker(t.Context(), 3, tr.nodes[0].image().Broker(3).Epoch); err != nil {
		t.Fatal(err)
	}
	show := func(errorCode int16, leader int32, replicas, isr, offline []int32) string {
		return fmt.Sprint(code(errorCode), leader, replicas, isr, offline)
	}
	metadataOf := func(v int16, name string) string {
		p := tr.dial(1).ask(v, metadataRequest(false, name)).(*kmsg.MetadataResponse).Topics[0].Partitions[0]
		return show(p.ErrorCode, p.Leader, p.Replicas, p.ISR, p.OfflineReplicas)
	}
	lost := kerr.LeaderNotAvailable.Code
	for _, tt := range []struct {
		name    string
		version int16
		want    string
	}{
		{"t", 0, show(kerr.ReplicaNotAvailable.Code, 1, []int32{1}, []int32{1}, nil)},
		{"t", 1, show(0, 1, []int32{1, 2}, []int32{1}, nil)},
		{"t", 5, show(0, 1, []int32{1, 2}, []int32{1}, []int32{2})},
		{"t", 13, show(0, 1, []int32{1, 2}, []int32{1}, []int32{2})},
		{"u", 0, show(lost, -1, nil, nil, nil)},
		{"u", 12, show(lost, -1, []int32{3}, tr.nodes[0].image().Topic("u").Partitions[0].ISR, []int32{3})},
	} {
		if got := metadataOf(tt.version, tt.name); got != tt.want {
			t.Errorf("%s v%d: %s, want %s", tt.name, tt.version, got, tt.want)
		}
	}
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	req.Topics = []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}, {Topic: "u"}}
	req.ResponsePartitionLimit = 10
	resp := tr.dial(1).ask(0, req).(*kmsg.DescribeTopicPartitionsResponse)
	p, u := resp.Topics[0].Partitions[0], resp.Topics[1].Partitions[0]
	if got := fmt.Sprint(p.ErrorCode, p.LeaderID, p.ISR, p.EligibleLeaderReplicas, p.LastKnownELR, p.OfflineReplicas); got != "0 1 [1] [2] [] [2]" {
		t.Errorf("described: %s", got)
	}
	if u.ErrorCode != lost || u.LeaderID != -1 || len(u.OfflineReplicas) != 1 {
		t.Errorf("described without a leader: %+v", u)
	}
}

// A node that was isolated knows only that it may no longer lead. It responds once it knows the new leader: otherwise clients would refresh
// their metadata immediately, get the old leader again, and retry only seconds later.
func TestANodeThatWasAwayAnswersWhenItKnows(t *testing.T) {
	virtual(t, testANodeThatWasAwayAnswersWhenItKnows)
}

func testANodeThatWasAwayAnswersWhenItKnows(t *testing.T) {
	for _, ask := range []struct {
		name string
		do   func(tr *trio, c *client) (leader int32)
	}{
		{"produce", func(tr *trio, c *client) int32 {
			e, h := tr.hintOf(c.ask(10, tr.nodes[1].produceAt(10, "t", -1)))
			if e != kerr.NotLeaderForPartition.Code {
				t.Errorf("produce: %s", code(e))
			}
			return h.leader
		}},
		{"metadata", func(_ *trio, c *client) int32 {
			return c.ask(12, metadataRequest(false, "t")).(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader
		}},
	} {
		tr := newTrio(t)
		tr.topicOn("t", 2, 1)
		away := tr.nodes[1]
		away.isolated.Store(true)
		away.deps.Replicas.SetIsolated(true)
		const later = 200 * time.Millisecond
		began, back := time.Now(), make(chan struct{})
		go func() {
			defer close(back)
			time.Sleep(later)
			tr.setLeader("t", 1, 1, 2)
			away.isolated.Store(false)
			away.deps.Replicas.SetIsolated(false)
		}()
		leader := ask.do(tr, tr.dial(2))
		if took := time.Since(began); leader != 1 || took < later || took >= suspectWait {
			t.Errorf("%s: leader %d after %v", ask.name, leader, took)
		}
		<-back
		// A node that does not learn the new leader responds after the time limit.
		tr.setLeader("t", 2, 1, 2)
		away.isolated.Store(true)
		away.deps.Replicas.SetIsolated(true)
		began = time.Now()
		leader = ask.do(tr, tr.dial(2))
		if took := time.Since(began); leader != -1 || took < suspectWait || took > 3*suspectWait {
			t.Errorf("%s, and nothing is learnt: leader %d after %v", ask.name, leader, took)
		}
	}
}

// A produce that is in flight when the server stops is answered with the leader as soon as it is known.
func TestShutdownWaitsForTheLeaderHint(t *testing.T) { virtual(t, testShutdownWaitsForTheLeaderHint) }

func testShutdownWaitsForTheLeaderHint(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 2, 1)
	away := tr.nodes[1]
	away.isolated.Store(true)
	away.deps.Replicas.SetIsolated(true)
	c, req := tr.dial(2), away.produceAt(10, "t", -1)
	c.send(c.frame(10, req))
	poll.True(t, hangGuard, "the request", func() bool { return away.Stats().Requests[req.Key()] != 0 })
	done := make(chan error, 1)
	go func() { done <- away.Shutdown(t.Context()) }()
	time.Sleep(100 * time.Millisecond)
	tr.setLeader("t", 1, 1, 2)
	away.isolated.Store(false)
	resp, _ := c.answer(10, req, c.corr)
	if e, h := tr.hintOf(resp); e != kerr.NotLeaderForPartition.Code || h.leader != 1 {
		t.Errorf("%s, %+v", code(e), h)
	}
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A client that returns to a partition long after its leader has changed is redirected at once, however many requests it has in flight.
func TestStaleProducerDoesNotWait(t *testing.T) { virtual(t, testStaleProducerDoesNotWait) }

func testStaleProducerDoesNotWait(t *testing.T) {
	tr := newTrio(t)
	tr.nodes[0].deps.Client.Serve()
	tr.topicOn("t", 3, 1, 2)
	const requests = 10
	for _, n := range tr.nodes[:2] { // the controller, and another node
		c := tr.dial(n.id)
		took := elapsed(func() {
			for range requests {
				if e, h := tr.hintOf(c.ask(10, n.produceAt(10, "t", 1))); e != kerr.NotLeaderForPartition.Code || h.leader != 3 {
					t.Errorf("node %d: %s, %+v", n.id, code(e), h)
				}
			}
		})
		if took > requests*leadershipWait/2 {
			t.Errorf("node %d: %d redirections took %v", n.id, requests, took)
		}
	}
}

// A client redirected by the previous leader may arrive before the metadata: its record is accepted once this node knows that it leads.
// That includes a replica that was added a moment ago, as at the end of a reassignment.
func TestProduceBeforeTheNews(t *testing.T) { virtual(t, testProduceBeforeTheNews) }

func testProduceBeforeTheNews(t *testing.T) {
	tr := newTrio(t)
	const name = "t"
	tr.topicOn(name, 1, 2)
	known := make(chan struct{})
	go func() {
		defer close(known)
		time.Sleep(leadershipWait / 3)
		tr.setLeader(name, 2, 1, 2)
	}()
	e, h := tr.hintOf(tr.dial(2).ask(10, tr.nodes[1].produceAt(10, name, 1)))
	<-known
	if e != 0 {
		t.Fatalf("at the new leader: %s, %+v", code(e), h)
	}
	took := elapsed(func() { // a client with stale metadata is answered immediately
		e, h = tr.hintOf(tr.dial(1).ask(10, tr.nodes[0].produceAt(10, name, 1)))
	})
	if e != kerr.NotLeaderForPartition.Code || h.leader != 2 || took >= leadershipWait {
		t.Errorf("at the old leader: %s, %+v after %v", code(e), h, took)
	}
	time.Sleep(ledRecently + 50*time.Millisecond)
	if e, h := tr.hintOf(tr.dial(1).ask(10, tr.nodes[0].produceAt(10, name, 1))); e != kerr.NotLeaderForPartition.Code || h.leader != 2 {
		t.Errorf("at a follower, and there is no news: %s, %+v", code(e), h)
	}
}
