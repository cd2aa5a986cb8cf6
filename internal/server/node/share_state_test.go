package node

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// forShareKeys sends a request for each of twelve groups of the topic "jobs", and repeats them while a coordinator is not available.
func forShareKeys(t *testing.T, n *Node, q state.Request) (results []state.Result) {
	t.Helper()
	requests := slices.Repeat([]state.Request{q}, 12)
	for i := range requests {
		requests[i].Key = state.Key{Group: string(rune('a' + i)), Topic: n.meta.Image().Topic("jobs").ID}
	}
	eventually(t, "the share coordinators answer", 10*time.Second, func() bool {
		results = n.shareState.Do(t.Context(), requests)
		return !slices.ContainsFunc(results, func(r state.Result) bool { return statelog.Retriable(r.Err) })
	})
	for _, r := range results {
		if r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	return results
}

func findShareCoordinator(t *testing.T, n *Node, key string) kmsg.FindCoordinatorResponseCoordinator {
	t.Helper()
	k, err := kgo.NewClient(kgo.SeedBrokers(n.ports.kafka.Addr().String()))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key}}).RequestWith(t.Context(), k.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	return resp.Coordinators[0]
}

func TestShareStateSurvivesItsCoordinator(t *testing.T) {
	nodes := startAll(t, threeConfigs(t)...)
	n := nodes[(controllerOf(nodes)+1)%3]
	gone := nodes[(controllerOf(nodes)+2)%3]
	for _, other := range nodes {
		if other != gone {
			defer stopNode(t, other)
		}
	}
	create(t, n, "jobs", 1)
	ranges := []queue.Range{{First: 7, Last: 9, State: queue.Acknowledged, Deliveries: 1}}
	forShareKeys(t, n, state.Request{Op: state.OpInitialize, StateEpoch: 1})
	forShareKeys(t, n, state.Request{Op: state.OpRead})
	forShareKeys(t, n, state.Request{Op: state.OpWrite, StateEpoch: 1, Start: 5, Ranges: ranges})
	stopNode(t, gone)
	for _, r := range forShareKeys(t, n, state.Request{Op: state.OpRead}) {
		if r.Start != 5 || !slices.Equal(r.Ranges, ranges) {
			t.Errorf("%+v", r)
		}
	}
	key := state.Key{Group: "a", Topic: n.meta.Image().Topic("jobs").ID}.String()
	topic := n.meta.Image().Topic(state.TopicName)
	p := topic.Partitions[statelog.PartitionOf(key, 50)]
	if c := findShareCoordinator(t, n, key); c.NodeID != p.Leader || !topic.Internal || len(p.Replicas) != 3 {
		t.Errorf("coordinator %+v of %+v, internal: %v", c, p, topic.Internal)
	}
	if c := findShareCoordinator(t, n, "a"); c.ErrorCode != kerr.InvalidRequest.Code {
		t.Errorf("a malformed key: %+v", c)
	}
}

// Earlier releases let users create a topic of that name (D13).
func TestUsersTopicWithTheNameOfShareState(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(log, nil))})
	defer stopNode(t, n)
	create(t, n, "jobs", 1)
	self, id := []int32{n.id.NodeID}, uuid.New()
	if _, err := n.meta.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) {
		return []metadata.Event{&metadata.TopicCreated{Name: state.TopicName, TopicID: id, Partitions: []metadata.PartitionState{{Replicas: self, ISR: self, Leader: self[0]}}}}, nil
	}); err != nil {
		t.Fatal(err)
	}
	key := state.Key{Group: "a", Topic: n.meta.Image().Topic("jobs").ID}
	if r := n.shareState.Do(t.Context(), []state.Request{{Op: state.OpInitialize, Key: key}})[0]; !errors.Is(r.Err, state.ErrForeignTopic) {
		t.Errorf("initialize: %v", r.Err)
	}
	if c := findShareCoordinator(t, n, key.String()); c.ErrorCode != kerr.CoordinatorNotAvailable.Code || !strings.Contains(*c.ErrorMessage, "chronikctl topic delete") {
		t.Errorf("error %d: %s", c.ErrorCode, *c.ErrorMessage)
	}
	if text, err := os.ReadFile(log.Name()); err != nil || strings.Contains(string(text), "share state loaded") {
		t.Errorf("the coordinator has read the user's topic (%v)", err)
	}
	if end := n.replicas.Get(id, 0).Log().End(); end != 0 {
		t.Errorf("the user's topic has %d records", end)
	}
	if deleted, err := n.controller.DeleteTopics(t.Context(), []controller.TopicRef{{Name: state.TopicName}}); err != nil || deleted[0].Err != nil {
		t.Fatal(deleted, err)
	}
	forShareKeys(t, n, state.Request{Op: state.OpInitialize})
}
