package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/cluster/admission"
	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/storage"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/meta/survey"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/server/findings"
	"github.com/chronik-io/chronik/internal/server/kafkaserver"
	"github.com/chronik-io/chronik/internal/server/monitoring"
	"github.com/chronik-io/chronik/internal/server/resources"
	"github.com/chronik-io/chronik/internal/shellword"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors returned by this package.
var (
	// ErrListen is returned when a port cannot be bound.
	ErrListen = errors.New("cannot listen")
	// ErrStopTimeout is returned when a stop takes too long.
	ErrStopTimeout = errors.New("not stopped in time")
)

// ExitFatal is the exit code of a node that stopped because its disk or its state cannot be trusted.
const ExitFatal = 3

// Options configures Start.
type Options struct {
	Config  *config.Config
	Logger  *slog.Logger
	Started time.Time // start time of the process, used to report the time to ready
	// Exit ends the process after a fatal error. It defaults to os.Exit.
	Exit func(code int)
	// Judge provides the verdict and the findings in the metrics, which lack them if it is nil.
	Judge survey.Judge
	// Embedded is set for a short-lived node in another program's process. It leaves the garbage collector alone, ignores the variables for
	// tests, and reserves no disk space. Exit may return, and the caller must then stop the node.
	Embedded bool

	disk  vfs.FS               // for tests: replaces the real file system
	limit int                  // for tests: replaces the process's limit on open files
	skew  func() time.Duration // for tests: added to the wall clock
}

// Node is a running server.
type Node struct {
	o        Options
	c        *config.Config
	static   map[string]string // Kafka settings with which this node was started
	logger   *slog.Logger
	disk     *monitoring.Disk
	fds      resources.Descriptors
	memory   resources.Memory
	budgets  *budget.Set
	space    *resources.DiskSpace
	clock    *clock.Clock
	nonce    uint64
	id       datadir.Identity
	genesis  *founding.Genesis
	ports    listeners
	notReady []*kafkaserver.NotReadyServer // one for each listener for clients
	certs    *certs.Source                 // nil without TLS
	mesh     *peer.Mesh
	hello    atomic.Pointer[peer.Hello] // identifies this process to other nodes
	store    *partition.Store
	meta     *metalog.Log
	members  *membership.Membership
	guard    *admission.Guard // accepts or refuses processes of other nodes
	nodes    *admission.Nodes // the other nodes
	runs     *admission.Runs  // clean stops and checkpoints

	// incarnation identifies this process in the broker registration. A restarted broker is a new incarnation.
	incarnation     uuid.UUID
	controller      *controller.Controller
	client          *controllerclient.Client // reaches the controller, which may be this node
	sessions        *session.Sessions        // of the other brokers, while this node is the controller
	detector        *broker.Detector
	broker          *broker.Broker
	replicas        *replica.Set
	groups          *group.Coordinator
	groupLeadership *storage.Leadership
	txns            *txn.Coordinator
	txnClient       *txn.Client
	txnEnds         *txn.Participant
	txnLeadership   *storage.Leadership
	shareState      *state.Client
	shareLeadership *storage.Leadership
	shares          *share.Queues
	mirrors         mirrors
	remote          remote
	kafka           *kafkaserver.Server
	ballast         *datadir.Ballast
	surveyed        *findings.Cluster
	suspected       chan struct{} // capacity 1: a process of another node may have ended
	leaving         sync.Once     // guards removed
	removed         chan struct{} // closed when the cluster has removed this node
	broken          atomic.Pointer[error]
	serving         atomic.Bool
	readyMs         int64
	mu              sync.Mutex // protects stops while the start runs steps concurrently
	stops           []stop     // in start order
}

// stop undoes one step of the start.
type stop struct {
	name string
	fn   func(context.Context) error
}

// Start starts a node and returns when it serves. A node that the cluster has removed first waits until it is admitted again.
func Start(ctx context.Context, o Options) (*Node, error) {
	for {
		n, err := startOnce(ctx, o)
		if !errors.Is(err, ErrRemoved) || ctx.Err() != nil {
			return n, err
		}
	}
}

func startOnce(ctx context.Context, o Options) (*Node, error) {
	if o.Exit == nil {
		o.Exit = os.Exit
	}
	if o.disk == nil {
		o.disk = vfs.OS
	}
	if o.Embedded {
		o.disk = sparseFS{o.disk}
	}
	if o.Started.IsZero() {
		o.Started = time.Now()
	}
	ballast := datadir.NewBallast(o.disk, o.Config.DataDir, o.Logger)
	n := &Node{o: o, c: o.Config, static: o.Config.StaticKafka(), logger: o.Logger, disk: monitoring.NewDisk(ballast, o.Config.DataDir), suspected: make(chan struct{}, 1),
		removed: make(chan struct{}), ballast: ballast}
	n.clock = n.newClock()
	if err := n.start(ctx); err != nil {
		within, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		return nil, errors.Join(err, n.Stop(within))
	}
	return n, nil
}

// onStop registers the function that undoes the step just completed.
func (n *Node) onStop(name string, fn func(context.Context) error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stops = append(n.stops, stop{name, fn})
}

// start runs the steps of the startup in order.
func (n *Node) start(ctx context.Context) error {
	var err error
	if n.fds, err = resources.AllocateDescriptors(n.c, n.disk, n.o.limit, n.logger); err != nil {
		return err
	}
	n.memory = resources.AllocateMemory(n.logger)
	limits := n.memory.StateLimits()
	limits[budget.ProducerIDs] = cmp.Or(n.c.ProducerBytes, limits[budget.ProducerIDs])
	n.budgets = budget.NewSet(limits, n.logger)
	if !n.o.Embedded {
		n.memory.TuneForStart()
	}
	n.space = resources.NewDiskSpace(n.disk, n.c.DataDir, uint64(n.c.MinFreeBytes), n.logger)
	begin := n.o.Started
	var took []any // duration of each step in milliseconds
	for _, step := range []struct {
		name string
		fn   func(context.Context) error
	}{
		{"lock", n.openDirectory},
		{"bind", n.bind},
		{"identify", n.identify},
		{"recover", n.openLogs},
		{"build", n.build},
		{"join", n.startMetadata},
		{"serve", n.serve},
	} {
		if err := step.fn(ctx); err != nil {
			return err
		}
		took = append(took, slog.Float64(step.name, float64(time.Since(begin).Microseconds())/1000))
		begin = time.Now()
	}
	n.warnOfSettings()
	if !n.o.Embedded {
		n.memory.Tune()
	}
	n.readyMs = time.Since(n.o.Started).Milliseconds()
	n.serving.Store(true)
	n.logger.Info("started", slog.Group("ms", took...))
	return nil
}

// openLogs recovers the node WAL and the metadata log concurrently. They are independent until both are recovered.
func (n *Node) openLogs(context.Context) error {
	return together(n.openStore, n.openMetadata)
}

// openDirectory creates the data directory and takes its lock.
func (n *Node) openDirectory(context.Context) error {
	lock, err := datadir.Lock(n.c.DataDir)
	if err != nil {
		return err
	}
	n.onStop("lock", func(context.Context) error { return lock.Close() })
	return nil
}

// Format writes the identity of a directory without starting a node.
func Format(c *config.Config, clusterID string) (datadir.Identity, error) {
	lock, err := datadir.Lock(c.DataDir)
	if err != nil {
		return datadir.Identity{}, err
	}
	if err := checkFormat(vfs.OS, c); err != nil {
		return datadir.Identity{}, errors.Join(err, lock.Close())
	}
	id, err := datadir.Open(vfs.OS, c.DataDir, c.NodeID, clusterID)
	return id, errors.Join(err, lock.Close())
}

// bind binds the ports before anything is written.
func (n *Node) bind(context.Context) error {
	if err := n.openCertificate(); err != nil {
		return err
	}
	if err := n.openObjects(); err != nil {
		return err
	}
	ports, err := listen(n.c)
	if err != nil {
		return err
	}
	n.ports = ports
	n.onStop("ports", func(context.Context) error { return ports.close() })
	for _, l := range ports.clients {
		s := kafkaserver.NewNotReadyServer(l)
		n.notReady = append(n.notReady, s)
		n.onStop("early clients", s.Stop)
	}
	n.nonce, err = newNonce()
	n.mesh = n.newMesh()
	n.startHTTP()
	n.startHealthSocket()
	return err
}

// newNonce returns a random number that identifies this process.
func newNonce() (uint64, error) {
	var b [8]byte
	if _, err := rand.Read(b[:]); err != nil {
		return 0, fmt.Errorf("generate boot nonce: %w", err)
	}
	return binary.LittleEndian.Uint64(b[:]) | 1, nil // never zero, which means none
}

// self returns this node as a member of the metadata log.
func (n *Node) self() metadata.Voter { return n.id.Member() }

// fatal ends the process, because the state on disk or in memory cannot be trusted. It writes nothing and closes nothing.
func (n *Node) fatal(err error) {
	n.broken.Store(&err)
	n.serving.Store(false)
	n.logger.Error("fatal error, stopping immediately", "error", err)
	n.o.Exit(ExitFatal)
}

// healthy returns nil unless the node has encountered a fatal error.
func (n *Node) healthy() error {
	if err := n.broken.Load(); err != nil {
		return *err
	}
	return nil
}

var errNotServing = errors.New("not serving")

// ready returns nil if the node serves.
func (n *Node) ready() error {
	if err := n.healthy(); err != nil {
		return err
	}
	if !n.serving.Load() {
		return errNotServing
	}
	return nil
}

// inService returns nil if the node serves, and is not fenced because it is stalled.
func (n *Node) inService() error {
	if err := n.ready(); err != nil {
		return err
	}
	return n.broker.Stalled()
}

// ReadyAttrs returns log attributes of the serving node: addresses, identity, and milliseconds since the start.
func (n *Node) ReadyAttrs() []any {
	http := config.HTTPOff
	if n.ports.http != nil {
		http = n.ports.http.Addr().String()
	}
	attrs := []any{
		"kafka", n.ports.kafka.Addr().String(), "wal", n.ports.wal.Addr().String(), "raft", n.ports.raft.Addr().String(), "http", http,
		"node", n.id.NodeID, "cluster", n.id.ClusterID, "data", n.c.DataDir, "pid", os.Getpid(), "ms", n.readyMs,
	}
	if len(n.ports.clients) > 1 || n.certs != nil {
		var all []string
		for i, l := range n.c.Listeners() {
			all = append(all, l.Name+"://"+n.ports.clients[i].Addr().String())
		}
		attrs = append(attrs, "listeners", strings.Join(all, ","))
	}
	return attrs
}

// FirstStep returns the command that creates the first super user of a new cluster, or "" if that is not needed: with authorization enabled
// and no super user, only the admin socket can be used.
func (n *Node) FirstStep() string {
	if !n.kafka.Closed() {
		return ""
	}
	return fmt.Sprintf("chronikctl --socket %s user create NAME --superuser", shellword.Quote(filepath.Join(n.c.DataDir, datadir.AdminSocket)))
}

// closeWithin is the part of the shutdown time that is reserved for closing the logs.
const closeWithin = 1200 * time.Millisecond

// Stop ends the node gracefully, in the opposite order of its start. The context of each step ends closeWithin before ctx does: clients and
// other nodes that are slow must not keep the logs from being closed.
func (n *Node) Stop(ctx context.Context) error {
	n.serving.Store(false)
	patience := ctx
	if end, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		patience, cancel = context.WithDeadline(ctx, end.Add(-closeWithin))
		defer cancel()
	}
	var errs []error
	for i := len(n.stops) - 1; i >= 0; i-- {
		s := n.stops[i]
		done := make(chan error, 1)
		go func() { done <- s.fn(patience) }()
		select {
		case err := <-done:
			if err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
			}
		case <-ctx.Done():
			return errors.Join(append(errs, fmt.Errorf("%s: %w", s.name, ErrStopTimeout))...)
		}
	}
	n.stops = nil
	return errors.Join(errs...)
}

// together runs steps of the start concurrently and returns all of their errors.
func together(steps ...func() error) error {
	errs := make([]error, len(steps))
	var wg sync.WaitGroup
	for i, step := range steps {
		errs[i] = errStepEnded // unless the step returns
		wg.Go(func() { errs[i] = step() })
	}
	wg.Wait()
	return errors.Join(errs...)
}
