package founding

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrNotSupported is returned by Open for an unsupported number of founders.
var ErrNotSupported = errors.New("not supported by this version")

const (
	maxFounders = 5
	retryEvery  = 50 * time.Millisecond
	callTimeout = 2 * time.Second
)

// Options configure the node and its founders.
type Options struct {
	FS     vfs.FS
	Dir    string // data directory, locked by this process
	NodeID int32  // of this node
	// ClusterID is the only cluster that this node accepts, or "" for any. With it the node founds none (H3).
	ClusterID string
	// FoundAs is the id of a cluster that this node founds, or "" for a random one.
	FoundAs string
	// Peers are all founders, in any order. If this node is not among them, it waits until the cluster admits it.
	Peers []config.Peer
	// Addresses are this node's advertised addresses. They are only used in the add-node command that is logged for the operator.
	Addresses config.Addresses
	// Callers returns the members of a cluster that have connected to this node. They are asked like Peers, which may all have left the
	// cluster. It may be nil.
	Callers func() []int32
	// Call sends a request to another founder and returns its answer, or peer.ErrUnreachable if it is not running.
	Call   func(ctx context.Context, node int32, method peer.Method, payload []byte) ([]byte, error)
	NowMs  func() int64 // Unix time in milliseconds
	Logger *slog.Logger
}

// Node is this node's part in founding a cluster.
type Node struct {
	o       Options
	list    string    // hash of o.Peers
	founds  bool      // this node is one of o.Peers, has never been in a cluster, and names none
	removed bool      // a cluster has refused this directory's former disk
	disk    uuid.UUID // of this node; set before the node is used, never changed
	// known returns the disk recorded for a node, or zero if the node is unknown. It is nil until this node belongs to a cluster.
	known func(node int32) uuid.UUID

	// mu protects draft and genesis. Both are written to disk first, while mu is held, so that an answer never contains anything that is not
	// durable.
	mu      sync.Mutex
	draft   *draft
	genesis *Genesis

	said string // the last reason for waiting that was logged; belongs to Run
}

// Open reads the founding state of a directory without an identity. It creates a disk id if the directory is empty, and returns
// datadir.ErrIdentity if it holds data.
func Open(o Options) (*Node, error) {
	o.Peers = slices.Clone(o.Peers)
	slices.SortFunc(o.Peers, func(a, b config.Peer) int { return cmp.Compare(a.ID, b.ID) })
	n := &Node{o: o, list: listHash(o.Peers)}
	var err error
	if n.draft, err = readDraft(o.FS, o.Dir); err != nil {
		return nil, err
	}
	n.removed = n.draft != nil && !n.draft.Replaces.IsZero()
	n.founds = !n.removed && o.ClusterID == "" && n.lists(o.NodeID)
	if count := len(o.Peers); n.founds && (count > maxFounders || count%2 == 0) {
		return nil, fmt.Errorf("found a cluster of %d: %w: founders are voters, and there are 1, 3 or 5 of them; if the cluster exists, set cluster_id", count, ErrNotSupported)
	}
	left, err := n.draft.left(o.FS, o.Dir)
	if err != nil {
		return nil, err
	}
	if !left { // else it is the genesis of the cluster that this node has left
		if n.genesis, err = readGenesis(o.FS, o.Dir); err != nil {
			return nil, err
		}
	}
	switch {
	case n.draft == nil && n.genesis != nil:
		return nil, fmt.Errorf("%w: %s holds %s, but %s is missing: restore the file, or start on an empty directory",
			datadir.ErrIdentity, o.Dir, datadir.GenesisFile, datadir.IdentityFile)
	case n.foreign(n.genesis):
		return nil, fmt.Errorf("%w: cluster_id is %q, but %s belongs to cluster %q", datadir.ErrIdentity, o.ClusterID, o.Dir, n.genesis.ClusterID)
	case n.draft != nil && n.draft.NodeID != o.NodeID:
		return nil, fmt.Errorf("%w: %s was created by node %d, this is node %d", datadir.ErrIdentity, o.Dir, n.draft.NodeID, o.NodeID)
	case n.draft != nil:
		n.disk = n.draft.DiskID
		return n, nil
	}
	if err := datadir.RequireEmpty(o.FS, o.Dir); err != nil {
		return nil, err
	}
	d := &draft{Version: genesisVersion, NodeID: o.NodeID, DiskID: uuid.New()}
	if err := writeJSON(o.FS, filepath.Join(o.Dir, datadir.FoundingFile), d); err != nil {
		return nil, err
	}
	n.draft, n.disk = d, d.DiskID
	return n, nil
}

// Founded returns the Node for a node that already belongs to a cluster: it answers founders that were absent and nodes that are waiting to
// be admitted. known returns the disk recorded for a node, or zero if the node is unknown.
func Founded(id datadir.Identity, g *Genesis, known func(node int32) uuid.UUID) *Node {
	return &Node{o: Options{NodeID: id.NodeID}, disk: id.DiskID, genesis: g, known: known}
}

// lists reports whether a node is in [[peers]].
func (n *Node) lists(id int32) bool {
	return slices.ContainsFunc(n.o.Peers, func(p config.Peer) bool { return p.ID == id })
}

// foreign reports whether a genesis is that of another cluster than Options.ClusterID. g may be nil.
func (n *Node) foreign(g *Genesis) bool {
	return g != nil && n.o.ClusterID != "" && g.ClusterID != n.o.ClusterID
}

// Member returns this node as a member of the cluster to be founded.
func (n *Node) Member() metadata.Voter {
	return metadata.Voter{NodeID: n.o.NodeID, DiskID: n.disk}
}

// Run returns when this node has a genesis and the resulting identity, or when ctx is done.
func (n *Node) Run(ctx context.Context) error {
	for n.state().Genesis == nil {
		why, err := n.step(ctx)
		if err != nil {
			return err
		}
		if why == "" {
			continue
		}
		if why != n.said {
			n.said = why
			n.o.Logger.Info("not in a cluster yet", "node", n.o.NodeID, "disk", n.disk, "waiting_for", why)
		}
		if pause.For(ctx, retryEvery) != nil {
			return fmt.Errorf("found or join a cluster: %w: waiting for %s", ctx.Err(), why)
		}
	}
	return n.identify()
}

// step queries all founders once. It returns the reason for waiting, or "" after progress. An error comes from this node's own disk.
func (n *Node) step(ctx context.Context) (why string, err error) {
	states, missing := n.ask(ctx)
	states = append(states, n.askCallers(ctx)...)
	foreign := false
	states = slices.DeleteFunc(states, func(st state) bool {
		if n.foreign(st.Genesis) {
			foreign = true
			missing = append(missing, fmt.Sprintf("node %d belongs to cluster %s", st.Member.NodeID, st.Genesis.ClusterID))
		}
		return n.foreign(st.Genesis)
	})
	for _, st := range states {
		if st.Genesis != nil && (st.Admitted || st.Genesis.Has(n.Member())) && st.Genesis.check() == nil {
			n.o.Logger.Info("cluster adopted", "cluster", st.Genesis.ClusterID, "from", st.Member.NodeID)
			return "", n.adopt(st.Genesis)
		}
	}
	for _, st := range states {
		switch {
		case st.Genesis != nil:
			why = n.admission(&st)
			if n.founds && !n.lists(st.Member.NodeID) {
				why += fmt.Sprintf("; node %d of that cluster has connected to this one; to found a new cluster instead, first run in that one: chronikctl cluster remove-node %d --force",
					st.Member.NodeID, n.o.NodeID)
			}
			if why != n.said && st.Known.IsZero() { // once, before the reason is logged
				err = n.writeToolFiles(st.Genesis.ClusterID)
			}
			return why, err
		case st.List != n.list && n.founds:
			return fmt.Sprintf("a change to the configuration: node %d lists different founders in [[peers]] than node %d; give all nodes the same [[peers]] and restart them", st.Member.NodeID, n.o.NodeID), nil
		}
	}
	if foreign {
		return fmt.Sprintf("cluster %s, which cluster_id names: %s; correct cluster_id or [[peers]]", n.o.ClusterID, strings.Join(missing, ", ")), nil
	}
	if n.o.ClusterID != "" {
		reasons := append([]string{"no node in [[peers]] answers for it"}, missing...)
		return fmt.Sprintf("cluster %s, which cluster_id names: %s; to found a new cluster, remove cluster_id; to join that one: %s",
			n.o.ClusterID, strings.Join(reasons, ", "), n.addCommand()), nil
	}
	if n.removed {
		return "the cluster that has removed this node: no node in [[peers]] answers for it; to join again: " + n.addCommand(), nil
	}
	if !n.founds {
		return "a cluster: node " + strconv.Itoa(int(n.o.NodeID)) + " is not among the founders in [[peers]], and none of them has founded one; " + strings.Join(missing, ", ") +
			"; if they have left the cluster: " + n.addCommand(), nil
	}
	if len(missing) > 0 {
		return "the other founders: " + strings.Join(missing, ", ") + "; a cluster is founded once all nodes of [[peers]] run", nil
	}
	if lowest := n.o.Peers[0].ID; n.o.NodeID != lowest {
		return fmt.Sprintf("node %d to found the cluster", lowest), nil
	}
	return n.found(ctx, states)
}

// admission returns the command that admits this node to the cluster of the node that has answered.
func (n *Node) admission(st *state) string {
	id, cluster := n.o.NodeID, st.Genesis.ClusterID
	if !st.Known.IsZero() {
		return fmt.Sprintf("an operator: cluster %s knows node %d with disk %s, but this directory is empty: is the disk mounted? If the old disk is lost: chronikctl cluster replace-disk %d",
			cluster, id, st.Known, id)
	}
	return fmt.Sprintf("an operator to add it to cluster %s: %s", cluster, n.addCommand())
}

// addCommand returns the command that adds this node to a cluster.
func (n *Node) addCommand() string {
	a := n.o.Addresses
	return fmt.Sprintf("chronikctl cluster add-node %d --kafka %s --wal %s --raft %s", n.o.NodeID, shellword.Quote(a.Kafka), shellword.Quote(a.WAL), shellword.Quote(a.Raft))
}

// ask returns the states of the other founders and the founders that did not answer.
func (n *Node) ask(ctx context.Context) (states []state, missing []string) {
	answers := make([]*state, len(n.o.Peers))
	reasons := make([]string, len(n.o.Peers))
	var wg sync.WaitGroup
	for i, p := range n.o.Peers {
		if p.ID == n.o.NodeID {
			continue
		}
		wg.Go(func() {
			st, err := n.exchange(ctx, p.ID, methodState, []byte{})
			if err == nil {
				answers[i] = st
			} else if errors.Is(err, peer.ErrUnreachable) {
				reasons[i] = fmt.Sprintf("node %d at %s is not reachable", p.ID, p.WAL)
			} else {
				reasons[i] = fmt.Sprintf("node %d at %s does not answer", p.ID, p.WAL)
			}
		})
	}
	wg.Wait()
	for i, p := range n.o.Peers {
		if answers[i] != nil {
			states = append(states, *answers[i])
		} else if p.ID != n.o.NodeID {
			missing = append(missing, reasons[i])
		}
	}
	return states, missing
}

// askCallers returns the states of the members of a cluster that have connected to this node and are not in its [[peers]].
func (n *Node) askCallers(ctx context.Context) (states []state) {
	if n.o.Callers == nil {
		return nil
	}
	for _, id := range n.o.Callers() {
		if n.lists(id) {
			continue
		}
		if st, err := n.exchange(ctx, id, methodState, []byte{}); err == nil && st.Genesis != nil {
			states = append(states, *st)
		}
	}
	return states
}

// exchange sends a request to another founder and returns its state.
func (n *Node) exchange(ctx context.Context, node int32, method peer.Method, request any) (*state, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	st, err := peer.Ask[*state](ctx, n.o.Call, node, method, request)
	if err != nil {
		return nil, err
	}
	if st.Member.NodeID != node || st.Member.DiskID.IsZero() {
		return nil, fmt.Errorf("read state of node %d: %w: it reports node %d, disk %s", node, datadir.ErrIdentity, st.Member.NodeID, st.Member.DiskID)
	}
	return st, nil
}

// found collects the pledges of all founders, starting with this node's own, and writes the genesis.
func (n *Node) found(ctx context.Context, states []state) (why string, err error) {
	self := n.Member()
	if _, err := n.pledge(self, n.list); err != nil {
		return "", err
	}
	disks := map[int32]uuid.UUID{self.NodeID: self.DiskID}
	for _, st := range states {
		got, err := n.exchange(ctx, st.Member.NodeID, methodPledge, pledgeRequest{List: n.list})
		switch {
		case err != nil:
			return fmt.Sprintf("the pledge of node %d: %v", st.Member.NodeID, err), nil
		case got.Genesis != nil || got.Member != st.Member || got.List != n.list:
			return fmt.Sprintf("node %d, which has changed meanwhile", st.Member.NodeID), nil
		}
		disks[st.Member.NodeID] = got.Member.DiskID
	}
	g := &Genesis{Version: genesisVersion, ClusterID: cmp.Or(n.o.FoundAs, uuid.New().String()), FoundedMs: n.o.NowMs()}
	for _, p := range n.o.Peers {
		g.Founders = append(g.Founders, Founder{NodeID: p.ID, DiskID: disks[p.ID], Kafka: p.Kafka, WAL: p.WAL, Raft: p.Raft})
	}
	if err := g.check(); err != nil {
		return "", err
	}
	if err := n.adopt(g); err != nil {
		return "", err
	}
	n.o.Logger.Info("cluster founded", "cluster", g.ClusterID, "founders", len(g.Founders))
	return "", nil
}
