package rendezvous

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"path"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	pollEvery   = 200 * time.Millisecond
	gatherFor   = 5 * time.Second  // from the start of a broker until it may fix the founders
	quietFor    = 2 * time.Second  // likewise from the last arrival, or from connecting; longer than the period of Announce
	resolveFor  = 3 * time.Second  // for ZooKeeper's name, which resolves once its container runs
	patience    = 20 * time.Second // for ZooKeeper to start, for expected brokers, and for the session of a killed one to expire
	giveUpAfter = 90 * time.Second
)

// ErrRefused is returned if starting could add a second cluster.
var ErrRefused = errors.New("cannot form a cluster through ZooKeeper")

const listVoters = "set KAFKA_CONTROLLER_QUORUM_VOTERS=1@host:9093,... on 1, 3 or 5 brokers"

// Broker is what the settings of a broker say. The zero value is a broker that does not use ZooKeeper.
type Broker struct {
	Member
	Connect  string   // zookeeper.connect
	Sign     string   // why it seems to be one of several, or ""
	Founders Founders // from its data directory, or nil
}

// Alone returns the broker as the only founder, unless its settings suggest peers. why says why ZooKeeper does not decide.
func (b Broker) Alone(why string) (Founders, error) {
	if b.Sign != "" {
		return nil, fmt.Errorf("%w: %s, and this seems to be one of several brokers (%s); %s, or to %d@localhost:9093 if this is the only one",
			ErrRefused, why, b.Sign, listVoters, b.ID)
	}
	return Founders{b.Member}, nil
}

// Meeting is one run of a broker. Close it, or call Announce.
type Meeting struct {
	client
	self           Broker
	logger         *slog.Logger
	began, changed time.Time      // changed: the last arrival or new session
	seen           map[int32]bool // ids of brokers and founders
	registered     bool           // possibly: the answer may be lost
}

// New returns a meeting. It does not connect yet.
func New(b Broker, logger *slog.Logger) *Meeting {
	b.Run = rand.Text()
	return &Meeting{client: newClient(b.Connect), self: b, logger: logger, began: time.Now(), seen: map[int32]bool{}}
}

func loopback(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// Meet returns the founders for an empty broker, which must store them durably before it starts.
func (m *Meeting) Meet(ctx context.Context) (Founders, error) {
	for local := !slices.ContainsFunc(m.servers, func(s string) bool { return !loopback(s) }); ; {
		founders, obstacle, err := m.step(ctx, local)
		waited := time.Since(m.began)
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case founders != nil:
			return founders, nil
		case obstacle != "" && (time.Since(m.changed) > patience || waited > giveUpAfter):
			return nil, fmt.Errorf("%w: %s", ErrRefused, obstacle)
		case err == nil:
		case !m.registered && (local || waited > giveUpAfter || m.self.Sign == "" && (waited > patience || waited > resolveFor && unresolved(err))):
			m.logger.Warn("ZooKeeper does not answer, so other brokers cannot be found", "error", err)
			return m.self.Alone("it does not answer")
		case waited > giveUpAfter:
			return nil, fmt.Errorf("%w: %w; repair ZooKeeper, or %s", ErrRefused, err, listVoters)
		default:
			m.Close()
		}
		_ = pause.For(ctx, pollEvery) // the next round checks ctx
	}
}

// step registers the broker, and returns the founders, or what keeps it from starting, or nothing while others may still arrive.
func (m *Meeting) step(ctx context.Context, local bool) (_ Founders, obstacle string, err error) {
	if m.session == nil {
		if err := m.connect(ctx); err != nil {
			return nil, "", err
		}
		m.changed = time.Now()
	}
	kafka, _, err := m.session.Children(path.Join(m.chroot, "brokers/ids"))
	if err != nil && !errors.Is(err, zk.ErrNoNode) {
		return nil, "", err
	}
	err = m.create(fmt.Sprintf("%s/%d", m.root(), m.self.ID), encode(m.self.Member), zk.FlagEphemeral)
	if m.registered = m.registered || !errors.Is(err, zk.ErrNoAuth); len(kafka) > 0 {
		m.registered = true
		return nil, "brokers of Kafka use it, and Chronik cannot join them; change the image of all brokers, or give this one another ZooKeeper", nil
	} else if err != nil {
		return nil, "", err
	}
	v, err := m.read()
	if err != nil {
		return nil, "", err
	}
	for _, o := range slices.Concat(v.founders, v.empty, v.announced) {
		if !m.seen[o.ID] && len(m.seen) < maxEntries {
			m.seen[o.ID], m.changed = true, time.Now()
		}
	}
	next, obstacle := m.decide(v, local)
	if next != nil && !slices.Equal(next, v.founders) {
		if _, err = m.session.Set(m.root(), next.Encode(), v.version); errors.Is(err, zk.ErrBadVersion) {
			return nil, "", nil
		} else if err != nil {
			return nil, "", err
		}
	}
	return next, obstacle, nil
}

// decide returns the founders with which the broker may start once ZooKeeper holds them.
func (m *Meeting) decide(v view, local bool) (_ Founders, obstacle string) {
	if !slices.Contains(v.empty, m.self.Member) || v.announced.index(m.self.ID) >= 0 {
		return nil, fmt.Sprintf("another broker has the id %d; give each its own KAFKA_BROKER_ID", m.self.ID)
	}
	const anew = "to found a new cluster, remove the containers and volumes of ZooKeeper and all brokers, and start the brokers together, or " + listVoters
	if slices.ContainsFunc(v.announced, func(o Member) bool { return o.Cluster != v.founders.String() }) {
		return nil, "a broker of another cluster uses it; " + anew
	}
	mayHaveData := func(f Member) bool { i := v.empty.index(f.ID); return i < 0 || v.empty[i].Run == f.Run }
	if len(v.announced) > 0 || slices.ContainsFunc(v.founders, mayHaveData) {
		next := slices.Clone(v.founders)
		if i := next.index(m.self.ID); i >= 0 {
			if next[i] = m.self.Member; next.String() == v.founders.String() {
				return next, ""
			}
		}
		return nil, fmt.Sprintf("the cluster was founded by %s, without broker %d at %s; %s", v.founders, m.self.ID, m.self.Address, anew)
	}
	next := Founders(slices.SortedFunc(slices.Values(v.empty), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) }))
	switch quiet := time.Since(m.changed); {
	case len(next) < len(m.seen) || !next.complete():
		return nil, fmt.Sprintf("%d of %d brokers are running, and a cluster is founded by 1, 3 or 5; add or remove a broker, and start them together", len(next), len(m.seen))
	case len(next) == 1 && m.self.Sign != "" && quiet < patience:
	case len(next) == 1 && v.founders == nil && loopback(m.self.Address) && !local: // no other container could reach it
		return next, ""
	case quiet >= quietFor && time.Since(m.began) >= gatherFor:
		return next, ""
	}
	return nil, ""
}

// Announce keeps the broker and its founders in ZooKeeper until ctx ends. A single broker gives up on a name that never resolves.
func (m *Meeting) Announce(ctx context.Context, founders Founders) {
	defer m.Close()
	entry := m.self.Member
	entry.Cluster = founders.String()
	resolved, agreed, reported := len(founders) > 1, time.Now(), false
	for ctx.Err() == nil && (resolved || time.Since(m.began) < giveUpAfter) {
		v, err := m.announce(ctx, entry, founders)
		if resolved = resolved || !unresolved(err); err != nil {
			m.Close()
		}
		i := slices.IndexFunc(v.announced, func(o Member) bool { return o.Cluster != entry.Cluster || o.ID == entry.ID && o != entry })
		if i < 0 {
			agreed = time.Now()
		} else if !reported && time.Since(agreed) > patience {
			reported = true
			m.logger.Error("a broker of another cluster uses the same ZooKeeper", "address", v.announced[i].Address, "next", "stop one of the clusters, and empty its volumes")
		}
		_ = pause.For(ctx, time.Second) // the loop checks ctx
	}
}

func (m *Meeting) announce(ctx context.Context, entry Member, founders Founders) (v view, err error) {
	if err := m.connect(ctx); err != nil {
		return v, err
	}
	if v, err = m.read(); !slices.Contains(v.announced, entry) && (err == nil || errors.Is(err, zk.ErrNoNode)) {
		err = m.create(fmt.Sprintf("%s/%d-%s", m.root(), entry.ID, entry.Run), encode(entry), zk.FlagEphemeral)
	}
	if err == nil && v.founders == nil {
		if _, err = m.session.Set(m.root(), founders.Encode(), v.version); errors.Is(err, zk.ErrBadVersion) {
			err = nil
		}
	}
	return v, err
}
