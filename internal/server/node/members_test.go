package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// logged is a log that a test can read while it is written.
type logged struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logged) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logged) has(s string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Contains(l.b.String(), s)
}

// joining returns the configuration of a node that is not among the founders.
func joining(t *testing.T, founder *config.Config, id int32) *config.Config {
	t.Helper()
	c := *founder
	c.NodeID, c.DataDir = id, filepath.Join(t.TempDir(), "data")
	c.Bind = config.Addresses{Kafka: "127.0.0.1:0", WAL: "127.0.0.1:0", Raft: "127.0.0.1:0"}
	return &c
}

// late is a node whose Start returns when the cluster has admitted it.
type late struct {
	log  *logged
	node chan *Node
}

func startLate(t *testing.T, c *config.Config) *late {
	l := &late{log: &logged{}, node: make(chan *Node, 1)}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		n, err := Start(ctx, Options{Config: c, Logger: slog.New(slog.NewTextHandler(l.log, nil))})
		if err != nil && ctx.Err() == nil {
			t.Errorf("start node %d: %v", c.NodeID, err)
		}
		l.node <- n
	}()
	t.Cleanup(func() { cancel(); <-done })
	return l
}

// started returns the node once it serves.
func (l *late) started(t *testing.T) *Node {
	t.Helper()
	select {
	case n := <-l.node:
		if n != nil {
			return n
		}
	case <-time.After(time.Minute):
	}
	l.log.mu.Lock()
	defer l.log.mu.Unlock()
	t.Fatalf("the node has not started; its log:\n%s", l.log.b.String())
	return nil
}

// command returns the addresses in the command that a waiting node logs.
func (l *late) command(t *testing.T) []metadata.Endpoint {
	t.Helper()
	eventually(t, "the command to add the node", 20*time.Second, func() bool { return l.log.has("chronikctl cluster add-node") })
	l.log.mu.Lock()
	defer l.log.mu.Unlock()
	text := l.log.b.String()
	fields := strings.Fields(strings.ReplaceAll(text[strings.LastIndex(text, "chronikctl cluster add-node"):], `"`, " "))
	var all []metadata.Endpoint
	for i, name := range []string{metadata.ListenerKafka, metadata.ListenerWAL, metadata.ListenerRaft} {
		host, port, _ := strings.Cut(fields[5+2*i], ":")
		n := int32(0)
		for _, c := range port {
			n = n*10 + c - '0'
		}
		all = append(all, metadata.Endpoint{Listener: name, Host: host, Port: n})
	}
	return all
}

// onController runs an operation on the controller until it succeeds.
func onController(t *testing.T, nodes []*Node, what string, do func(ctx context.Context, c *controller.Controller) error) {
	t.Helper()
	poll.Until(t, 30*time.Second, what, func() error {
		i := controllerOf(nodes)
		if i < 0 {
			return errors.New("no controller")
		}
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return do(ctx, nodes[i].controller)
	})
}

func voters(n *Node) (ids []int32) {
	for _, v := range n.meta.Image().Voters() {
		ids = append(ids, v.NodeID)
	}
	return ids
}

// A node joins a running cluster, is removed while it runs, and joins again: with a new disk id and without its old data, which is kept.
func TestNodeJoinsAndLeaves(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	t.Cleanup(func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	})
	create(t, nodes[0], "before", 3)
	c := joining(t, configs[0], 4)
	waiting := startLate(t, c)
	endpoints := waiting.command(t)
	onController(t, nodes, "add node", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.AddNode(ctx, 4, endpoints)
		return err
	})
	four := waiting.started(t)
	create(t, four, "after", 3)
	eventually(t, "node 4 has the metadata", 10*time.Second, func() bool {
		im := four.meta.Image()
		return im.Topic("before") != nil && im.Topic("after") != nil && im.InService(4)
	})
	if v := voters(four); !slices.Equal(v, []int32{1, 2, 3}) {
		t.Errorf("voters %v: node 4 must observe", v)
	}
	if _, err := nodes[controllerOf(nodes)].controller.AddNode(t.Context(), 4, endpoints); !errors.Is(err, controller.ErrNodeExists) {
		t.Errorf("node 4 added twice: %v", err)
	}

	onController(t, nodes, "delete topic", func(ctx context.Context, c *controller.Controller) error {
		after := c.Image().Topic("after")
		if after == nil {
			return nil
		}
		_, err := c.PurgeTopics(ctx, []uuid.UUID{after.ID}) // in the trash it would still have replicas
		return err
	})
	onController(t, nodes, "remove node", func(ctx context.Context, c *controller.Controller) error {
		if c.Image().Node(4) == nil {
			return nil
		}
		return c.RemoveNode(ctx, 4)
	})
	select {
	case <-four.Removed():
	case <-time.After(20 * time.Second):
		t.Fatal("node 4 does not notice that it was removed")
	}
	old := four.id.DiskID
	stopNode(t, four)
	again := startLate(t, c)
	endpoints = again.command(t)
	if _, err := os.Stat(filepath.Join(c.DataDir, "metadata")); err != nil {
		t.Errorf("the data of a removed node: %v", err)
	}
	onController(t, nodes, "add node again", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.AddNode(ctx, 4, endpoints)
		return err
	})
	four = again.started(t)
	defer stopNode(t, four)
	if four.id.DiskID == old || four.meta.Image().Broker(4) == nil {
		t.Errorf("node 4 returns with disk %s, before %s", four.id.DiskID, old)
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, "removed-"+old.String(), "metadata")); err != nil {
		t.Errorf("the data set aside: %v", err)
	}
}

// replaceDisk stops a node, deletes its directory and starts it with a new disk.
func replaceDisk(t *testing.T, nodes []*Node, i int, c *config.Config) {
	t.Helper()
	stopNode(t, nodes[i])
	rest := slices.Delete(slices.Clone(nodes), i, i+1)
	if err := os.RemoveAll(c.DataDir); err != nil {
		t.Fatal(err)
	}
	waiting := startLate(t, c)
	eventually(t, "the command to replace the disk", 20*time.Second, func() bool { return waiting.log.has("chronikctl cluster replace-disk") })
	onController(t, rest, "replace disk", func(ctx context.Context, ctl *controller.Controller) error {
		_, err := ctl.ReplaceDisk(ctx, c.NodeID, nil, nil)
		if errors.Is(err, controller.ErrNodeExists) {
			return nil // the outcome of an earlier attempt was unknown
		}
		return err
	})
	nodes[i] = waiting.started(t)
}

// A new node, which knows only the founders, accepts a controller whose disk was replaced since.
func TestJoinsUnderReplacedDisk(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	t.Cleanup(func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	})
	replaceDisk(t, nodes, 1, configs[1])
	two := nodes[1]
	eventually(t, "node 2 votes with its new disk", 30*time.Second, func() bool { return slices.Contains(two.meta.Image().Voters(), two.self()) })
	eventually(t, "node 2 is the controller", 30*time.Second, func() bool {
		if i := controllerOf(nodes); i >= 0 && i != 1 {
			nodes[i].detector.HandOver(t.Context(), "test")
		}
		return controllerOf(nodes) == 1
	})
	c := joining(t, configs[0], 4)
	waiting := startLate(t, c)
	endpoints := waiting.command(t)
	onController(t, nodes, "add node", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.AddNode(ctx, 4, endpoints)
		return err
	})
	nodes = append(nodes, waiting.started(t))
}

// A node whose disk is lost gets a new one with one request: it votes again, and has copied its replicas.
func TestReplaceDisk(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	create(t, nodes[0], "t", 3)
	t.Cleanup(func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	})
	lost := nodes[2].id.DiskID
	replaceDisk(t, nodes, 2, configs[2])
	three := nodes[2]
	im := three.meta.Image
	if three.id.DiskID == lost || !im().IsRefused(metadata.Voter{NodeID: 3, DiskID: lost}) {
		t.Errorf("disk %s is in use, %s was lost", three.id.DiskID, lost)
	}
	eventually(t, "node 3 votes with its new disk", 30*time.Second, func() bool { return slices.Contains(im().Voters(), three.self()) })
	eventually(t, "node 3 is in sync", 30*time.Second, func() bool {
		return !slices.ContainsFunc(im().Topic("t").Partitions, func(p *metadata.Partition) bool { return !p.InISR(3) })
	})
}

// A node answers a controller that it does not know yet: one that is new to the cluster and whose [[peers]] have left, and one that was away
// while the controller joined.
func TestFollowsAControllerThatJoinedLater(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	t.Cleanup(func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	})
	admit := func(c *config.Config) *Node {
		waiting := startLate(t, c)
		endpoints := waiting.command(t)
		onController(t, nodes, "add node", func(ctx context.Context, ctl *controller.Controller) error {
			if ctl.Image().Node(c.NodeID) != nil {
				return nil // the outcome of an earlier attempt was unknown
			}
			_, err := ctl.AddNode(ctx, c.NodeID, endpoints)
			return err
		})
		return waiting.started(t)
	}
	away := joining(t, configs[0], 5)
	away.Bind.WAL, away.Bind.Raft = testcluster.FreeAddress(t), testcluster.FreeAddress(t)
	stopNode(t, admit(away))

	four := admit(joining(t, configs[0], 4))
	nodes = append(nodes, four)
	onController(t, nodes, "remove node", func(ctx context.Context, c *controller.Controller) error { return c.RemoveNode(ctx, 1) })
	stopNode(t, nodes[0])
	nodes = nodes[1:]
	eventually(t, "node 4 is the controller", time.Minute, func() bool {
		i := controllerOf(nodes)
		if i >= 0 && nodes[i] != four {
			_ = nodes[i].members.HandOver(t.Context(), 4, four.id.DiskID) // it fails until node 4 votes
		}
		return i >= 0 && nodes[i] == four
	})
	orphan := joining(t, configs[0], 6)
	orphan.Peers = orphan.Peers[:1] // only the founder that has left
	nodes = append(nodes, admit(orphan))
	nodes = append(nodes, startLate(t, away).started(t))
}
