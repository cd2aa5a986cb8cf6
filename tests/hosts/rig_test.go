package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/tests/nemesis"
)

const (
	promised  = 10 * time.Second // the longest outage after a single fault
	patience  = time.Minute      // for anything, on a busy machine
	askWithin = 10 * time.Second
	askEvery  = 250 * time.Millisecond

	writeEvery = 50 * time.Millisecond
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// rig is a cluster whose nodes are connected through proxies. Its methods take node ids.
type rig struct {
	*testcluster.Cluster
	t    *testing.T
	tool *metaclient.Client
	load *nemesis.Writers
}

// parallel marks a test that starts a cluster.
func parallel(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("waits for the timeouts of real servers")
	}
	t.Parallel()
}

func needStrace(t *testing.T) {
	t.Helper()
	if err := testcluster.CanTrace(); err != nil {
		prerequisite.Missing(t, "cannot delay syncs: %v", err)
	}
}

func start(t *testing.T, founders int) *rig {
	t.Helper()
	r := &rig{t: t, Cluster: testcluster.StartCluster(t, founders, testcluster.Options{Proxied: true})}
	tool, err := metaclient.OpenTarget("chronik-hosts", metaclient.Target{Bootstrap: r.Addresses()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tool.Close)
	r.tool, r.load = tool, nemesis.NewWriters(t, r.Addresses(), writeEvery)
	return r
}

func (r *rig) node(id int32) *testcluster.Server { return r.Nodes[id-1] }

// cut stops all data between two nodes.
func (r *rig) cut(a, b int32) {
	r.Net.Cut(int(a)-1, int(b)-1)
	r.Net.Cut(int(b)-1, int(a)-1)
}

func (r *rig) delaySyncs(id int32, by time.Duration) *testcluster.Tracer {
	r.t.Helper()
	tracer, err := r.node(id).DelaySyncs(by)
	if err != nil {
		r.t.Fatal(err)
	}
	return tracer
}

// retry repeats a step until it succeeds.
func (r *rig) retry(what string, step func(context.Context) error) {
	r.t.Helper()
	poll.Until(r.t, patience, what, func() error {
		ctx, cancel := context.WithTimeout(r.t.Context(), askWithin)
		defer cancel()
		return step(ctx)
	})
}

// await returns the first status that meets a condition.
func (r *rig) await(what string, met func(*health.Status) bool) (s *health.Status) {
	r.t.Helper()
	r.retry(what, func(ctx context.Context) (err error) {
		if s, err = r.tool.Status(ctx); err == nil && !met(s) {
			err = fmt.Errorf("%s\n%+v", testcluster.Describe(s), s.Partitions)
		}
		return err
	})
	return s
}

func (r *rig) awaitHealthy() *health.Status {
	r.t.Helper()
	return r.await("a healthy cluster", func(s *health.Status) bool { return s.State == health.Healthy && s.Controller > 0 })
}

// roles returns the controller and the other nodes.
func (r *rig) roles() (controller int32, others []int32) {
	r.t.Helper()
	s := r.awaitHealthy()
	for _, n := range s.Nodes {
		if n.ID != s.Controller {
			others = append(others, n.ID)
		}
	}
	return s.Controller, others
}

// create creates a topic with a partition for each list of replicas, and starts its producers.
func (r *rig) create(name string, replicas ...[]int32) {
	r.t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, -1, -1
	for p := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: replicas[p]})
	}
	r.retry("the creation of "+name, func(ctx context.Context) error {
		req := kmsg.NewPtrCreateTopicsRequest()
		req.Topics = append(req.Topics, topic)
		resp, err := req.RequestWith(ctx, r.tool.Kafka())
		if err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.Topics[0].ErrorCode); !errors.Is(err, kerr.TopicAlreadyExists) {
			return err
		}
		return nil // an earlier attempt has succeeded
	})
	r.load.Write(name, int32(len(replicas)))
}

// rotations returns lists of replicas in which each node is the first once.
func rotations(ids ...int32) (all [][]int32) {
	for i := range ids {
		all = append(all, slices.Concat(ids[i:], ids[:i]))
	}
	return all
}

// serve creates a topic, and waits until it is in sync, led by the first replicas, and acknowledges records.
func (r *rig) serve(replicas ...[]int32) *health.Status {
	r.t.Helper()
	r.create("t", replicas...)
	r.awaitAcks()
	return r.await("the preferred leaders", func(s *health.Status) bool {
		return s.State == health.Healthy && len(s.Partitions) == len(replicas) &&
			!slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return p.Leader != p.Replicas[0] })
	})
}

// awaitAcks waits until each partition has acknowledged a record that is sent from now on.
func (r *rig) awaitAcks() {
	r.t.Helper()
	if err := r.load.Await(time.Now()); err != nil {
		r.await("a status", func(s *health.Status) bool {
			r.t.Logf("%s\n%+v", testcluster.Describe(s), s.Partitions)
			return true
		})
		r.t.Fatal(err)
	}
}

// awaitWritable is awaitAcks with a limit on the longest time without an acknowledgement since a fault began.
func (r *rig) awaitWritable(began time.Time) {
	r.t.Helper()
	r.awaitAcks()
	stopwatch.Limit(r.t, "the longest outage", r.load.LongestGap(began), promised)
}

// awaitBlame waits until the status names a node with a cause, or with any if it is empty, and another condition is met.
func (r *rig) awaitBlame(id int32, cause string, met func(*health.Status) bool) {
	r.t.Helper()
	s := r.await(fmt.Sprintf("the remedy, and a finding with node %d and the cause %q", id, cause), func(s *health.Status) bool {
		f := testcluster.Blame(s, id)
		return f != nil && (cause == "" || f.Cause == cause) && met(s)
	})
	r.t.Log(testcluster.Describe(s))
}

// leadsNothing returns the condition that all partitions are led by other nodes.
func leadsNothing(id int32) func(*health.Status) bool {
	return func(s *health.Status) bool {
		return !slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return p.Leader == id || p.Leader < 0 })
	}
}

// inNoISR returns the condition that a node is in sync for no partition.
func inNoISR(id int32) func(*health.Status) bool {
	return func(s *health.Status) bool {
		return !slices.ContainsFunc(s.Partitions, func(p health.Partition) bool { return slices.Contains(p.ISR, id) })
	}
}

// awaitProbe waits until a probe of a node succeeds, or until it fails.
func (r *rig) awaitProbe(id int32, path string, want int) {
	r.t.Helper()
	r.retry(fmt.Sprintf("%s of node %d to return %d", path, id, want), func(context.Context) error {
		code, body, err := r.node(id).Get(path)
		if err == nil && code != want {
			err = fmt.Errorf("%d %s", code, body)
		}
		return err
	})
}

// finish waits until the cluster is whole without help, and checks all records.
func (r *rig) finish() {
	r.t.Helper()
	r.awaitHealthy()
	r.awaitAcks()
	r.load.Check(r.Nodes[0].Kafka)
}
