package controller

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/uuid"
)

// offlineWorld has a partition whose three replicas are down. ids[0] is in sync and has 100 records, ids[1] has 60, and ids[2] none.
type offlineWorld struct {
	*world
	name    string
	ids     []int32
	outages Outages
}

func newOfflineWorld(t *testing.T, name string) *offlineWorld {
	w := &offlineWorld{world: newWorld(t, 4), name: name, outages: Outages{After: UncleanAfter}}
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	w.ids = []int32{2, 3, 4}
	id := uuid.New()
	w.commit(&metadata.TopicCreated{Name: name, TopicID: id, Internal: strings.HasPrefix(name, "__"),
		Partitions: []metadata.PartitionState{{Replicas: w.ids, ISR: w.ids, Leader: 2}}})
	w.has[replicaKey{id, 0, 2}], w.has[replicaKey{id, 0, 3}] = 100, 60
	fence(t, w.c, w.log, 4, 3, 2)
	return w
}

func (w *offlineWorld) partition() *metadata.Partition {
	return w.log.Image().Topic(w.name).Partitions[0]
}

func (w *offlineWorld) returns(ids ...int32) {
	for _, id := range ids {
		expect(w.t, "a node returns", registerOn(w.t, w.world, id), nil)
	}
}

func (w *offlineWorld) elect(digest [16]byte, validateOnly bool) UncleanPlan {
	w.t.Helper()
	plans, err := w.c.ElectAsPlanned(w.t.Context(), []PlannedElection{{TopicPartition{w.name, 0}, digest}}, validateOnly)
	if err != nil {
		w.t.Fatal(err)
	}
	return plans[0]
}

// wait runs the controller's checks for some time, and fails unless the partition then has this leader.
func (w *offlineWorld) wait(d time.Duration, leader int32, when string) {
	w.t.Helper()
	for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(outagesEvery) {
		expect(w.t, when, w.c.EndOutages(w.t.Context(), &w.outages), nil)
	}
	if p := w.partition(); p.Leader != leader {
		w.t.Fatalf("%s: %+v, want leader %d", when, p, leader)
	}
}

func (w *offlineWorld) allow(resource metadata.ResourceType, name, value string) {
	w.commit(&metadata.ConfigChanged{Resource: resource, Name: name, Set: map[string]string{config.UncleanLeaderElection: value}})
}

func TestEmptyReplicaIsElectedOnlyAsPlanned(t *testing.T) {
	w := newOfflineWorld(t, "t")
	w.returns(4)
	results, err := w.c.ElectLeaders(t.Context(), ElectUnclean, nil)
	expect(t, "Kafka's request", err, nil)
	expect(t, "Kafka's request", results[0].Err, ErrEligibleLeadersNotUp)
	plan := w.elect([16]byte{}, true)
	want := []PlannedReplica{{2, ReplicaDown, true, -1, -1, -1}, {3, ReplicaDown, false, -1, -1, -1}, {4, ReplicaUp, false, 0, 0, 0}}
	if plan.Err != nil || plan.Leader != 4 || !plan.Unclean || !slices.Equal(plan.Replicas, want) || w.partition().Leader != metadata.NoLeader {
		t.Fatalf("%+v, %+v", plan, w.partition())
	}
	expect(t, "without the digest", w.elect([16]byte{}, false).Err, ErrEligibleLeadersNotUp)
	if done := w.elect(plan.Digest, false); done.Err != nil || w.partition().Leader != 4 || w.partition().UncleanEpoch == 0 {
		t.Errorf("%+v, %+v", done, w.partition())
	}
	expect(t, "a retry", w.elect(plan.Digest, false).Err, ErrElectionNotNeeded)
}

func TestChangedPlanIsNotExecuted(t *testing.T) {
	w := newOfflineWorld(t, "t")
	w.returns(3, 4)
	plan := w.elect([16]byte{}, true)
	if plan.Leader != 3 || plan.Replicas[1].End != 60 || plan.Replicas[2].Erased != 0 {
		t.Fatalf("%+v", plan)
	}
	fence(t, w.c, w.log, 3)
	expect(t, "the planned leader is down", w.elect(plan.Digest, false).Err, ErrEligibleLeadersNotUp)
	if p := w.partition(); p.Leader != metadata.NoLeader {
		t.Errorf("%+v", p)
	}
}

// The broker answers, and restarts before the proposal is decided.
func TestReportOfAFormerProcessIsNotUsed(t *testing.T) {
	w := newOfflineWorld(t, "t")
	w.returns(3, 4)
	sizes := w.c.readDisks(t.Context(), w.log.Image())
	fence(t, w.c, w.log, 3)
	w.returns(3)
	expect(t, "the plan", planUnclean(w.log.Image(), sizes, TopicPartition{"t", 0}).Err, ErrEligibleLeadersNotUp)
}

func TestLeastLoss(t *testing.T) {
	for name, tt := range map[string]struct {
		first, second ReplicaUsage
		leader        int32
		erased        int64 // on the other one
		unattended    bool
	}{
		"longer":               {ReplicaUsage{LastEpoch: 1, End: 5}, ReplicaUsage{LastEpoch: 1, End: 9}, 4, 0, true},
		"later epoch":          {ReplicaUsage{LastEpoch: 1, End: 50}, ReplicaUsage{LastEpoch: 2, End: 9}, 4, -1, true},
		"emptied by retention": {ReplicaUsage{LastEpoch: 1, End: 50}, ReplicaUsage{LastEpoch: -1, Start: 90, End: 90}, 4, 0, true},
		"emptied long ago":     {ReplicaUsage{LastEpoch: -1, Start: 20, End: 20}, ReplicaUsage{LastEpoch: 0, Start: 30, End: 50}, 4, 0, true},
		"equal, one damaged":   {ReplicaUsage{End: 9, Damaged: true}, ReplicaUsage{End: 9}, 4, 0, true},
		"damaged has more":     {ReplicaUsage{End: 5}, ReplicaUsage{End: 9, Damaged: true}, 4, 0, false},
		"both empty":           {ReplicaUsage{LastEpoch: -1}, ReplicaUsage{}, 4, 0, false},
	} {
		w := newOfflineWorld(t, "t")
		w.returns(3, 4)
		im := w.log.Image()
		tt.first.TopicID, tt.second.TopicID = im.Topic("t").ID, im.Topic("t").ID
		d := newDisks(map[int32]Usage{3: {Replicas: []ReplicaUsage{tt.first}}, 4: {Replicas: []ReplicaUsage{tt.second}}})
		d.asked, d.before = true, im
		if plan := planUnclean(im, d, TopicPartition{"t", 0}); plan.Leader != tt.leader || plan.Replicas[1].Erased != tt.erased || (plan.unattended() == nil) != tt.unattended {
			t.Errorf("%s: %+v, %v", name, plan, plan.unattended())
		}
	}
}

func TestSettingElectsAfterAWait(t *testing.T) {
	w := newOfflineWorld(t, "t")
	var log bytes.Buffer
	w.c.logger = slog.New(slog.NewTextHandler(&log, nil))
	w.allow(metadata.ResourceTopic, "t", "true")
	w.returns(4)
	w.wait(time.Hour, metadata.NoLeader, "only an empty replica is up")
	w.returns(3)
	w.wait(UncleanAfter-time.Second, metadata.NoLeader, "a replica has just returned")
	w.wait(UncleanAfter/3, 3, "it has stayed")
	if strings.Count(log.String(), "no unclean leader elected") != 1 || !strings.Contains(log.String(), "topic=t partition=0 leader=3 end_offset=60") {
		t.Error(log.String())
	}
}

// After a restart of all nodes, or a pause of the controller's process, the in-sync replica is the last to return.
func TestSettingSurvivesARestart(t *testing.T) {
	w := newOfflineWorld(t, "t")
	w.allow(metadata.ResourceBroker, "", "true")
	w.returns(3)
	w.wait(10*time.Second, metadata.NoLeader, "the first is back")
	w.now = w.now.Add(time.Hour)
	w.wait(10*time.Second, metadata.NoLeader, "the controller was paused")
	w.returns(2)
	if w.wait(time.Minute, 2, "the last is back"); w.partition().UncleanEpoch != 0 {
		t.Errorf("%+v", w.partition())
	}
}

func TestWhereTheSettingApplies(t *testing.T) {
	for name, tt := range map[string]struct {
		topic  string
		set    func(w *offlineWorld)
		elects bool
	}{
		"topic":     {"t", func(w *offlineWorld) { w.allow(metadata.ResourceTopic, "t", "true") }, true},
		"default":   {"t", func(w *offlineWorld) { w.allow(metadata.ResourceBroker, "", "true") }, true},
		"node file": {"t", func(w *offlineWorld) { w.c.settings.static = map[string]string{config.UncleanLeaderElection: "true"} }, true},
		"overridden": {"t", func(w *offlineWorld) {
			w.allow(metadata.ResourceBroker, "", "true")
			w.allow(metadata.ResourceTopic, "t", "false")
		}, false},
		"groups":       {metadata.OffsetsTopic, func(w *offlineWorld) { w.allow(metadata.ResourceBroker, "", "true") }, true},
		"share state":  {metadata.ShareStateTopic, func(w *offlineWorld) { w.allow(metadata.ResourceBroker, "", "true") }, false},
		"transactions": {metadata.TransactionsTopic, func(w *offlineWorld) { w.allow(metadata.ResourceBroker, "", "true") }, false},
	} {
		w := newOfflineWorld(t, tt.topic)
		w.returns(3)
		w.wait(time.Minute, metadata.NoLeader, name+", before")
		tt.set(w)
		want := metadata.NoLeader
		if tt.elects {
			want = 3
		}
		w.wait(outagesEvery, want, name)
	}
}

// The only in-sync replica fails during a move. The incomplete copy may be all that is left, and cancelling must not erase it.
func TestCancelKeepsTheLastCopy(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 1, 1, gib)
	from := w.log.Image().Topic("t").Partitions[0].Leader
	to := from%3 + 1
	for _, step := range []func(im *metadata.Image) ([]metadata.Event, error){
		func(im *metadata.Image) ([]metadata.Event, error) { return DecideReassignment(im, "t", 0, []int32{to}) },
		func(im *metadata.Image) ([]metadata.Event, error) {
			return DecideFence(im, from, im.Broker(from).Epoch, nil)
		},
		func(im *metadata.Image) ([]metadata.Event, error) { return DecideReassignment(im, "t", 0, nil) },
	} {
		evs, err := step(w.log.Image())
		expect(t, "a step", err, nil)
		w.commit(evs...)
	}
	if p := w.log.Image().Topic("t").Partitions[0]; !p.HasReplica(to) || !slices.Equal(p.TargetReplicas(), []int32{from}) {
		t.Errorf("%+v", p)
	}
}

// TestMutationsApply checks that each mutation still fits the source. The scorecard of package sim runs them.
func TestMutationsApply(t *testing.T) {
	if _, err := mutation.Apply("."); err != nil {
		t.Fatal(err)
	}
}
