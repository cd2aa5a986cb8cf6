package status

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Options are the parts of a node that a Monitor reads.
type Options struct {
	NodeID int32
	Mesh   peer.Calls
	Image  func() *metadata.Image
	// Size returns the bytes of this node's replica from an offset on, and false if it has none.
	Size func(id partition.ID, from int64) (int64, bool)
	// Room returns the space on the disk above min_free_bytes, or chronikapi.None.
	Room func() int64
	// Section is nil on a node without [store].
	Section *Section
	// Speedup shortens the time between samples. It is for tests; 0 means 1.
	Speedup int
}

// Section are the parts that only a node with a [store] section has.
type Section struct {
	URL string
	// Check reads the object owner; see owner.Prefix. Owner is the result of the node's last use of it.
	Check   func(context.Context) (int64, error)
	Owner   func() owner.Stats
	Uploads func() runner.Stats
	Reads   func() read.Stats
	Duties  func() Duties
	// Suspect, which may be nil, receives the objects that readers on any node cannot read. It must not block.
	Suspect func(id partition.ID, object string)
	// Retention is store.backup_retention. Objects is only listed.
	Retention time.Duration
	Objects   objstore.Store
}

const (
	sampleEvery = 10 * time.Second
	// maxMeasuring bounds the reports that are being made, including those that wait for a disk that hangs.
	maxMeasuring = 4
)

// Monitor reports on its node, and describes the store of the cluster.
type Monitor struct {
	o         Options
	access    *access // nil without a section
	measuring chan struct{}
	closed    atomic.Bool
	usage     usage
	last      atomic.Pointer[Report]
	// reported has capacity 1. It wakes Run when a report has named lost objects.
	reported chan struct{}

	mu         sync.Mutex // guards the fields below
	growth     growth
	blocked    map[blocker]time.Time // when each was first seen
	retentions map[int32]retention   // of the registered nodes
}

// New returns a Monitor that answers the other nodes until Close. With a section, call Run.
func New(o Options) *Monitor {
	m := &Monitor{o: o, measuring: make(chan struct{}, maxMeasuring), reported: make(chan struct{}, 1)}
	if o.Section != nil {
		m.access = newAccess(o.Section.Check)
	}
	m.rpc().Serve()
	return m
}

// Close ends the service.
func (m *Monitor) Close() {
	m.closed.Store(true)
	m.o.Mesh.Handle(peer.MethodStoreState, nil)
	if m.access != nil {
		m.access.close()
	}
}

// Configured reports whether this node has a section, or its cluster a store.
func (m *Monitor) Configured() bool { return m.o.Section != nil || m.o.Image().Store() != nil }

// Faults reports whether this node is not configured for its cluster's store, or could not read it at the last check (F10). It does not wait.
func (m *Monitor) Faults() (lacks, fails bool) {
	s := m.o.Image().Store()
	if s == nil || m.o.Section == nil || m.o.Section.URL != s.URL {
		return s != nil, false
	}
	access, cause := judgeAccess(m.access.result(), nil, true)
	return false, cause != nil && access != chronikapi.AccessNotOwned // reading needs no ownership
}

// Run takes samples until ctx ends, so that rates, durations and outages are known when somebody asks.
func (m *Monitor) Run(ctx context.Context) error {
	ticker := time.NewTicker(max(sampleEvery/time.Duration(max(m.o.Speedup, 1)), 200*time.Millisecond))
	defer ticker.Stop()
	for {
		m.access.refresh(checkEvery)
		_, _ = m.within(ctx, func() *Report { // fails only if the node stops
			m.sampleGrowth()
			return m.measure()
		})
		m.announceLosses(ctx)
		for waiting := true; waiting; {
			select {
			case <-ticker.C:
				waiting = false
			case <-m.reported:
				m.announceLosses(ctx)
			case <-ctx.Done():
				return nil
			}
		}
	}
}

// Last returns this node's latest report without waiting, or nil if it has no section or no report yet.
func (m *Monitor) Last() *Report {
	if m.o.Section == nil {
		return nil
	}
	return m.last.Load()
}

// question asks a node for its report.
type question struct {
	// Probe is that of chronikapi.DescribeStoreRequest.
	Probe bool `json:"probe,omitempty"`
	// Lost are objects that the asking node's readers cannot read; see announceLosses.
	Lost []lostObject `json:"lost,omitempty"`
}

// limits returns how old a check of the store may be, and how long a node waits for a new one.
func (q question) limits() (age, wait time.Duration) {
	if q.Probe {
		return 0, hangsAfter
	}
	return 10 * time.Second, 200 * time.Millisecond
}

func (m *Monitor) rpc() peer.RPC[question, *Report] {
	return peer.RPC[question, *Report]{Method: peer.MethodStoreState, Mesh: m.o.Mesh, Self: m.o.NodeID, Answer: m.answer}
}

func (m *Monitor) answer(ctx context.Context, q question) (*Report, error) {
	if len(q.Lost) > 0 {
		m.suspect(q.Lost)
		return &Report{}, nil
	}
	if m.access != nil {
		age, wait := q.limits()
		select {
		case <-m.access.refresh(age):
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
	r, err := m.within(ctx, m.measure)
	if err == nil && len(r.Lost) > 0 { // what a user has seen should outlast a restart
		select {
		case m.reported <- struct{}{}:
		default:
		}
	}
	return r, err
}

// within returns when ctx ends, even if measure does not.
func (m *Monitor) within(ctx context.Context, measure func() *Report) (*Report, error) {
	if m.closed.Load() {
		return nil, errors.New("the node is stopping")
	}
	select {
	case m.measuring <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	done := make(chan *Report, 1)
	go func() {
		defer func() { <-m.measuring }()
		done <- measure()
	}()
	select {
	case r := <-done:
		return r, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// ask returns the report of a node, which may be this one.
func (m *Monitor) ask(ctx context.Context, node int32, q question) (*Report, error) {
	r, err := m.rpc().Ask(ctx, node, q)
	if errors.Is(err, peer.ErrNoHandler) && m.o.Image().Cluster().MetadataVersion < metadata.StoreVersion { // an earlier release
		return &Report{Node: unknownNode(node, chronikapi.AccessNoSection)}, nil
	}
	return r, err
}

func unknownNode(id int32, access string) chronikapi.StoreNode {
	return chronikapi.StoreNode{ID: id, Access: access, RoomBytes: chronikapi.None, GrowthBytesPerSecond: chronikapi.None}
}
