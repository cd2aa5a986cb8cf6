package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const (
	smallWALBytes = 256 << 20 // the least that a node accepts
	smallSegment  = 1 << 20
	damageConfig  = `wal_max_bytes = %d
[kafka]
"log.cleaner.backoff.ms" = 500
"log.retention.check.interval.ms" = 500
`
)

// subject is a topic that gets flipped bits.
type subject struct {
	topicKind
	history  *history
	producer *kgo.Client // for a mirrored topic, of its source
	written  int
}

// damageCluster is the three nodes of TestDamageStaysInItsPartition, with their topics and clients.
// Only the test's goroutine uses it.
type damageCluster struct {
	*testcluster.Cluster
	t         *testing.T
	dir       string
	source    *testcluster.Cluster // of the mirror; nil without a mirrored topic
	client    *kgo.Client
	tormentor Tormentor

	subjects   map[string]*subject
	bystanders []*bystander // one for each node by its index, and then one with three replicas
}

// newDamageCluster starts the nodes, and creates the bystanders and the topics that the kinds need.
func newDamageCluster(t *testing.T, kinds []flipKind, random *rand.Rand) *damageCluster {
	dir, err := os.MkdirTemp("", "chronik-damage-")
	if err != nil {
		t.Fatal(err)
	}
	c := &damageCluster{t: t, dir: dir, subjects: map[string]*subject{}}
	t.Cleanup(c.keepEvidence) // runs when the nodes have been killed
	_, env := teststore.Dir(t)
	c.Cluster = testcluster.StartCluster(t, 3, testcluster.Options{
		Dir:    dir,
		Config: fmt.Sprintf(damageConfig, smallWALBytes),
		Env:    append(env, teststore.Intervals(time.Hour, time.Hour, storeSpeedup)...),
	})
	c.client = c.newClient(c.Cluster)
	for _, topic := range topicKinds {
		node := random.IntN(len(c.Nodes))
		if !slices.ContainsFunc(kinds, func(k flipKind) bool { return k.topic == topic }) {
			continue
		}
		if err := c.addSubject(t.Context(), topic, node); err != nil {
			t.Fatalf("create %s: %v", topic.name, err)
		}
	}
	if err := c.startBystanders(t.Context()); err != nil {
		t.Fatalf("start the bystanders: %v", err)
	}
	return c
}

// keepEvidence writes the logs beside the data directories if the test has failed, or else removes those.
func (c *damageCluster) keepEvidence() {
	if !c.t.Failed() || c.Cluster == nil {
		if err := os.RemoveAll(c.dir); err != nil {
			c.t.Error(err)
		}
		return
	}
	for _, n := range c.Nodes {
		if err := os.WriteFile(n.Dir+".log", []byte(n.Log()), 0o600); err != nil {
			c.t.Error(err)
		}
	}
	c.t.Logf("the logs and the data of the nodes are in %s", c.dir)
}

func (c *damageCluster) newClient(of *testcluster.Cluster, o ...kgo.Opt) *kgo.Client {
	o = append(o, kgo.ProduceRequestTimeout(acceptWithin), kgo.RequestTimeoutOverhead(10*time.Second))
	client, err := kgo.NewClient(clientOptions(of, o...)...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(client.Close)
	return client
}

func (c *damageCluster) newProducer(of *testcluster.Cluster) *kgo.Client {
	return c.newClient(of, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(300_000),
		kgo.UnknownTopicRetries(-1), kgo.StopProducerOnDataLossDetected(), kgo.AlwaysRetryEOF())
}

// ctl runs chronikctl. Any exit code but 0 is an error.
func (c *damageCluster) ctl(ctx context.Context, format string, args ...any) error {
	_, err := c.Expect(ctx, 0, fmt.Sprintf(format, args...))
	return err
}

// status returns what chronikctl status prints. Its advice names no brokers, because Ctl adds them.
func (c *damageCluster) status(ctx context.Context) (*health.Status, error) {
	printed, code := c.Ctl(ctx, "status -o json")
	printed = strings.ReplaceAll(printed, " -b "+strings.Join(c.Addresses(), ","), "")
	var status health.Status
	if err := json.NewDecoder(strings.NewReader(printed)).Decode(&status); err != nil {
		return nil, fmt.Errorf("chronikctl status: exit code %d: %w:\n%s", code, err, printed)
	}
	return &status, nil
}

// find waits until a topic has a leader.
func (c *damageCluster) find(ctx context.Context, name string) (at located, err error) {
	err = poll.Within(ctx, acceptWithin, func() error {
		at, err = locate(ctx, c.client, name)
		return err
	})
	if err != nil {
		return at, fmt.Errorf("locate %s: %w", name, err)
	}
	return at, nil
}

// pin leaves a topic one replica, on the node with that index.
func (c *damageCluster) pin(ctx context.Context, name string, node int) (at located, err error) {
	id := int32(node + 1)
	pinned := func() bool { return at.leader == id && len(at.replicas) == 1 }
	if at, err = c.find(ctx, name); err != nil || pinned() {
		return at, err
	}
	if err := c.ctl(ctx, "partition move %s --replicas %d --yes --wait", name, id); err != nil {
		return at, err
	}
	err = poll.Within(ctx, acceptWithin, func() error {
		if at, err = locate(ctx, c.client, name); err == nil && !pinned() {
			return fmt.Errorf("%s is still on nodes %v", name, at.replicas)
		}
		return err
	})
	return at, err
}

// createOn creates a topic with one replica on the node with that index.
func (c *damageCluster) createOn(ctx context.Context, name string, node int) (located, error) {
	if err := c.ctl(ctx, "topic create %s -p 1 -r 1 -c backup.enable=false", name); err != nil {
		return located{}, err
	}
	return c.pin(ctx, name, node)
}

// addSubject creates a topic. If it has one replica, that is on the node with the given index.
func (c *damageCluster) addSubject(ctx context.Context, k topicKind, node int) error {
	create := fmt.Sprintf("topic create %s -p 1 -r %d -c segment.bytes=%d", k.name, k.replicas, smallSegment)
	home := c.Cluster
	switch {
	case k.mirrored:
		c.source = testcluster.StartCluster(c.t, 1, testcluster.Options{Dir: filepath.Join(c.dir, "source")})
		home = c.source
	case k.tiered:
		create += " -c remote.storage.enable=true"
	default: // a backup would be another copy
		create += " -c backup.enable=false"
	}
	if k.compacted {
		create += " -c cleanup.policy=compact -c min.cleanable.dirty.ratio=0.01"
	}
	err := poll.Within(ctx, acceptWithin, func() error { // tiering is refused until the store is set up
		_, err := home.Expect(ctx, 0, create)
		return poll.FinalIf(err, !k.tiered)
	})
	if err == nil && k.mirrored {
		err = c.ctl(ctx, "mirror create --name source --from %s", c.source.Nodes[0].Kafka)
	}
	if err == nil && k.replicas == 1 {
		_, err = c.pin(ctx, k.name, node)
	}
	c.subjects[k.name] = &subject{topicKind: k, history: newHistory(k.compacted), producer: c.newProducer(home)}
	return err
}

// write appends records to a subject. One in four has the key of the record before it.
func (s *subject) write(ctx context.Context, count, valueBytes int) error {
	records := make([]*kgo.Record, count)
	for i := range records {
		key := s.written
		if key%4 == 3 {
			key--
		}
		value := make([]byte, valueBytes)
		copy(value, fmt.Sprintf("%s/%d", s.name, s.written))
		records[i] = &kgo.Record{Topic: s.name, Key: fmt.Append(nil, key), Value: value}
		s.written++
	}
	if err := produceWithin(ctx, s.producer, records...); err != nil {
		return fmt.Errorf("write %s: %w", s.name, err)
	}
	for _, r := range records {
		s.history.ack(r)
	}
	return nil
}

// produceWithin waits for records for acceptWithin. An idempotent producer does not give up a
// record that it has sent, whatever its context says.
func produceWithin(ctx context.Context, producer *kgo.Client, records ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, acceptWithin)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- producer.ProduceSync(ctx, records...).FirstErr() }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("no acknowledgement: %w", ctx.Err())
	}
}

// startBystanders creates their topics, and has them write until the test ends.
func (c *damageCluster) startBystanders(ctx context.Context) error {
	for node := range c.Nodes {
		at, err := c.createOn(ctx, fmt.Sprintf("bystander-%d", node+1), node)
		if err != nil {
			return err
		}
		client := c.newClient(c.Cluster)
		send := func(ctx context.Context, r *kgo.Record) error { return produceOnce(ctx, client, at, r) }
		c.bystanders = append(c.bystanders, &bystander{name: at.name, history: newHistory(false), send: send})
	}
	const shared = "bystander-all"
	if err := c.ctl(ctx, "topic create %s -p 1 -r 3 -c backup.enable=false", shared); err != nil {
		return err
	}
	producer := c.newProducer(c.Cluster) // which retries, because the leader changes
	send := func(ctx context.Context, r *kgo.Record) error { return produceWithin(ctx, producer, r) }
	c.bystanders = append(c.bystanders, &bystander{name: shared, history: newHistory(false), send: send})
	var writers sync.WaitGroup
	for _, b := range c.bystanders {
		writers.Go(func() { b.run(ctx) })
	}
	c.t.Cleanup(writers.Wait)
	return c.awaitBystanders(ctx)
}

// awaitBystanders checks that all bystanders take records, and that none has refused one so far.
func (c *damageCluster) awaitBystanders(ctx context.Context) (err error) {
	for _, b := range c.bystanders {
		err = errors.Join(err, b.awaitAccepted(ctx))
	}
	return err
}

// stop ends the node with that index, with SIGKILL or SIGTERM.
func (c *damageCluster) stop(node int, kill bool) error {
	n := c.Nodes[node]
	select {
	case <-n.Exited():
		return fmt.Errorf("node %d has ended by itself", node+1)
	default:
	}
	c.bystanders[node].suspend()
	if kill {
		n.Kill()
	} else if err := c.tormentor.stop(n); err != nil {
		return fmt.Errorf("stop node %d: %w", node+1, err)
	}
	return nil
}

// start starts a node. Its bystander must take records, whatever is damaged there.
func (c *damageCluster) start(ctx context.Context, node int) error {
	if err := c.Nodes[node].TryRestart(); err != nil {
		return fmt.Errorf("start node %d: %w", node+1, err)
	}
	c.bystanders[node].resume()
	return c.bystanders[node].awaitAccepted(ctx)
}

func (c *damageCluster) restart(ctx context.Context, node int, kill bool) error {
	if err := c.stop(node, kill); err != nil {
		return err
	}
	return c.start(ctx, node)
}

// checkRecords waits until a topic can be read, and compares it with its history.
func (c *damageCluster) checkRecords(ctx context.Context, name string, h *history) error {
	end := h.acked()
	return poll.Within(ctx, acceptWithin, func() error {
		records, err := consume(ctx, c.client, name, end)
		if err != nil {
			return err
		}
		if err := h.check(records, end); err != nil {
			return poll.FinalIf(fmt.Errorf("%s: %w", name, err), true)
		}
		return nil
	})
}

// checkAllRecords is checkRecords for every topic.
func (c *damageCluster) checkAllRecords(ctx context.Context) (err error) {
	for _, s := range c.subjects {
		err = errors.Join(err, c.checkRecords(ctx, s.name, s.history))
	}
	for _, b := range c.bystanders {
		err = errors.Join(err, c.checkRecords(ctx, b.name, b.history))
	}
	return err
}
