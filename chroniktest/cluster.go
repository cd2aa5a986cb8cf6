package chroniktest

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/chronik-io/chronik/internal/config"
)

// minFreeBytes replaces min_free_bytes, so that tests run on a nearly full disk.
const minFreeBytes = 1 << 20

// Cluster is a running cluster of one or more nodes.
type Cluster struct {
	report  *report
	configs []*config.Config
	members []*member // by id-1; nil while the node is stopped
}

// Start starts a cluster, and returns when all nodes serve and the topics exist. It calls t.Fatal if that fails. The cluster stops and its
// data is removed when t ends.
func Start(t testing.TB, options ...Option) *Cluster {
	t.Helper()
	p := plan{nodes: 1, settings: map[string]string{config.GroupInitialRebalanceDelayMs: "0"}}
	for _, o := range options {
		if o.apply != nil {
			check(t, o.apply(&p))
		}
	}
	c := &Cluster{report: &report{t: t}, configs: configure(t, p), members: make([]*member, p.nodes)}
	t.Cleanup(c.close)
	for i := range c.members {
		c.members[i] = launch(c.configs[i], c.report)
	}
	check(t, c.await())
	check(t, c.createTopics(p.topics))
	return c
}

// Addrs returns the host:port address for Kafka clients of each node, in the order of their ids. It includes stopped nodes.
func (c *Cluster) Addrs() []string {
	var all []string
	for _, node := range c.configs {
		all = append(all, node.Bind.Kafka)
	}
	return all
}

// StopNode stops a running node gracefully, as SIGTERM stops a server. The node keeps its data and its addresses.
func (c *Cluster) StopNode(t testing.TB, id int) {
	t.Helper()
	if id < 1 || id > len(c.members) || c.members[id-1] == nil {
		t.Fatalf("chroniktest: cannot stop node %d: no such node is running", id)
	}
	c.members[id-1].stop(nil)
	<-c.members[id-1].stopped
	c.members[id-1] = nil
}

// StartNode starts a stopped node again, and returns when it serves and has caught up. Nodes serve only while most of them run, so until
// then StartNode returns at once; the call that restores the majority waits for all of them.
func (c *Cluster) StartNode(t testing.TB, id int) {
	t.Helper()
	if id < 1 || id > len(c.members) || c.members[id-1] != nil {
		t.Fatalf("chroniktest: cannot start node %d: no such node is stopped", id)
	}
	c.members[id-1] = launch(c.configs[id-1], c.report)
	running := 0
	for _, m := range c.members {
		if m != nil {
			running++
		}
	}
	if running > len(c.members)/2 {
		check(t, c.await())
	}
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("chroniktest: %v", err)
	}
}

// configure reserves the ports and the directory, and returns the configuration of each node.
func configure(t testing.TB, p plan) []*config.Config {
	t.Helper()
	reserve := func() string {
		t.Helper()
		address, socket, err := reservePort()
		check(t, err)
		t.Cleanup(func() { _ = syscall.Close(socket) }) // it was never connected
		return address
	}
	peers := make([]config.Peer, p.nodes)
	for i := range peers {
		peers[i] = config.Peer{ID: int32(i + 1), Addresses: config.Addresses{Kafka: reserve(), WAL: reserve(), Raft: reserve()}}
	}
	dir := t.TempDir()
	var all []*config.Config
	for _, peer := range peers {
		id := strconv.Itoa(int(peer.ID))
		f := &config.Fallback{Values: map[string]config.FallbackValue{}}
		for key, text := range map[string]string{"node_id": id, "data_dir": filepath.Join(dir, id), "mirrors_dir": filepath.Join(dir, "mirrors"),
			"bind.kafka": peer.Kafka, "bind.wal": peer.WAL, "bind.raft": peer.Raft, "http": config.HTTPOff} {
			f.Values[key] = config.FallbackValue{Text: text, Origin: "Start"}
		}
		for name, text := range p.settings {
			f.Values["kafka."+name] = config.FallbackValue{Text: text, Origin: "Setting"}
		}
		if p.nodes > 1 {
			f.Peers = peers
		}
		c, err := config.Isolated(f)
		check(t, err)
		c.MinFreeBytes = minFreeBytes
		all = append(all, c)
	}
	return all
}

// await returns when all nodes that are not stopped are ready, or with the first error.
func (c *Cluster) await() error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	for i, m := range c.members {
		if m == nil {
			continue
		}
		group.Go(func() error {
			if err := m.await(ctx); err != nil {
				return fmt.Errorf("cannot start node %d: %w", i+1, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func (c *Cluster) createTopics(topics []topic) error {
	if len(topics) == 0 {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DisableClientMetrics())
	if err != nil {
		return fmt.Errorf("cannot create topics: %w", err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, t := range topics {
		const defaultReplicas = -1
		if r, err := kadm.NewClient(client).CreateTopic(ctx, t.partitions, defaultReplicas, t.settings, t.name); err != nil {
			return fmt.Errorf("cannot create topic %q: %w %s", t.name, err, r.ErrMessage)
		}
	}
	return nil
}

// close stops all nodes at once, so that none waits to hand its partitions to another.
func (c *Cluster) close() {
	for _, m := range c.members {
		if m != nil {
			m.stop(nil)
		}
	}
	for _, m := range c.members {
		if m != nil {
			<-m.stopped
		}
	}
	c.report.close()
}
