package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// trio is a cluster of three whose nodes stop when the test ends.
type trio struct {
	t       *testing.T
	configs []*config.Config
	nodes   []*Node // nil while stopped
}

func newTrio(t *testing.T) *trio {
	c := &trio{t: t, configs: threeConfigs(t), nodes: make([]*Node, 3)}
	t.Cleanup(func() { c.stop(0, 1, 2) })
	return c
}

func (c *trio) start(which ...int) {
	c.t.Helper()
	var configs []*config.Config
	for _, i := range which {
		configs = append(configs, c.configs[i])
	}
	for i, n := range startAll(c.t, configs...) {
		c.nodes[which[i]] = n
	}
}

func (c *trio) stop(which ...int) {
	for _, i := range which {
		if c.nodes[i] != nil {
			stopNode(c.t, c.nodes[i])
			c.nodes[i] = nil
		}
	}
}

// freeAddresses returns three unused addresses.
func freeAddresses(t *testing.T) config.Addresses {
	return config.Addresses{Kafka: testcluster.FreeAddress(t), WAL: testcluster.FreeAddress(t), Raft: testcluster.FreeAddress(t)}
}

// list puts new addresses for a node into the [[peers]] of all nodes, which must not run, and returns them.
func (c *trio) list(i int) config.Addresses {
	to := freeAddresses(c.t)
	for _, each := range c.configs {
		each.Peers[i].Addresses = to
	}
	return to
}

// editRuns changes the marks in a directory.
func editRuns(t *testing.T, dir string, change func(*datadir.Runs)) {
	t.Helper()
	id, err := datadir.ReadIdentity(vfs.OS, dir)
	if err != nil {
		t.Fatal(err)
	}
	runs, err := datadir.ReadRuns(vfs.OS, dir, id.DiskID)
	change(&runs)
	if err := errors.Join(err, datadir.WriteRuns(vfs.OS, dir, runs)); err != nil {
		t.Fatal(err)
	}
}

// crashed makes the directory of a stopped node look like that of a killed one.
func (c *trio) crashed(i int) {
	editRuns(c.t, c.configs[i].DataDir, func(r *datadir.Runs) { r.Stopped = nil })
}

// awaitWhole waits until all nodes are connected, and metadata and election have the addresses that they advertise.
func (c *trio) awaitWhole() {
	c.t.Helper()
	for _, n := range c.nodes {
		for _, other := range c.nodes {
			id, at := other.id.NodeID, other.advertised()
			eventually(c.t, fmt.Sprintf("node %d has node %d at %v", n.id.NodeID, id, at), 20*time.Second, func() bool {
				raft := ""
				for _, m := range n.members.Members() {
					if m.NodeID == id {
						raft = m.Address
					}
				}
				return (n == other || seenAs(n, id) == chronikapi.PeerConnected) && n.address(id) == at.WAL && raft == at.Raft && n.meta.Image().InService(id)
			})
		}
	}
}

// refuses runs node 3 until it has logged a reason, and both others report it in a state.
func (c *trio) refuses(state, reason string) {
	c.t.Helper()
	c.t.Run(state, func(t *testing.T) { // the node stops when it ends
		l := startLate(t, c.configs[2])
		eventually(t, "the refusal", 20*time.Second, func() bool {
			if len(l.node) > 0 {
				t.Fatal("the node serves")
			}
			return l.log.has("an operator: ") && l.log.has(reason) && seenAs(c.nodes[0], 3) == state && seenAs(c.nodes[1], 3) == state
		})
	})
}

// snapshot copies the directory of a running node.
func snapshot(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "snapshot")
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		target := filepath.Join(to, strings.TrimPrefix(path, dir))
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Mkdir(target, 0o700)
		case !e.Type().IsRegular():
			return nil
		}
		content, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) { // a temporary file
			return nil
		}
		return errors.Join(err, os.WriteFile(target, content, 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	return to
}

func TestAllNodesMoveAtOnceWithTLS(t *testing.T) {
	c, dir := newTrio(t), t.TempDir()
	if _, err := certs.CreateAuthority(dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, each := range c.configs {
		each.Kafka[config.AuthorizerClass] = ""
		if _, err := certs.CreateNode(dir, each.NodeID, []string{"localhost"}, 30, time.Now()); err != nil {
			t.Fatal(err)
		}
		name := filepath.Join(dir, fmt.Sprintf("node%d", each.NodeID))
		each.TLS = config.TLSFiles{CA: filepath.Join(dir, "ca.crt"), Cert: name + ".crt", Key: name + ".key"}
	}
	c.start(0, 1, 2)
	create(t, c.nodes[0], "t", 3)
	c.stop(0, 1, 2)
	// Nodes 1 and 2 swap their addresses, and node 3 gets new ones.
	to := []config.Addresses{c.configs[1].Bind, c.configs[0].Bind, freeAddresses(t)}
	for i, each := range c.configs {
		each.Bind = to[i]
		for j := range each.Peers {
			each.Peers[j].Addresses = to[j]
		}
	}
	c.start(0, 1, 2)
	c.awaitWhole()
	if err := produceOne(t, c.nodes[2], time.Minute); err != nil {
		t.Error(err)
	}
}

func TestAMoveWithoutACleanStopNeedsTheOperator(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a cluster several times")
	}
	c := newTrio(t)
	c.start(0, 1, 2)
	c.awaitWhole()
	c.stop(2, 0, 1)
	c.crashed(2)
	from := c.configs[2].Bind.WAL
	c.configs[2].Bind = c.list(2)
	c.start(0, 1)
	// A clean stop of the refused process proves nothing either, nor does another address.
	for _, vouched := range []string{"", "127.0.0.1:1"} {
		c.configs[2].MovedFrom = vouched
		c.refuses(chronikapi.PeerMoved, "--moved-from "+from)
	}
	c.configs[2].MovedFrom = from
	c.start(2)
	c.awaitWhole()
}

// Another name for the same address is no move. Earlier releases have registered IP addresses where the operator wrote names.
func TestAnotherNameIsNoMove(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	c := newTrio(t)
	c.start(0, 1, 2)
	c.stop(2)
	c.crashed(2)
	_, port, _ := net.SplitHostPort(c.configs[2].Bind.WAL)
	c.configs[2].Advertise.WAL = "localhost:" + port
	c.start(2)
	c.awaitWhole()
}

// A snapshot from a node's latest run has the same boot history as the disk, so that M15 accepts it. It lacks the later checkpoints.
func TestASnapshotOfTheLatestRunIsRefused(t *testing.T) {
	c := newTrio(t)
	c.start(0, 1, 2)
	c.awaitWhole()
	original, old := c.configs[2].DataDir, snapshot(t, c.configs[2].DataDir)
	if err := produceOne(t, c.nodes[2], time.Minute); err != nil {
		t.Fatal(err)
	}
	for range 3 { // a notification may be late on a slow machine
		if err := c.nodes[2].runs.Checkpoint(c.nodes[2].mesh); err != nil {
			t.Fatal(err)
		}
	}
	c.stop(2)
	if !testing.Short() { // node 2 remembers it, and tells node 1
		c.stop(0, 1)
		editRuns(t, c.configs[0].DataDir, func(r *datadir.Runs) { r.Others = nil })
		c.start(0, 1)
	}
	c.configs[2].DataDir = old
	c.refuses(chronikapi.PeerSnapshot, "older copy")
	c.configs[2].DataDir = original // which the attempt has not got banned
	c.start(2)
	c.awaitWhole()
}

func TestAdvertisedAddresses(t *testing.T) {
	for _, tc := range []struct{ bind, advertise, entry, bound, node, client string }{
		{"n1:7", "", "", "10.0.0.1:7", "n1:7", "10.0.0.1:7"},
		{"n1:0", "", "", "10.0.0.1:7", "n1:7", "10.0.0.1:7"},
		{"10.0.0.1:7", "", "n1:8", "10.0.0.1:7", "10.0.0.1:7", "10.0.0.1:7"},
		{"0.0.0.0:7", "outside:9", "n1:8", "[::]:7", "outside:9", "outside:9"},
		{"0.0.0.0:0", "outside:0", "", "[::]:7", "outside:7", "outside:7"},
		{"0.0.0.0:7", "", "n1:7", "[::]:7", "n1:7", "n1:7"},
		{"[::]:7", "", "[fd00::1]:8", "[::]:7", "[fd00::1]:8", "[fd00::1]:7"},
		{"0.0.0.0:7", "0.0.0.0:7", "n1:7", "[::]:7", "n1:7", "n1:7"},
	} {
		bound, err := net.ResolveTCPAddr("tcp", tc.bound)
		if err != nil {
			t.Fatal(err)
		}
		written := tc.advertise
		if written == "" {
			written = tc.bind
		}
		if node, client := nodeAddress(written, tc.entry, bound), clientAddress(tc.advertise, tc.entry, bound); node != tc.node || client != tc.client {
			t.Errorf("%+v: advertises %s to nodes and %s to clients", tc, node, client)
		}
	}
}

func TestFoundersThatBindAllAddressesRegisterTheirEntry(t *testing.T) {
	c := newTrio(t)
	for _, each := range c.configs {
		for _, a := range []*string{&each.Bind.Kafka, &each.Bind.WAL, &each.Bind.Raft} {
			_, port, _ := net.SplitHostPort(*a)
			*a = "0.0.0.0:" + port
		}
	}
	c.start(0, 1, 2)
	for i, n := range c.nodes {
		entry := c.configs[i].Peers[i]
		var got []string
		for _, e := range n.meta.Image().Broker(entry.ID).Endpoints {
			got = append(got, net.JoinHostPort(e.Host, fmt.Sprint(e.Port)))
		}
		if want := []string{entry.Kafka, entry.WAL, entry.Raft}; !slices.Equal(got, want) {
			t.Errorf("node %d has registered %v, want %v", entry.ID, got, want)
		}
	}
}

func TestClusterIDOnASingleNode(t *testing.T) {
	c := testConfig(t)
	refused := func(id, why string) {
		t.Helper()
		c.ClusterID = id
		_, start := Start(context.Background(), Options{Config: c, Logger: quiet()})
		_, format := Format(c, "")
		for _, err := range []error{start, format} {
			if !errors.Is(err, datadir.ErrIdentity) || !strings.Contains(err.Error(), why) {
				t.Fatalf("cluster_id %s: %v, want %q", id, err, why)
			}
		}
	}
	refused("some", "is the disk mounted?")
	c.ClusterID = ""
	n := startNode(t, Options{Config: c})
	stopNode(t, n)
	refused("other", n.id.ClusterID)
	c.ClusterID = n.id.ClusterID
	stopNode(t, startNode(t, Options{Config: c}))
}

// A node with cluster_id joins its own cluster, also if its [[peers]] lists it. No other cluster can add it.
func TestClusterIDInACluster(t *testing.T) {
	if testing.Short() {
		t.Skip("the founding rules have tests of their own")
	}
	c := newTrio(t)
	c.start(0, 1, 2)
	four := joining(t, c.configs[0], 4)
	four.ClusterID = "other"
	endpoints := startLate(t, four).command(t)
	eventually(t, "the refusal", 20*time.Second, func() bool {
		return slices.ContainsFunc(c.nodes, func(n *Node) bool {
			_, err := n.controller.AddNode(t.Context(), 4, endpoints)
			if err == nil {
				t.Fatal("a node of another cluster was added")
			}
			return strings.Contains(err.Error(), "belongs to cluster other")
		})
	})

	five := joining(t, c.configs[0], 5)
	five.ClusterID, five.Bind = c.nodes[0].id.ClusterID, freeAddresses(t)
	five.Peers = append(slices.Clone(five.Peers), config.Peer{ID: 5, Addresses: five.Bind})
	waiting := startLate(t, five)
	endpoints = waiting.command(t)
	onController(t, c.nodes, "add node", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.AddNode(ctx, 5, endpoints)
		return err
	})
	stopNode(t, waiting.started(t))
}
