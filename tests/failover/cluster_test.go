package failover

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	nodes        = 3
	groupsTopic  = "__consumer_offsets"
	mostPatience = time.Minute // for what takes a second on an idle machine
)

func TestMain(m *testing.M) { testcluster.Main(m) }

// TestFailover runs all parts one after the other on the same cluster.
func TestFailover(t *testing.T) {
	c := &rig{Cluster: testcluster.StartCluster(t, nodes, testcluster.Options{
		Config: "[kafka]\n\"group.initial.rebalance.delay.ms\" = 500\n" +
			"\"group.consumer.min.heartbeat.interval.ms\" = 500\n\"group.consumer.heartbeat.interval.ms\" = 500\n\"group.consumer.assignment.interval.ms\" = 0\n"})}
	c.admin = kadm.NewClient(c.client(t))
	for _, part := range []struct {
		name string
		run  func(*testing.T, *rig)
	}{
		{"coordinator", coordinatorKilled},
		{"rebalance", killedInRebalance},
		{"static", staticMembers},
		{"migration", migrated},
		{"clean", cleanedLog},
		{"producer", leaderKilled},
		{"transaction", producerGone},
		{"share", shareGroupSurvives},
		{"all", allKilled},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, c) }) {
			return // the next parts need an intact cluster
		}
	}
}

// kills returns the number of kills of a part, by default by, and one with -short.
func kills(t *testing.T, by int) int {
	if v := os.Getenv("CHRONIK_FAILOVER_KILLS"); v != "" {
		n, err := strconv.Atoi(v)
		if err != nil {
			t.Fatalf("CHRONIK_FAILOVER_KILLS: %v", err)
		}
		return n
	}
	if testing.Short() {
		return 1
	}
	return by
}

// rig is a cluster with an admin client.
type rig struct {
	*testcluster.Cluster
	admin *kadm.Client
}

// connect returns a client that quickly tries other brokers and does not stop retrying, because a client that gives up after twenty
// attempts rejoins its group. The caller closes it.
func (c *rig) connect(more ...kgo.Opt) *kgo.Client {
	k, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(c.Addresses()...), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RetryTimeout(mostPatience),
		kgo.RequestRetries(10_000)}, more...)...)
	if err != nil {
		panic(err) // invalid options
	}
	return k
}

// client is like connect, but closes the client at the end of the test.
func (c *rig) client(t *testing.T, more ...kgo.Opt) *kgo.Client {
	t.Helper()
	k := c.connect(more...)
	t.Cleanup(k.Close)
	return k
}

// ask calls fn with a new client, which has no stale leaders. An idle client keeps dialing a coordinator that is down.
func (c *rig) ask(fn func(*kadm.Client) bool) bool {
	k := c.connect()
	defer k.Close()
	return fn(kadm.NewClient(k))
}

// watch keeps fetching the offsets of a group until stop is called. stop waits for one last successful fetch and checks the results.
func (c *rig) watch(t *testing.T, o *Offsets) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		o.Watch(ctx, func() *kgo.Client { return c.connect() })
	}()
	return func() {
		cancel()
		<-done
		until(t, "the offsets of "+o.group+" are returned", func(ctx context.Context) bool {
			return c.ask(func(k *kadm.Client) bool { return o.Look(ctx, k) == nil })
		})
		stillThere(t, o)
	}
}

// topic creates a topic and waits until all nodes know it, because producers give up after a few answers that it is unknown.
func (c *rig) topic(t *testing.T, name string, partitions int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), mostPatience)
	defer cancel()
	if _, err := c.admin.CreateTopic(ctx, partitions, nodes, nil, name); err != nil {
		t.Fatal(err)
	}
	k := c.connect()
	defer k.Close()
	for _, node := range k.SeedBrokers() {
		until(t, "all nodes know "+name, func(ctx context.Context) bool {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
			resp, err := req.RequestWith(ctx, node)
			return err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == 0
		})
	}
}

// until waits until ok returns true and returns the time it took. It fails the test after mostPatience.
func until(t *testing.T, what string, ok func(context.Context) bool) time.Duration {
	t.Helper()
	began := time.Now()
	for ; time.Since(began) < mostPatience; time.Sleep(20 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		done := ok(ctx)
		cancel()
		if done {
			return time.Since(began)
		}
	}
	t.Fatalf("not within %v: %s", mostPatience, what)
	return 0
}

// partitions returns the metadata of a topic's partitions.
func (c *rig) partitions(ctx context.Context, topic string) kadm.PartitionDetails {
	m, err := c.admin.Metadata(ctx, topic)
	if err != nil || m.Topics[topic].Err != nil {
		return nil
	}
	return m.Topics[topic].Partitions
}

// whole waits until all replicas of the topics are in sync.
func (c *rig) whole(t *testing.T, topics ...string) {
	t.Helper()
	var missing []string
	defer func() {
		if t.Failed() && len(missing) > 0 {
			t.Logf("not in sync: %v", missing)
		}
	}()
	until(t, "all replicas are in sync", func(ctx context.Context) bool {
		missing = nil
		for _, topic := range topics {
			parts := c.partitions(ctx, topic)
			for _, p := range parts {
				if len(p.ISR) != nodes || p.Leader < 0 {
					missing = append(missing, fmt.Sprintf("%s-%d: leader %d in epoch %d, in sync %v", topic, p.Partition, p.Leader, p.LeaderEpoch, p.ISR))
				}
			}
			if len(parts) == 0 {
				missing = append(missing, topic+" is not in the metadata")
			}
		}
		return len(missing) == 0
	})
}

// coordinator returns the coordinator of a group. It waits until there is one.
func (c *rig) coordinator(t *testing.T, group string) (node int32) {
	t.Helper()
	until(t, "group "+group+" has a coordinator", func(ctx context.Context) bool {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorKey, req.CoordinatorKeys = group, []string{group}
		k := c.connect()
		defer k.Close()
		resp, err := req.RequestWith(ctx, k)
		if err != nil || len(resp.Coordinators) != 1 || resp.Coordinators[0].ErrorCode != 0 {
			return false
		}
		node = resp.Coordinators[0].NodeID
		return true
	})
	return node
}

// leader returns the leader of a partition. It waits until there is one.
func (c *rig) leader(t *testing.T, topic string, partition int32) (node int32) {
	t.Helper()
	until(t, topic+" has a leader", func(ctx context.Context) bool {
		p, ok := c.partitions(ctx, topic)[partition]
		node = p.Leader
		return ok && node > 0
	})
	return node
}

func (c *rig) kill(node int32) { c.Nodes[node-1].Kill() }

func (c *rig) restart(t *testing.T, node int32) {
	t.Helper()
	c.Nodes[node-1].Restart()
}

// stillThere checks the results of watching offsets.
func stillThere(t *testing.T, o *Offsets) {
	t.Helper()
	asked, wrong := o.Asked()
	if asked == 0 {
		t.Errorf("offsets of %s: no fetch succeeded", o.group)
	}
	for i, err := range wrong {
		if i == 10 {
			t.Errorf("... %d more", len(wrong)-i)
			break
		}
		t.Errorf("offsets of %s: %v", o.group, err)
	}
}
