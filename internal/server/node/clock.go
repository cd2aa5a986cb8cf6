package node

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/meta/datadir"
)

// newClock creates the guarded clock (F13). It must be called before this start writes anything.
func (n *Node) newClock() *clock.Clock {
	return clock.New(clock.Options{NodeID: n.c.NodeID, Members: n.clockMembers, Read: n.readClock, LastWriteMs: n.lastWriteMs(), Skew: n.o.skew, Logger: n.logger})
}

// startClock compares the clocks before the node stamps or expires anything for clients. A registered node is connected to another voter,
// if there is one.
func (n *Node) startClock(ctx context.Context) {
	fromMs, toMs := n.clock.StampMs(n.o.Started), n.stampMs()
	n.clock.Check(ctx)
	if clock.Differ(n.stampMs(), toMs) {
		n.store.Redate(fromMs, toMs)
	}
	n.run("clock", n.clock.Run)
}

func (n *Node) stampMs() int64  { return n.clock.StampMs(time.Now()) }
func (n *Node) expiryMs() int64 { return n.clock.ExpiryMs(time.Now()) }

// lastWriteMs returns when the logs or the mark of a clean stop were last written, or 0 for a new directory. Errors are left to the
// recovery, which opens the same files.
func (n *Node) lastWriteMs() (ms int64) {
	paths := []string{datadir.RunsFile}
	for _, dir := range []string{datadir.WAL, datadir.Metadata} {
		entries, _ := n.disk.ReadDir(filepath.Join(n.c.DataDir, dir))
		for _, e := range entries {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	for _, path := range paths {
		if info, err := n.disk.Stat(filepath.Join(n.c.DataDir, path)); err == nil {
			ms = max(ms, info.ModTime().UnixMilli())
		}
	}
	return ms
}

func (n *Node) clockMembers() clock.Members {
	im := n.meta.Image()
	m := clock.Members{Single: true, SoleVoter: len(im.Voters()) == 1 && im.Voters()[0] == n.self()}
	for node := range im.Nodes() {
		if node.ID == n.id.NodeID {
			continue
		}
		m.Single = false
		if n.mesh.Peer(node.ID).Out {
			m.Connected = append(m.Connected, node.ID)
		}
	}
	slices.Sort(m.Connected)
	return m
}

// readClock reads the clock of a member from a handshake, which earlier releases answer too.
func (n *Node) readClock(ctx context.Context, node int32) (int64, error) {
	in, err := n.mesh.Inspect(ctx, n.mesh.Peer(node).Address, node)
	if h := &in.Hello; err == nil && (h.ClusterID != n.id.ClusterID || h.Member.NodeID != node || h.TimeMs == 0) {
		err = fmt.Errorf("the handshake lacks the clock of node %d", node)
	}
	return in.Hello.TimeMs, err
}
