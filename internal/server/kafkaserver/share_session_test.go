package kafkaserver

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareSessions(t *testing.T) {
	for name, test := range map[string]func(*testing.T){
		"epochs":           testShareEpochs,
		"invalid requests": testShareInvalidRequests,
		"end":              testShareSessionEnd,
		"limits":           testShareLimits,
		"refused acks":     testShareRefusedAcks,
		"access":           testShareAccess,
		"principals":       testSharePrincipals,
	} {
		t.Run(name, func(t *testing.T) { virtual(t, test) })
	}
}

func (m *sharer) forgetting(partitions ...int32) shareOption {
	return func(q *kmsg.ShareFetchRequest) {
		q.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: m.topic, Partitions: partitions}}
	}
}

func testShareEpochs(t *testing.T) {
	r := newShareRig(t, 1)
	a := r.member("a")
	a.wantAck(kerr.InvalidShareSessionEpoch, 0, 0, queue.Accept)
	a.wantAck(kerr.ShareSessionNotFound, 0, 0, queue.Accept)
	a.want("SHARE_SESSION_NOT_FOUND")
	a.epoch = 0
	a.want("INVALID_REQUEST", a.acking(0, 0, queue.Accept))
	a.epoch = 0
	a.want("")
	a.epoch = 2
	a.want("INVALID_SHARE_SESSION_EPOCH")
	a.epoch = 1
	waiting := a.begin(maxWait(time.Minute))
	synctest.Wait()
	other := r.member("a")
	other.epoch = 2
	other.want("INVALID_SHARE_SESSION_EPOCH")
	other.epoch = -1
	other.want("")
	atOnce(t, "the fetch of a closed session", func() { a.gets("", waiting) })
	a.want("SHARE_SESSION_NOT_FOUND")
}

func testShareInvalidRequests(t *testing.T) {
	r := newShareRig(t, 1)
	long := strings.Repeat("m", 37)
	for _, change := range []shareOption{
		func(q *kmsg.ShareFetchRequest) { q.GroupID = nil },
		func(q *kmsg.ShareFetchRequest) { q.GroupID = new("") },
		func(q *kmsg.ShareFetchRequest) { q.MemberID = nil },
		func(q *kmsg.ShareFetchRequest) { q.MemberID = &long },
		func(q *kmsg.ShareFetchRequest) { q.IsRenewAck = true },
		func(q *kmsg.ShareFetchRequest) { q.ShareAcquireMode = 2 },
	} {
		r.member("a").want("INVALID_REQUEST", change)
	}
	r.produce(0, 1)
	r.member("a", -1, 0, 1).want("-1:UNKNOWN_TOPIC_OR_PARTITION 0:0-0x1 1:UNKNOWN_TOPIC_OR_PARTITION")
}

// Q31.
func testShareSessionEnd(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 2)
	a, b := r.member("a"), r.member("b")
	a.want("0:0-1x1")
	a.epoch = 0 // replaced on its connection
	a.want("")
	a.epoch = -1
	a.wantAck(nil, 0, 0, queue.Accept)
	b.want("0:1-1x2")
	b.wantAck(nil, 1, 1, queue.Accept)

	r.produce(0, 1)
	b.want("0:2-2x1")
	b = r.member("b") // replaced from another connection
	b.want("0:2-2x2")
	r.produce(0, 1)
	atOnce(t, "a fetch without partitions", func() { b.want("", b.forgetting(0)) })
	c := r.member("c")
	c.want("0:3-3x1")
	waiting := c.begin(maxWait(5 * time.Second))
	_ = b.c.Close()
	atOnce(t, "the records of a closed connection", func() { c.gets("0:2-2x3", waiting) })

	time.Sleep(3 * time.Minute)
	if st := r.deps.Shares.Stats(); st.Sessions != 0 || st.Partitions != 0 {
		t.Errorf("after three idle minutes: %+v", st)
	}
	c.want("SHARE_SESSION_NOT_FOUND")
	c.epoch = 0
	c.want("0:2-2x4")
}

func testShareLimits(t *testing.T) {
	s := newStack(t, Limits{})
	s.upgrade(t)
	s.topic(t, "t", 2)
	r := withShares(t, s, share.Options{MaxSessions: 2, MaxPartitions: 1})
	r.produce(1, 1)
	a, b, c := r.member("a", 0), r.member("b", 1), r.member("c")
	a.want("")
	b.want("1:REPLICA_NOT_AVAILABLE")
	if d := elapsed(func() { c.want("SHARE_SESSION_LIMIT_REACHED") }); d < 500*time.Millisecond {
		t.Errorf("refused after %v, so the client would ask in a tight loop", d)
	}
	a.epoch = -1
	a.want("")
	time.Sleep(5 * time.Second)
	b.want("1:0-0x1")

	for _, n := range []int{30, share.MaxSessionPartitions + 1} { // too many for the node, and for any session
		c = r.member("c", make([]int32, n)...)
		for i := range c.partitions {
			c.partitions[i] = int32(i)
		}
		c.want("SHARE_SESSION_LIMIT_REACHED")
	}
	r.member("c", 1).want("")
}

// A refused fetch waits as long as its client likes, and its memory is no longer reserved.
func testShareRefusedAcks(t *testing.T) {
	r := newShareRigWith(t, 1, share.Options{MaxPartitions: 1})
	var ask share.FetchRequest
	ask.Caller = share.Caller{Group: "g", Member: "a", Conn: t.Context()}
	if _, err := r.deps.Shares.Fetch(t.Context(), &ask); err != nil {
		t.Fatal(err)
	}
	ask.Epoch, ask.Acks = 1, []share.Acknowledgement{{Batches: make([]queue.Ack, 1)}}
	for n := range int32(30) {
		ask.Partitions = append(ask.Partitions, share.TopicPartition{Partition: n})
	}
	if _, err := r.deps.Shares.Fetch(t.Context(), &ask); !errors.Is(err, share.ErrSessionLimit) || ask.Acks != nil {
		t.Errorf("%v, and the request keeps %+v", err, ask.Acks)
	}
}

// The batches of a partition that is named twice are freed with the others before the fetch waits.
func TestMergedAcksAreNotKept(t *testing.T) {
	acks := []share.Acknowledgement{{Batches: make([]queue.Ack, 1)}, {Batches: make([]queue.Ack, 2)}}
	if merged := mergeAcks(acks); len(merged) != 1 || len(merged[0].Batches) != 3 || acks[1].Batches != nil {
		t.Errorf("merged %+v, and left %+v", merged, acks[1])
	}
}

func testShareAccess(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	s.upgrade(t)
	s.topic(t, "t", 1)
	s.fill(t, "t", 0, 10)
	r := withShares(t, s, share.Options{})
	a := r.member("a")
	a.want("GROUP_AUTHORIZATION_FAILED")
	a.wantAck(kerr.GroupAuthorizationFailed, 0, 0, queue.Accept)
	s.allow(t, metadata.Anonymous, metadata.OpRead, metadata.ACLGroup, "g")
	a.epoch = 0
	a.want("0:TOPIC_AUTHORIZATION_FAILED")
	s.allow(t, metadata.Anonymous, metadata.OpRead, metadata.ACLTopic, "t")
	a.want("0:0-0x1")

	waiting := a.begin(maxWait(5 * time.Second))
	synctest.Wait()
	if _, err := s.deps.Controller.DeleteACLs(t.Context(), []metadata.ACLFilter{{Resource: metadata.ACLTopic}}); err != nil {
		t.Fatal(err)
	}
	s.fill(t, "t", 0, 10)
	a.gets("0:TOPIC_AUTHORIZATION_FAILED", waiting)
	a.wantAck(kerr.TopicAuthorizationFailed, 0, 0, queue.Accept)
	a.want("0:ack:TOPIC_AUTHORIZATION_FAILED 0:TOPIC_AUTHORIZATION_FAILED", a.acking(0, 0, queue.Accept))
	if st := r.deps.Shares.Stats(); st.Locked != 1 {
		t.Errorf("%+v", st)
	}
}

// Q30.
func testSharePrincipals(t *testing.T) {
	r := newShareRig(t, 1)
	r.produce(0, 1)
	r.setPassword(t, "eve", "secret")
	a, eve := r.member("a"), r.member("a")
	ca := newAuthority(t)
	eve.client = dialTo(t, r.listenSASL(t, ca.server(tls.NoClientCert)), ca.client(""))
	wantCode(t, "login", eve.login("eve", "secret").ErrorCode, nil)
	a.want("0:0-0x1")
	for _, epoch := range []int32{1, -1} {
		eve.epoch = epoch
		eve.wantAck(kerr.ShareSessionNotFound, 0, 0, queue.Accept)
	}
	eve.epoch = 0
	eve.want("")
	eve.wantAck(kerr.InvalidRecordState, 0, 0, queue.Accept)
	a.wantAck(nil, 0, 0, queue.Accept)
}

func TestShareSessionsNeedTheMetadataVersion(t *testing.T) {
	s := newStack(t, Limits{})
	if s.finalized(metadata.ShareGroupVersion) {
		t.Fatal("the test needs a cluster of an earlier version")
	}
	s.topic(t, "t", 1)
	a := withShares(t, s, share.Options{}).member("a")
	a.want("UNSUPPORTED_VERSION")
	a.wantAck(kerr.UnsupportedVersion, 0, 0, queue.Accept)
}
