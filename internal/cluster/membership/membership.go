package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of this package.
var (
	// ErrBanned is returned for a connection to a banned server; see Ban.
	ErrBanned = errors.New("raft server is banned")
	// ErrHandshake is returned when a connection is refused because the cluster, server or version does not match.
	ErrHandshake = errors.New("raft handshake refused")
	// ErrStore is returned when a write to the store failed or is stuck.
	ErrStore = errors.New("raft store failed")
	// ErrCorrupt is returned when the store is damaged.
	ErrCorrupt = errors.New("raft store corrupt")
	// ErrUnknownCommand is returned for a committed command of a newer version.
	ErrUnknownCommand = errors.New("raft command of an unknown version")
	// ErrNotVoter is returned when a node cannot lead, because it is not a voter of the committed configuration.
	ErrNotVoter = errors.New("not a voter")
	// ErrTimeout is returned when Raft did not answer a request in time.
	ErrTimeout = errors.New("raft did not answer in time")
	// ErrLimit is returned for a request that exceeds this package's bounds.
	ErrLimit = errors.New("raft request exceeds its limit")
)

const (
	heartbeatTimeout = time.Second
	// leaseTimeout is as long as followers wait for a leader. Stepping down earlier would protect nothing, and under load a healthy leader
	// stepped down after 540 ms.
	leaseTimeout = heartbeatTimeout
	applyTimeout = 5 * time.Second
	claimRetry   = 50 * time.Millisecond
	// snapshotEvery and keepEntries bound the log, which holds only claims and membership changes.
	snapshotEvery = 512
	keepEntries   = 128
)

// Member is a node of the cluster. It is identified by node and disk: after a disk was wiped, the node is another member.
type Member struct {
	NodeID  int32
	DiskID  uuid.UUID
	Address string // host:port of its raft listener
	Voter   bool
}

// serverID returns the member's Raft server id, "nodeId:diskId".
func (m Member) serverID() raft.ServerID {
	return raft.ServerID(strconv.Itoa(int(m.NodeID)) + ":" + m.DiskID.String())
}

// Claim is the entry that a node commits after Raft has elected it.
type Claim struct {
	NodeID    int32     `json:"node"`
	DiskID    uuid.UUID `json:"disk"`
	BootNonce uint64    `json:"nonce"`
	Term      uint64    `json:"term"` // term of the claim's log entry; set by Apply
}

// Options configures Open.
type Options struct {
	Dir       string // contains only Raft's files
	ClusterID string
	Self      Member // Address is the advertised one
	BootNonce uint64 // new at every process start
	Founders  []Member
	Listener  net.Listener // already bound; Close closes it
	// Dial connects to another member. By default the connection is not encrypted.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Addresses returns where to dial a member, in order. By default that is Member.Address, from Raft's configuration.
	Addresses func(Member) []string
	// OnClaim is called with each committed claim of this process.
	OnClaim func(Claim)
	// OnFatal must end the process. It is called when the store fails, when a write is stuck, and for commands of an unknown version.
	OnFatal func(error)
	Logger  *slog.Logger

	transport raft.Transport // replaces the network in tests
	bans      *bans
}

// Membership is this node's participant in the election.
type Membership struct {
	o         Options
	store     *store
	transport *transport
	fsm       *fsm
	raft      *raft.Raft
	stop      context.CancelFunc
	done      sync.WaitGroup
}

// Open starts Raft. In an empty directory it founds the cluster from Options.Founders, which must be the same on every founder.
// A node that is the only voter elects itself immediately.
func Open(o Options) (*Membership, error) {
	o.bans = newBans()
	m := &Membership{o: o, fsm: newFSM(o)}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("create raft directory: %w", err)
	}
	var err error
	if m.store, err = openStore(filepath.Join(o.Dir, "raft.db"), o.OnFatal); err != nil {
		return nil, err
	}
	if err := m.startRaft(); err != nil {
		return nil, errors.Join(err, m.store.Close())
	}
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	m.done.Go(func() { m.claimWhenLeading(ctx) })
	if m.aloneInConfiguration() {
		m.transport.electSelf()
	}
	return m, nil
}

// startRaft builds the transport and starts Raft on the store.
func (m *Membership) startRaft() error {
	logger := newRaftLogger(m.o.Logger)
	snapshots, err := raft.NewFileSnapshotStoreWithLogger(m.o.Dir, 2, logger)
	if err != nil {
		return fmt.Errorf("open raft snapshots: %w", err)
	}
	inner := m.o.transport
	if inner == nil {
		inner = newNetworkTransport(m.o, logger)
	}
	m.transport = newTransport(inner)
	config := raftConfig(m.o.Self.serverID())
	config.Logger = logger
	if err := m.found(config, snapshots); err != nil {
		return errors.Join(err, m.transport.Close())
	}
	if m.raft, err = m.newRaft(config, snapshots); err != nil {
		return errors.Join(fmt.Errorf("start raft: %w", err), m.transport.Close())
	}
	m.transport.raft.Store(m.raft)
	m.store.leads.Store(new(m.Leading))
	return nil
}

// newRaft calls raft.NewRaft, which panics if an entry is missing.
func (m *Membership) newRaft(config *raft.Config, snapshots raft.SnapshotStore) (r *raft.Raft, err error) {
	defer func() {
		switch cause := recover(); cause {
		case nil:
		case raft.ErrLogNotFound:
			err = fmt.Errorf("%w: %s: an entry of raft.db, or the snapshot that replaces it, is missing or damaged", ErrCorrupt, m.o.Dir)
		default:
			panic(cause)
		}
	}()
	return raft.NewRaft(config, m.fsm, probedStore{m.store, m.transport.probes}, m.store, snapshots, m.transport)
}

func raftConfig(id raft.ServerID) *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = id
	c.HeartbeatTimeout = heartbeatTimeout
	c.ElectionTimeout = heartbeatTimeout
	c.LeaderLeaseTimeout = leaseTimeout
	c.ShutdownOnRemove = false
	c.SnapshotThreshold = snapshotEvery
	c.TrailingLogs = keepEntries
	return c
}

// found writes the initial configuration if the store is empty.
func (m *Membership) found(config *raft.Config, snapshots raft.SnapshotStore) error {
	has, err := m.store.founded(snapshots)
	if err != nil {
		return fmt.Errorf("read raft state: %w", err)
	}
	if has || len(m.o.Founders) == 0 {
		return nil
	}
	var first raft.Configuration
	for _, f := range m.o.Founders {
		first.Servers = append(first.Servers, raft.Server{ID: f.serverID(), Address: encodeAddress(f)})
	}
	if err := m.store.found(config, m.transport, first); err != nil {
		return fmt.Errorf("found raft cluster: %w", err)
	}
	return nil
}

// aloneInConfiguration reports whether this node is the only voter in the latest configuration, committed or not. It is only a
// hint to start an election, which is always safe.
func (m *Membership) aloneInConfiguration() bool {
	f := m.raft.GetConfiguration()
	if f.Error() != nil {
		return false
	}
	voters, self := 0, false
	for _, s := range f.Configuration().Servers {
		if s.Suffrage == raft.Voter {
			voters++
			self = self || s.ID == m.o.Self.serverID()
		}
	}
	return voters == 1 && self
}

// claimWhenLeading commits a claim each time that Raft elects this node, and retries until it is committed or leadership is lost.
func (m *Membership) claimWhenLeading(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case leading := <-m.raft.LeaderCh():
			if !leading {
				m.o.Logger.Info("raft leadership lost")
				continue
			}
		}
		for m.raft.State() == raft.Leader {
			err := m.claim()
			if err == nil {
				m.updateAddress()
				break
			}
			m.o.Logger.Warn("raft claim not committed", "error", err)
			if pause.For(ctx, claimRetry) != nil {
				return
			}
		}
	}
}

func (m *Membership) claim() error {
	command, err := encodeClaim(Claim{NodeID: m.o.Self.NodeID, DiskID: m.o.Self.DiskID, BootNonce: m.o.BootNonce})
	if err != nil {
		return err
	}
	f := m.raft.Apply(command, applyTimeout)
	if err := f.Error(); err != nil {
		return fmt.Errorf("apply claim: %w", err)
	}
	return nil
}

// updateAddress updates this node's own address in the configuration if it has changed since the last start.
func (m *Membership) updateAddress() {
	for _, have := range m.Members() {
		if have.serverID() != m.o.Self.serverID() || have.Address == m.o.Self.Address || !have.Voter {
			continue
		}
		f := m.raft.AddVoter(m.o.Self.serverID(), encodeAddress(m.o.Self), 0, applyTimeout)
		if err := f.Error(); err != nil {
			m.o.Logger.Warn("raft address not updated", "from", have.Address, "to", m.o.Self.Address, "error", err)
		}
	}
}

// Members returns the members of the last committed configuration.
func (m *Membership) Members() []Member { return m.fsm.current().members }

// Claim returns the last committed claim, or the zero Claim.
func (m *Membership) Claim() Claim { return m.fsm.current().claim }

// Close stops Raft and releases files and ports. The transport closes first: Raft waits for its requests, which a server that does not
// answer holds up for seconds.
func (m *Membership) Close() error {
	m.stop()
	stopped := m.raft.Shutdown()
	err := m.transport.Close()
	err = errors.Join(err, stopped.Error())
	m.done.Wait()
	return errors.Join(err, m.store.Close())
}

// encodeAddress appends the member's identity to its address, so that the dialer can verify which server answers:
// host:port#nodeId:diskId.
func encodeAddress(m Member) raft.ServerAddress {
	return raft.ServerAddress(m.Address + "#" + string(m.serverID()))
}

// decodeAddress splits an address from encodeAddress.
func decodeAddress(a raft.ServerAddress) (hostPort, id string) {
	hostPort, id, _ = strings.Cut(string(a), "#")
	return hostPort, id
}

// parseMember converts a server of a Raft configuration.
func parseMember(s raft.Server) (Member, error) {
	node, disk, ok := strings.Cut(string(s.ID), ":")
	n, err := strconv.ParseInt(node, 10, 32)
	if !ok || err != nil {
		return Member{}, fmt.Errorf("parse server id %q: %w", s.ID, ErrCorrupt)
	}
	d, err := uuid.Parse(disk)
	if err != nil {
		return Member{}, fmt.Errorf("parse server id %q: %w", s.ID, ErrCorrupt)
	}
	address, _ := decodeAddress(s.Address)
	return Member{NodeID: int32(n), DiskID: d, Address: address, Voter: s.Suffrage == raft.Voter}, nil
}
