package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// populated is how many things of each kind a populated node has.
const populated = 300

// newPopulatedStack returns a node with many things of each kind. The topic, the group and the
// transactional id with the name "orders" are large, as are the groups "consumers" and "sharers".
func newPopulatedStack(t *testing.T) *stack {
	s := newStackWith(t, Limits{}, secured(metadata.Anonymous))
	s.upgrade(t)
	withShares(t, s, share.Options{})
	s.startGroups(t)
	s.topic(t, "orders", populated)
	s.addProducers(t, populated)
	s.populateImage(t)
	s.populateGroups(t)
	s.populateTransactions(t)
	return s
}

func populatedName(n int) string { return fmt.Sprintf("name-of-an-ordinary-length-%d", n) }

// addProducers appends a batch of each of n producers to partition 0 of "orders".
func (s *stack) addProducers(t *testing.T, n int) {
	c := s.dial(t)
	for id := range int64(n) {
		b := recordbatch.NewBuilder()
		b.SetProducer(id, 0, 0)
		b.Append(time.Now().UnixMilli(), nil, nil)
		batch, err := b.Build(recordbatch.None)
		if err != nil {
			t.Fatal(err)
		}
		wantProduced(t, "produce", c.ask(9, produceRequest("orders", -1, map[int32][]byte{0: batch})), nil)
	}
}

// askWithoutErrors fails the test if the response has an error code anywhere.
func (c *client) askWithoutErrors(version int16, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	resp := c.ask(version, req)
	for _, field := range strings.Split(fmt.Sprintf("%+v", resp), "ErrorCode:")[1:] {
		if field[0] != '0' {
			c.t.Fatalf("%T has the error code %.40s", resp, field)
		}
	}
	return resp
}

func (s *stack) populateImage(t *testing.T) {
	var topics []controller.NewTopic
	var acls []metadata.ACL
	trashed := &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000}
	quotas, users := &kmsg.AlterClientQuotasRequest{}, &kmsg.AlterUserSCRAMCredentialsRequest{}
	for n := range populated {
		name := populatedName(n)
		for _, topic := range []string{name, "deleted-" + name} {
			topics = append(topics, controller.NewTopic{Name: topic, Partitions: 1, ReplicationFactor: 1})
		}
		trashed.TopicNames = append(trashed.TopicNames, "deleted-"+name)
		for _, topic := range []string{name, "orders"} {
			acls = append(acls, metadata.ACL{
				ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: topic},
				ACLEntry: metadata.ACLEntry{Principal: "User:" + name, Host: metadata.Wildcard,
					Operation: metadata.OpRead, Permission: metadata.PermissionAllow},
			})
		}
		quotas.Entries = append(quotas.Entries, kmsg.AlterClientQuotasRequestEntry{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: quotaUser, Name: &name}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e9}},
		})
		users.Upsertions = append(users.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: 2, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 64),
		})
	}
	if _, err := s.deps.Controller.CreateTopics(t.Context(), topics, false); err != nil {
		t.Fatal(err)
	}
	errs, err := s.deps.Controller.CreateACLs(t.Context(), acls)
	if err := errors.Join(append(errs, err)...); err != nil {
		t.Fatal(err)
	}
	c := s.dial(t)
	c.askWithoutErrors(5, trashed)
	c.askWithoutErrors(1, quotas)
	c.askWithoutErrors(0, users)
}

func (s *stack) populateGroups(t *testing.T) {
	c := s.dial(t)
	for n := range populated {
		c.askWithoutErrors(8, commitOf(s.Server, 8, populatedName(n), "", -1, "orders", 0))
	}
	commit := commitOf(s.Server, 8, "orders", "", -1, "orders", numbers(populated)...)
	commit.Topics[0].Partitions[0].Metadata = new(strings.Repeat("m", 4000))
	c.askWithoutErrors(8, commit)
	for n := range populated / 10 {
		beat := firstHeartbeat("consumers", populatedName(n), "orders")
		beat.RebalanceTimeoutMillis = math.MaxInt32
		c.askWithoutErrors(1, beat)
		c.askWithoutErrors(1, &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "sharers", MemberID: fmt.Sprint(n), SubscribedTopicNames: []string{"orders"},
		})
	}
	join := joinOf("orders", "")
	join.Protocols[0].Metadata = append(join.Protocols[0].Metadata, make([]byte, 100_000)...)
	joined := c.askWithoutErrors(3, join).(*kmsg.JoinGroupResponse)
	sync := syncOf("orders", joined.MemberID, joined.Generation)
	sync.GroupAssignment[0].MemberAssignment = make([]byte, 100_000)
	c.askWithoutErrors(3, sync)
}

func (s *stack) populateTransactions(t *testing.T) {
	log := statelogtest.NewLog(0)
	log.Lead(0, 1)
	var ids atomic.Int64
	txns := txn.New(txn.Options{
		Log:           log,
		Image:         s.image,
		NewProducerID: func(context.Context) (int64, error) { return ids.Add(1), nil },
		SendMarkers: func(context.Context, int32, *txn.Markers) ([]error, error) {
			return nil, errors.New("the test sends no markers")
		},
	})
	ended := make(chan error, 1)
	go func() { ended <- txns.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	txns.SetPartitions(1)
	txns.Elected(0, 1)
	s.txn.txns, s.finder.txns = txns, txns
	s.txn.txnClient = new(txn.Client)
	s.txn.txnClient.Image = s.image
	s.txn.txnClient.Coordinator = txns
	add := txn.AddRequest{ID: "orders"}
	for n := range populated + 1 {
		id := populatedName(n)
		if n == populated {
			id = add.ID
		}
		var err error
		add.Producer, err = txns.Init(t.Context(), txn.InitRequest{ID: id, Timeout: 10 * time.Minute, ProducerID: -1, Epoch: -1})
		if err != nil {
			t.Fatal(err)
		}
	}
	for n := range populated {
		add.Partitions = append(add.Partitions, txn.Partition{Topic: populatedName(n)})
	}
	if _, err := txns.Add(t.Context(), add); err != nil {
		t.Fatal(err)
	}
}
