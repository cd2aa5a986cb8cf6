package testcluster

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Cluster is a cluster of several processes.
type Cluster struct {
	Nodes []*Server // node i+1 is at index i
	Net   *Network  // connects the nodes; nil unless Options.Proxied is set

	t     testing.TB
	o     Options
	peers string // [[peers]] of the configurations

	mu      sync.Mutex
	proxied []*Server // by their number in Net; guarded by mu
}

// Join starts another node, whose id is its place in Nodes plus one. It waits until it is added to the cluster; ready receives the result of
// the start. Options.NodeConfig does not apply to it.
func (c *Cluster) Join() (s *Server, ready <-chan error) {
	c.t.Helper()
	s = c.Prepare()
	c.Nodes = append(c.Nodes, s)
	done := make(chan error, 1)
	go func() { done <- s.TryRestart() }()
	return s, done
}

// Prepare returns the node that Join would start, without starting it, and without adding it to Nodes.
func (c *Cluster) Prepare() *Server {
	c.t.Helper()
	id := len(c.Nodes) + 1
	s := &Server{t: c.t, o: c.o, Kafka: FreeAddress(c.t), WAL: FreeAddress(c.t), Raft: FreeAddress(c.t), HTTP: FreeAddress(c.t),
		Dir: filepath.Join(c.o.Dir, fmt.Sprintf("node%d", id))}
	s.o.Dir = s.Dir
	if c.o.Proxied {
		c.proxy(s)
	}
	s.o.Config = fmt.Sprintf("node_id = %d\n%s%s%s", id, c.o.Config, s.advertise(), c.peers)
	c.cleanup(id, s)
	return s
}

// cleanup stops a process when the test ends.
func (c *Cluster) cleanup(id int, s *Server) {
	c.t.Cleanup(func() {
		_ = s.Cont() // the process may have exited
		s.Kill()
		if c.t.Failed() {
			c.t.Logf("log of node %d:\n%s", id, s.Log())
		}
	})
}

// StartCluster starts n nodes in parallel on free ports, each with its own configuration, and waits until all are ready. o.Dir contains a
// directory for each node. o.Config applies to all nodes and precedes [[peers]] in the configuration.
func StartCluster(t testing.TB, n int, o Options) *Cluster {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Binary == "" {
		o.Binary = Binary(t)
	}
	var peers strings.Builder
	c := &Cluster{t: t, o: o}
	free := func() string { return FreeAddress(t) }
	for i := range n {
		s := &Server{t: t, Kafka: free(), WAL: free(), Raft: free(), HTTP: free(), Dir: filepath.Join(o.Dir, fmt.Sprintf("node%d", i+1))}
		wal, raft := s.WAL, s.Raft
		if o.Proxied {
			c.proxy(s)
			wal, raft = s.ProxiedWAL, s.ProxiedRaft
		}
		fmt.Fprintf(&peers, "\n[[peers]]\nid = %d\nkafka = %q\nwal = %q\nraft = %q\n", i+1, s.Kafka, wal, raft)
		c.Nodes = append(c.Nodes, s)
	}
	if c.Net != nil {
		t.Cleanup(c.Net.Close)
	}
	c.peers = peers.String()
	for i, s := range c.Nodes {
		s.o = o
		s.o.Dir = s.Dir
		extra := ""
		if o.NodeConfig != nil {
			extra = strings.ReplaceAll(o.NodeConfig(i), "KAFKA", s.Kafka)
		}
		s.o.Config = fmt.Sprintf("node_id = %d\n%s%s%s%s", i+1, o.Config, extra, s.advertise(), peers.String())
		c.cleanup(i+1, s)
	}
	var wg sync.WaitGroup
	errs := make([]error, n)
	for i, s := range c.Nodes {
		wg.Go(func() { errs[i] = s.TryRestart() })
	}
	wg.Wait()
	for i, err := range errs {
		if err != nil {
			t.Fatalf("start node %d: %v", i+1, err)
		}
	}
	return c
}

// proxy puts a proxy in front of a node's ports for other nodes while the process is running.
func (c *Cluster) proxy(s *Server) {
	if c.Net == nil {
		c.Net = newNetwork(func() []int {
			var pids []int
			for _, s := range c.Proxied() {
				pids = append(pids, s.Pid())
			}
			return pids
		})
	}
	c.mu.Lock()
	c.proxied = append(c.proxied, s)
	c.mu.Unlock()
	s.ProxiedWAL, s.ProxiedRaft = FreeAddress(c.t), FreeAddress(c.t)
	node := c.Net.add(s.t, [2]string{s.ProxiedWAL, s.ProxiedRaft}, [2]string{s.WAL, s.Raft})
	s.up, s.down = func() { c.Net.up(s.t, node) }, func() { c.Net.downed(node) }
}

// Proxied returns the nodes by their number in Net: the founders, and then those of Prepare and Join.
func (c *Cluster) Proxied() []*Server {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.proxied)
}

// advertise returns the part of the configuration that directs other nodes to the proxy, if there is one.
func (s *Server) advertise() string {
	if s.ProxiedWAL == "" {
		return ""
	}
	return fmt.Sprintf("\n[advertise]\nwal = %q\nraft = %q\n", s.ProxiedWAL, s.ProxiedRaft)
}

// Move gives a node of Net other wal and raft addresses from its next start on, and returns the former wal address. The address for
// clients stays. The other nodes get the new addresses in their configuration files, also for their next start.
func (c *Cluster) Move(node int) (from string) {
	c.t.Helper()
	all := c.Proxied()
	s, wal, raft := all[node], FreeAddress(c.t), FreeAddress(c.t)
	q := strconv.Quote
	change := strings.NewReplacer(q(s.ProxiedWAL), q(wal), q(s.ProxiedRaft), q(raft)).Replace
	for _, each := range all {
		each.SetConfig(change)
	}
	c.peers = change(c.peers)
	c.Net.move(node, [2]string{wal, raft})
	from, s.ProxiedWAL, s.ProxiedRaft = s.ProxiedWAL, wal, raft
	return from
}

// Addresses returns the Kafka addresses of all nodes.
func (c *Cluster) Addresses() []string {
	var all []string
	for _, s := range c.Nodes {
		all = append(all, s.Kafka)
	}
	return all
}

// Pause suspends the process until Cont.
func (s *Server) Pause() error { return s.signal(syscall.SIGSTOP) }

// Cont resumes a suspended process.
func (s *Server) Cont() error { return s.signal(syscall.SIGCONT) }

func (s *Server) signal(sig syscall.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.cmd == nil {
		return nil
	}
	return s.cmd.Process.Signal(sig)
}
