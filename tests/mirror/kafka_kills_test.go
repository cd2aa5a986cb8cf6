//go:build kafka

package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/realkafka"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// The subtests share three brokers. The first is Kafka's only controller, and is never killed.
func TestKafkaElections(t *testing.T) {
	t.Parallel()
	k := realkafka.Start(t, realkafka.Options{Brokers: 3})
	subtest(t, k, "Kills", testKills)
	subtest(t, k, "Unclean", testUncleanElection) // it leaves a broker down
}

// victims are three nodes to be killed.
type victims struct {
	*side
	net *testcluster.Network
}

func startVictims(t *testing.T) *victims {
	c := testcluster.StartCluster(t, 3, testcluster.Options{Env: []string{fast}, Proxied: true})
	v := &victims{connect(t, c.Addresses()), c.Net}
	v.nodes = c.Nodes
	return v
}

// settle waits until all replicas of a topic are in sync, and returns its partitions.
func (s *side) settle(topic string) (partitions []kadm.PartitionDetail) {
	s.t.Helper()
	s.eventually("the replicas of "+topic, func() error {
		topics, err := s.adm.ListTopics(s.ctx(), topic)
		partitions = topics[topic].Partitions.Sorted()
		if len(partitions) == 0 || slices.ContainsFunc(partitions, func(p kadm.PartitionDetail) bool { return p.Leader < 0 || len(p.ISR) < len(p.Replicas) }) {
			return errors.Join(err, fmt.Errorf("the partitions are %+v", partitions))
		}
		return err
	})
	return partitions
}

// currentController waits until there is a controller.
func (v *victims) currentController() (found *testcluster.Server) {
	v.t.Helper()
	v.eventually("the controller", func() error {
		for _, found = range v.nodes {
			if leads, _ := found.Metric("chronik_controller"); leads == 1 {
				return nil
			}
		}
		return errors.New("there is none")
	})
	return found
}

// otherLeader returns a node that leads a partition of a topic, and is not the controller.
func (v *victims) otherLeader(topic string) (found *testcluster.Server) {
	v.t.Helper()
	v.eventually("a leader that is not the controller", func() error {
		controller := v.currentController()
		for _, p := range v.settle(topic) {
			if found = v.nodes[p.Leader-1]; found != controller {
				return nil
			}
		}
		_, err := v.adm.ElectLeaders(v.ctx(), kadm.ElectPreferredReplica, nil)
		return errors.Join(err, errors.New("the controller leads all partitions"))
	})
	return found
}

// kill kills nodes, and starts them again after the others have had the time to take over.
func (v *victims) kill(nodes ...*testcluster.Server) {
	v.t.Helper()
	for _, n := range nodes {
		n.Kill()
	}
	v.delay(0)
	time.Sleep(time.Second)
	var wg sync.WaitGroup
	for _, n := range nodes { // none is ready without a majority
		wg.Go(func() { v.check("restart", n.TryRestart()) })
	}
	wg.Wait()
}

func (v *victims) delay(by time.Duration) {
	for i := range 9 {
		if i/3 != i%3 {
			v.net.Delay(1+i/3, 1+i%3, by)
		}
	}
}

// killWhileClosing kills nodes after step 1 of a topic's cut-over, and before step 3 is done for all its partitions. Both steps raise the
// leader epochs (X14), and a slow network keeps them apart. It returns false if the cut-over had ended before it was seen.
func (v *victims) killWhileClosing(topic, command string, nodes ...*testcluster.Server) (inTime bool) {
	v.t.Helper()
	before := v.settle(topic)
	controller := v.client(kgo.SeedBrokers(v.currentController().Kafka)).SeedBrokers()[0]
	v.delay(80 * time.Millisecond)
	wait := v.start(command)
	for ctx, closing := v.ctx(), false; !closing; time.Sleep(2 * time.Millisecond) {
		req := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
		resp, err := req.RequestWith(ctx, controller)
		if err != nil {
			v.t.Fatalf("step 1 was not seen: %v\n%+v", err, wait())
		}
		var steps []int32
		for _, p := range resp.Topics[0].Partitions {
			steps = append(steps, p.LeaderEpoch-before[p.Partition].LeaderEpoch)
		}
		closing, inTime = slices.Min(steps) >= 1, slices.Min(steps) == 1
	}
	v.kill(nodes...)
	o := wait()
	v.t.Logf("$ chronikctl %s\n%s", command, o.text())
	v.check("the exit code", differ(o.code, 0))
	return inTime
}

// killLeader kills a broker that leads a partition of a topic, and starts it again when others have taken over.
func (s *side) killLeader(k *realkafka.Cluster, topic string) {
	s.t.Helper()
	partitions := s.settle(topic)
	i := slices.IndexFunc(partitions, func(p kadm.PartitionDetail) bool { return p.Leader != 1 })
	if i < 0 {
		s.t.Fatalf("only the controller leads: %+v", partitions)
	}
	b := k.Brokers[partitions[i].Leader-1]
	b.Kill()
	s.eventually("a new leader on the source", func() error {
		topics, err := s.adm.ListTopics(s.ctx(), topic)
		return errors.Join(err, differ(topics[topic].Partitions[int32(i)].Leader != b.ID, true))
	})
	b.Restart()
	s.settle(topic)
	_, err := s.adm.ElectLeaders(s.ctx(), kadm.ElectPreferredReplica, nil)
	s.must(err)
}

// throttle limits what each client fetches from each broker; 0 removes the limit.
func (s *side) throttle(bytesPerSecond float64) {
	s.t.Helper()
	results, err := s.adm.AlterClientQuotas(s.ctx(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "client-id"}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: bytesPerSecond, Remove: bytesPerSecond == 0}}}})
	s.must(err)
	s.must(results[0].Err)
}

// background repeats functions until the result is called.
func (s *side) background(steps ...func(ctx context.Context, n int)) (stop func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	for _, step := range steps {
		wg.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				step(s.t.Context(), n)
				time.Sleep(50 * time.Millisecond)
			}
		})
	}
	stop = func() { cancel(); wg.Wait() }
	s.t.Cleanup(stop)
	return stop
}

// load writes plain records and transactions, of which it aborts a third, and commits ever higher offsets for the group "load". A step may
// fail while a broker is down: the copy is compared with what the source has, not with what it has acknowledged.
func (s *side) load(topic string, partitions int32) (stop func()) {
	records := func(n int) (all []*kgo.Record) {
		for p := range partitions {
			all = append(all, &kgo.Record{Topic: topic, Partition: p, Key: fmt.Append(nil, n), Value: []byte(strings.Repeat("load", 50))})
		}
		return all
	}
	var plain []*kgo.Client
	for _, codec := range codecs {
		plain = append(plain, s.client(kgo.ProducerBatchCompression(codec), kgo.MetadataMinAge(200*time.Millisecond)))
	}
	var txn *kgo.Client
	return s.background(func(ctx context.Context, n int) {
		plain[n%len(plain)].ProduceSync(ctx, records(n)...)
	}, func(ctx context.Context, n int) {
		if txn == nil {
			txn = s.client(kgo.TransactionalID("load"), kgo.TransactionTimeout(10*time.Second), kgo.MetadataMinAge(200*time.Millisecond))
		}
		if txn.BeginTransaction() != nil || txn.ProduceSync(ctx, records(n)...).FirstErr() != nil || txn.EndTransaction(ctx, n%3 > 0) != nil {
			txn.Close()
			txn = nil
		}
	}, func(ctx context.Context, _ int) {
		if ends, err := s.adm.ListEndOffsets(ctx, topic); err == nil && ends.Error() == nil {
			_, _ = s.adm.CommitOffsets(ctx, "load", ends.Offsets())
		}
	})
}

// watchRounds checks that no copied offset goes back, or lies beyond what read_committed consumers can read here (X10).
func (v *victims) watchRounds(topic string) (stop func()) {
	var last int64
	return v.background(func(ctx context.Context, _ int) {
		offset := v.committed("load", topic, 0)
		stable, err := v.adm.ListCommittedOffsets(ctx, topic)
		if end, ok := stable.Lookup(topic, 0); err == nil && ok && end.Err == nil && offset >= 0 {
			if offset < last || offset > end.Offset {
				v.t.Errorf("the copied offset is %d after %d, and the last stable offset %d", offset, last, end.Offset)
			}
			last = offset
		}
	})
}

// A leader, the controller and a broker of the source are killed in each step of a migration.
func testKills(t *testing.T, k *realkafka.Cluster, old *side) {
	const topic, partitions = "orders", 6
	next := startVictims(t)
	cuts := []string{"cut-1", "cut-2", "cut-3", "cut-4", "cut-5", "cut-6"}
	for _, cut := range cuts {
		old.createReady(cut, 3)
		old.transact(kgo.TryAbort, cut, 0, "aborted")
		old.must(old.write(old.client(), cut, 0, "old"))
	}
	old.createReady(topic, partitions)
	var backlog []*kgo.Record
	for n := range int32(6000) {
		backlog = append(backlog, &kgo.Record{Topic: topic, Partition: n % partitions, Value: noise(10_000)})
	}
	old.must(old.client(kgo.ProducerBatchMaxBytes(64<<10)).ProduceSync(old.ctx(), backlog...).FirstErr())
	killEach := func(step string, before func()) {
		for _, kill := range []func(){
			func() { next.kill(next.otherLeader(topic)) }, func() { next.kill(next.currentController()) }, func() { old.killLeader(k, topic) },
		} {
			before()
			t.Log("a kill during", step)
			kill()
		}
	}

	old.throttle(100_000)
	next.mirrorFrom(old, "")
	killEach("the first copy", func() {
		next.eventually("a part of the first copy", func() error {
			var copied int64
			ends, err := next.adm.ListEndOffsets(next.ctx(), topic)
			ends.Each(func(o kadm.ListedOffset) { copied += o.Offset })
			if copied <= 0 || copied >= int64(len(backlog)) {
				return fmt.Errorf("%d records are copied", copied)
			}
			return errors.Join(err, ends.Error())
		})
	})
	old.throttle(0)
	next.awaitCopy(old, topic)

	stopLoad, stopWatching := old.load(topic, partitions), next.watchRounds(topic)
	nextRound := func() {
		from := old.committed("load", topic, 0)
		next.eventually("a round", func() error { return differ(next.committed("load", topic, 0) > from, true) })
	}
	killEach("following and rounds", nextRound)
	nextRound()
	stopLoad()
	stopWatching()

	open := old.begin("load", topic, 0, "last") // it also aborts what the load has left open
	var promotions []func() outcome
	killEach("the wait of promote", func() {
		promotions = append(promotions, next.start("mirror promote "+topic))
		time.Sleep(time.Second)
	})
	for _, wait := range promotions {
		o := wait()
		next.check("a promotion that must give up", errors.Join(differ(o.code, 1), contains(o.text(), "gave up")))
	}
	next.settle(topic)
	next.check("a write to the copy", differ[error](next.writeBatch(topic, -1, -1, time.Now(), "early"), kerr.PolicyViolation))
	old.finish(open, kgo.TryCommit, topic)
	old.commit("load", topic, 0, 1) // going back is copied too
	next.ctl("mirror promote " + topic)
	next.check("offsets", next.hasOffsets(old, "load"))
	next.check("records", firstDifference(next.mustContents(topic), old.mustContents(topic)))

	pending := []func(cut string) []*testcluster.Server{
		func(cut string) []*testcluster.Server { return []*testcluster.Server{next.otherLeader(cut)} },
		func(string) []*testcluster.Server { return []*testcluster.Server{next.currentController()} },
		func(string) []*testcluster.Server { return next.nodes },
	}
	for _, cut := range cuts { // a kill that comes too late is repeated with the next topic
		if len(pending) == 0 {
			next.ctl("mirror promote " + cut)
		} else if next.killWhileClosing(cut, "mirror promote "+cut, pending[0](cut)...) {
			pending = pending[1:]
		} else {
			t.Log("the kill came after the cut-over of", cut)
		}
	}
	next.check("kills that never came in time", differ(len(pending), 0))
	next.awaitCopy(old, cuts...)
	next.ctl("mirror verify", "Equal")
	for _, cut := range cuts {
		next.awaitState(cut, chronikapi.MirrorPromoted)
		next.must(next.write(next.client(), cut, 0, "new"))
		next.await(cut, 0, "2=old", "3=new")
	}
}

// X7: the source loses records that were copied. One partition stays shorter, and one gets other records at their offsets.
func testUncleanElection(t *testing.T, k *realkafka.Cluster, old *side) {
	next, topics := startChronik(t, 3, ""), []string{"lost.shorter", "lost.differs"}
	create := kmsg.NewPtrCreateTopicsRequest()
	for _, topic := range topics {
		create.Topics = append(create.Topics, kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2, 3}}}})
	}
	_, err := create.RequestWith(old.ctx(), old.cl)
	old.must(err)
	write := func(topic string, values ...string) {
		old.awaitPartitions(topic, 1)
		old.must(old.writeBatch(topic, -1, -1, time.Now(), values...))
	}
	write(topics[0], "a")
	write(topics[1], "a")
	next.mirrorFrom(old, "--topics lost.* --groups none")
	k.Brokers[2].Stop()
	copied := map[string][]string{}
	for _, topic := range topics {
		write(topic, "lost", "lost too")
		next.awaitCopy(old, topic)
		copied[topic] = next.mustContents(topic)
	}
	next.ctl("mirror pause lost.differs") // or it would be found shorter first
	k.Brokers[1].Kill()
	k.Brokers[2].Restart()
	old.eventually("the unclean election", func() error {
		_, err1 := old.adm.ElectLeaders(old.ctx(), kadm.ElectLiveReplica, kadm.TopicsSet{topics[0]: {0: {}}, topics[1]: {0: {}}})
		now, err2 := old.adm.ListTopics(old.ctx(), topics...)
		return errors.Join(err1, err2, differ([]int32{now[topics[0]].Partitions[0].Leader, now[topics[1]].Partitions[0].Leader}, []int32{3, 3}))
	})
	write(topics[1], "x", "y", "z")
	next.ctl("mirror resume lost.differs")
	next.awaitHalt(topics[0], "shorter")
	next.awaitHalt(topics[1], "differs")

	write(topics[0], "x", "y", "z")
	next.ctl("mirror resume lost.shorter")
	next.awaitHalt(topics[0], "differs")
	next.exits(10, "mirror verify")
	for _, topic := range topics {
		next.check("the halted copy", firstDifference(next.mustContents(topic), copied[topic]))
	}
	next.ctl("mirror recopy lost.shorter lost.differs --yes")
	connect(t, next.seeds).awaitCopy(old, topics...)
}
