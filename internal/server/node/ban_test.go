package node

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// said is a log that can be read while it is being written.
type said struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *said) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

// lines returns the lines that contain all the words.
func (s *said) lines(words ...string) (found []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for line := range strings.Lines(s.b.String()) {
		if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			found = append(found, line)
		}
	}
	return found
}

// startInVain starts a node that cannot come into service, waits until its log has a line with the words, and returns the log.
func startInVain(t *testing.T, c *config.Config, words ...string) *said {
	t.Helper()
	log := &said{}
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	go func() {
		for len(log.lines(words...)) == 0 && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(time.Second) // time for more attempts
		cancel()
	}()
	n, err := Start(ctx, Options{Config: c, Logger: slog.New(slog.NewTextHandler(log, nil)), Started: time.Now()})
	if err == nil {
		stopNode(t, n)
		t.Error("the node serves")
	}
	if len(log.lines(words...)) == 0 {
		t.Errorf("the log has no line with %q: %s", words, log.lines())
	}
	return log
}

// seenAs describes how a node sees another one.
func seenAs(n *Node, id int32) string {
	for _, p := range n.guard.States() {
		if p.NodeID == id {
			return p.State
		}
	}
	return ""
}

// A node whose disk was restored to an older state logs once per other node that it is refused. Restoring its newest directory no longer
// helps.
func TestADiskThatWasPutBackIsNamed(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes[:2] {
			stopNode(t, n)
		}
	}()
	data, old, newest := configs[2].DataDir, t.TempDir()+"/old", t.TempDir()+"/newest"
	stopNode(t, nodes[2])
	if err := os.CopyFS(old, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	stopNode(t, startAll(t, configs[2])[0])
	for _, n := range nodes[:2] {
		if state := seenAs(n, 3); state == chronikapi.PeerBanned {
			t.Fatalf("node %d refuses node 3 from the beginning", n.id.NodeID)
		}
	}
	for _, move := range [][2]string{{data, newest}, {old, data}} {
		if err := os.Rename(move[0], move[1]); err != nil {
			t.Fatal(err)
		}
	}
	log := startInVain(t, configs[2], "level=ERROR", "waiting_for=", "permanently", "the disk of node 3 was restored")
	for _, node := range []string{"node=1", "node=2"} {
		if n := len(log.lines("node refused", node)); n != 1 {
			t.Errorf("the log tells %d times that %s refuses it", n, node)
		}
	}
	for _, n := range nodes[:2] {
		if state := seenAs(n, 3); state != chronikapi.PeerBanned {
			t.Errorf("node %d sees node 3 as %s", n.id.NodeID, state)
		}
	}
	if err := os.RemoveAll(data); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(newest, data); err != nil {
		t.Fatal(err)
	}
	startInVain(t, configs[2], "level=ERROR", "waiting_for=", "permanently", "not even with its newest directory")
}

// A process on a copy of a running node's directory, for which the operator vouches, is first taken for the node's next process. The copy is
// refused, and logs this, as soon as the node itself reconnects and is no longer recognized.
func TestACopyOfADiskIsNamed(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	twin := *configs[2]
	twin.DataDir = snapshot(t, configs[2].DataDir)
	twin.Bind.Kafka, twin.Bind.WAL, twin.Bind.Raft = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	twin.MovedFrom = configs[2].Bind.WAL
	editRuns(t, twin.DataDir, func(r *datadir.Runs) { r.CheckpointMs = time.Now().Add(time.Hour).UnixMilli() }) // as if none had followed
	startInVain(t, &twin, "level=ERROR", "waiting_for=", "permanently", "the disk of node 3")
	for _, n := range nodes[:2] {
		if state := seenAs(n, 3); state != chronikapi.PeerBanned {
			t.Errorf("node %d sees node 3 as %s", n.id.NodeID, state)
		}
	}
	// Node 3 continues to run and stands for election, but cannot lead. The others elect a leader among themselves each time both restart.
	for range 3 {
		for _, n := range nodes[:2] {
			stopNode(t, n)
		}
		copy(nodes, startAll(t, configs[0], configs[1]))
	}
}

// The greeting of a process that has ended may be read after that of its successor, for example by a node that was paused. It is no sign
// of a copied disk.
func TestALateGreetingBansNobody(t *testing.T) {
	configs := threeConfigs(t)
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	hello := func() *peer.Hello {
		in, err := nodes[0].mesh.Inspect(t.Context(), configs[2].Bind.WAL, 3)
		if err != nil {
			t.Fatal(err)
		}
		return &in.Hello
	}
	ended := hello()
	stopNode(t, nodes[2])
	nodes[2] = startAll(t, configs[2])[0]
	running := hello()
	for i, h := range []*peer.Hello{running, ended, ended, running} {
		if err := nodes[0].guard.Admit(h); (err == nil) != (h == running) {
			t.Errorf("greeting %d, of start %d: %v", i, h.Boot, err)
		}
	}
}
