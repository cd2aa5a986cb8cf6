package testcluster

import (
	"fmt"
	"path/filepath"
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
}

// Join starts another node, whose id is its place in Nodes plus one. It waits until it is added to the cluster; ready receives the result of
// the start. Options.Proxied and Options.NodeConfig do not apply to it.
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
	s.o.Config = fmt.Sprintf("node_id = %d\n%s%s", id, c.o.Config, c.peers)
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
	advertise := make([]string, n)
	for i := range n {
		s := &Server{t: t, Kafka: free(), WAL: free(), Raft: free(), HTTP: free(), Dir: filepath.Join(o.Dir, fmt.Sprintf("node%d", i+1))}
		wal, raft := s.WAL, s.Raft
		if o.Proxied {
			wal, raft = free(), free()
			advertise[i] = fmt.Sprintf("\n[advertise]\nwal = %q\nraft = %q\n", wal, raft)
		}
		fmt.Fprintf(&peers, "\n[[peers]]\nid = %d\nkafka = %q\nwal = %q\nraft = %q\n", i+1, s.Kafka, wal, raft)
		c.Nodes = append(c.Nodes, s)
		if o.Proxied {
			c.proxy(s, wal, raft)
		}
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
		s.o.Config = fmt.Sprintf("node_id = %d\n%s%s%s%s", i+1, o.Config, extra, advertise[i], peers.String())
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
func (c *Cluster) proxy(s *Server, wal, raft string) {
	if c.Net == nil {
		c.Net = newNetwork(func() []int {
			pids := make([]int, len(c.Nodes))
			for i, s := range c.Nodes {
				pids[i] = s.Pid()
			}
			return pids
		})
	}
	s.ProxiedWAL = wal
	node := c.Net.add(s.t, [2]string{wal, raft}, [2]string{s.WAL, s.Raft})
	s.up, s.down = func() { c.Net.up(s.t, node) }, func() { c.Net.downed(node) }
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
