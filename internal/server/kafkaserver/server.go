package kafkaserver

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/security/authn"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/server/clientload"
	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// lingerOnClose bounds how long a closing connection, and Shutdown for all connections, waits for pending responses.
const lingerOnClose = time.Second

// Deps are the server's dependencies. They must outlive the server.
type Deps struct {
	NodeID     int32
	ClusterID  string
	Config     *config.Config
	Meta       *metalog.Log
	Controller *controller.Controller
	Replicas   *replica.Set
	Store      *partition.Store
	Groups     *group.Coordinator
	// Offsets asks the leaders of all partitions for their offsets; nil if the lag of share groups is not to be known.
	Offsets func(context.Context, *metadata.Image) (map[uuid.UUID][]broker.Offsets, error)
	// Txns coordinates transactions, TxnClient reaches their coordinators on any node, and TxnEnds ends them in the partitions that this node leads.
	Txns      *txn.Coordinator
	TxnClient *txn.Client
	TxnEnds   *txn.Participant
	Logger    *slog.Logger
	// Shares serves share consumers.
	Shares *share.Queues
	// Stored reads tiered topics; nil on a node without a store.
	Stored *read.Cache
	// Mirrors answers the requests about mirrors; nil refuses them.
	Mirrors Mirrors
	// Restores answers the requests about the restore of a backup; nil refuses them.
	Restores Restores
	// Backups answers the requests about backups; nil refuses them.
	Backups Backups
	// Claims plans and runs claims of the store; nil refuses them.
	Claims *owner.ClaimRunner
	// Forgetter gives up the store; nil refuses that.
	Forgetter *owner.Forgetter
	// StoreStatus describes the object store; nil stands for none.
	StoreStatus StoreStatus
	// Client reaches the controller, which may be this node.
	Client *controllerclient.Client
	// Cluster reports the state of the other nodes; nil on a single node.
	Cluster Cluster
	// Started is when the process started. The default is the time of New.
	Started time.Time
	// SyncLatency returns the latency of the node WAL's syncs; nil if it is not measured.
	SyncLatency func() chronikapi.Latency
	// Peers returns the state of the connections to the other nodes; nil on a single node.
	Peers func() []chronikapi.Peer
	// MirrorSpeedup and StoreSpeedup are reported in NodeInfo.
	MirrorSpeedup, StoreSpeedup int
	// Budgets limit the state that clients create. If it is nil, nothing is refused.
	Budgets *budget.Set
	// Troubles each return the nodes that one component sees half working.
	Troubles []func() []chronikapi.Trouble
	// Clock stamps records; Replicas must use the same one. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock
	// Certs provides this node's certificate; nil without TLS.
	Certs *certs.Source
}

// AdminListener is the name of the listener on a node's admin socket. Its clients may do everything: only users who can read the node's
// files can connect. The names of other listeners have no lower-case letters.
const AdminListener = "admin"

// Listener is one bound address. The addresses advertised to its clients are in the registrations of the brokers, under its name.
type Listener struct {
	Name string // Kafka's listener name, such as PLAINTEXT
	Net  net.Listener
	TLS  *tls.Config // nil: connections are not encrypted
	SASL bool        // clients authenticate with a user and a password
}

// Limits bound the memory, connections and time that clients can use. Zero fields take Kafka's defaults (see defaultLimits).
type Limits struct {
	RequestMaxBytes int           // socket.request.max.bytes
	MaxConnections  int           // max.connections
	MaxPerIP        int           // max.connections.per.ip
	Descriptors     int           // file descriptors available for connections; lowers MaxConnections; 0: no bound
	IdleTimeout     time.Duration // connections.max.idle.ms
	FrameBytes      int64         // frames of 64 KiB to 2 MiB being read or served, over all connections
	LargeFrameBytes int64         // larger frames being read or served, over all connections
	ChunkBytes      int64         // read buffers of 64 KiB, over all connections; a connection holds one only while it contains data
	FetchBytes      int64         // requests being decoded and all responses being built or sent
	MaxInFlight     int           // unanswered requests per connection; reading pauses at this limit
	SessionLifetime time.Duration // connections.max.reauth.ms; 0: clients need not authenticate again
	// LoginFailureDelay is connection.failed.authentication.delay.ms.
	LoginFailureDelay time.Duration
	MaxResponseBytes  int // unsent response bytes per connection; reading pauses at this limit
	// MemoryShare is the fraction of their defaults that the budgets get on a node with little memory; 0 means 1.
	MemoryShare float64
}

// Server serves the Kafka protocol. Create it with New, run it with Serve, stop it with Shutdown.
type Server struct {
	clusterView
	deps   Deps
	limits Limits

	// The parts; see handlers.go.
	guard    *guard
	creator  *topicCreator
	finder   *coordinatorFinder
	group    *groupAPIs
	txn      *txnAPIs
	admin    *adminAPIs
	operator *operatorAPIs
	node     *nodeAPIs

	ctx    context.Context // done when the server stops
	cancel context.CancelFunc

	accepted     atomic.Uint64 // connections so far
	now          atomic.Int64  // coarse clock in nanoseconds, set by the janitor
	frameBudget  *byteBudget
	largeBudget  *byteBudget
	chunkBudget  *byteBudget
	fetchBudget  *byteBudget
	lanes        lanes        // parts of fetchBudget; see reserve.go
	shared       *sharedCache // records that several consumers read
	validator    validator
	timesTurn    *byteBudget // of 1: held while a RecordTimes request is served
	recompressor recompressor
	sessions     *fetchSessions
	fetchMax     int64                 // fetch.max.bytes
	names        config.PrincipalRules // of clients with certificates
	rackAware    bool                  // replica.selector.class: consumers are directed to a replica in their rack
	stats        counters
	clients      *clientload.Table
	latencies    latencies
	producerIDs  producerIDs
	authn        *authn.Authenticator
	limiter      *quota.Limiter
	ready        readyConns
	readErrors   logGate
	refusals     logGate  // of clients that do not speak the protocol of their listener
	suspects     suspects // partitions whose fetches are not streamed

	admission sync.Mutex // held while a connection is admitted; taken before mu; guards noneIdle
	noneIdle  int64      // when makeRoom last found no idle connection

	mu       sync.Mutex // guards the rest
	conns    map[*conn]struct{}
	perIP    map[string]int
	pending  pendingConns
	serving  []Listener
	closed   bool
	full     bool           // the refusal of connections has been logged
	evicting bool           // the closing of idle connections has been logged
	wg       sync.WaitGroup // connections, and the reader of the provider's keys
}

// ErrServerClosed is returned by Serve after Shutdown.
var ErrServerClosed = errors.New("kafka server closed")

// New creates a server. It accepts no connections until Serve.
func New(d Deps, l Limits) (*Server, error) {
	if d.Logger == nil || d.Config == nil {
		return nil, errors.New("create kafka server: logger and config are required")
	}
	l = l.withDefaults()
	if d.Started.IsZero() {
		d.Started = time.Now()
	}
	s := &Server{deps: d, limits: l,
		clusterView: clusterView{nodeID: d.NodeID, meta: d.Meta, cluster: d.Cluster, given: d.Config.StaticKafka(), log: d.Logger},
		chunkBudget: newBudget(l.ChunkBytes), frameBudget: newBudget(l.FrameBytes), largeBudget: newBudget(l.LargeFrameBytes),
		fetchBudget: newBudget(l.FetchBytes), recompressor: newRecompressor(l), validator: newValidator(l, d.Logger),
		timesTurn: newBudget(1),
		sessions:  newFetchSessions(0, d.Budgets.Of(budget.FetchSessions)), producerIDs: newProducerIDs(), conns: map[*conn]struct{}{}, perIP: map[string]int{}}
	s.lanes = newLanes(l.FetchBytes)
	s.shared = newSharedCache(s.fetchBudget)
	keptBytes.Store(l.scale(keptPerClass))
	s.limiter, s.clients = quota.New(), clientload.New(time.Now())
	s.buildParts()
	given := func(name string) int64 { return config.BrokerInt(name, config.Layers{Static: s.given}) }
	s.fetchMax, s.sessions.max = given(config.FetchMaxBytes), int(given(config.FetchSessionSlots))
	var err error
	if s.names, err = config.ParsePrincipalRules(config.BrokerString(config.SSLPrincipalRules, config.Layers{Static: s.given})); err != nil {
		return nil, fmt.Errorf("%s: %w", config.SSLPrincipalRules, err)
	}
	s.rackAware = selectsByRack(config.BrokerString(config.ReplicaSelector, config.Layers{Static: s.given}))
	s.now.Store(time.Now().UnixNano())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if err := s.startAuthenticator(); err != nil {
		s.cancel()
		return nil, err
	}
	if d.Replicas != nil { // send produce responses together, after all waiters of a commit or a follower's ack have been notified
		d.Replicas.OnCommitted(s.ready.flush)
	}
	return s, nil
}

// Serve accepts connections on all listeners until Shutdown, when it returns ErrServerClosed, or until one listener fails.
func (s *Server) Serve(listeners ...Listener) error {
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		return ErrServerClosed
	}
	s.serving = append(s.serving, listeners...)
	s.mu.Unlock()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	go s.janitor(ctx)
	errs := make(chan error, len(listeners))
	for i := range listeners {
		go func() { errs <- s.accept(&listeners[i]) }()
	}
	err := <-errs
	for i := range listeners {
		_ = listeners[i].Net.Close() // ends the other accept loops; already closed after Shutdown
	}
	for range len(listeners) - 1 {
		<-errs
	}
	return err
}

// accept runs the accept loop of one listener.
func (s *Server) accept(l *Listener) error {
	var backoff time.Duration
	for {
		nc, err := l.Net.Accept()
		switch {
		case err == nil:
			backoff = 0
			s.start(l, nc)
		case s.ctx.Err() != nil:
			return ErrServerClosed
		case errors.Is(err, net.ErrClosed):
			return fmt.Errorf("accept on %s: %w", l.Net.Addr(), err)
		default:
			// Out of descriptors, or the connection was reset while queued: retry with a backoff.
			backoff = min(max(2*backoff, time.Millisecond), time.Second)
			s.log.Warn("accept failed", "listener", l.Name, "error", err, "retry_ms", backoff.Milliseconds())
			_ = pause.For(s.ctx, backoff)
		}
	}
}

// start runs a new connection in its own goroutine, or closes it if a connection limit is reached and no other can be closed. The limit for
// all connections does not keep administrators from using the admin socket.
func (s *Server) start(l *Listener, nc net.Conn) {
	host, _, err := net.SplitHostPort(nc.RemoteAddr().String())
	if err != nil {
		host = "" // of a socket that is a file
	}
	s.admission.Lock()
	defer s.admission.Unlock()
	authenticates := l.SASL || l.TLS != nil
	s.displacePending(host, authenticates)
	s.makeRoom(host)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.isFull() && l.Name != AdminListener || s.perIP[host] >= s.limits.MaxPerIP || authenticates && s.pending.full(host) {
		s.stats.refused.Add(1)
		_ = nc.Close() // a failed close needs no handling
		return
	}
	var wait time.Duration
	if im := s.image(); im.HasQuotas() && l.Name != AdminListener {
		var ok bool
		if wait, ok = s.limiter.Connect(im, host, time.Now()); !ok {
			s.stats.refused.Add(1)
			_ = nc.Close()
			return
		}
	}
	c, err := newConn(s, l, nc, host)
	if err != nil {
		s.stats.refused.Add(1)
		_ = nc.Close()
		return
	}
	c.throttleConnect(wait)
	s.stats.accepted.Add(1)
	s.conns[c] = struct{}{}
	s.perIP[host]++
	if authenticates {
		s.pending.add(c)
	}
	s.wg.Add(1)
	go func() {
		defer s.wg.Done()
		err := c.run()
		s.gone(c, err)
	}()
}

// isFull reports whether the connection limit is reached. It logs the first refusal, and logs again only after a tenth of the connections
// have closed. The caller holds mu.
func (s *Server) isFull() bool {
	n, most := len(s.conns), s.limits.MaxConnections
	switch {
	case n >= most && !s.full:
		s.full = true
		s.log.Warn("too many connections: refusing new ones", "connections", n)
	case (s.full || s.evicting) && n <= most-(most+9)/10:
		s.full, s.evicting = false, false
		s.log.Info("accepting connections again", "connections", n)
	}
	return n >= most
}

// gone unregisters a connection that has ended.
func (s *Server) gone(c *conn, err error) {
	s.mu.Lock()
	delete(s.conns, c)
	if s.perIP[c.host]--; s.perIP[c.host] <= 0 {
		delete(s.perIP, c.host)
	}
	s.pending.remove(c)
	s.isFull()
	s.mu.Unlock()
	s.stats.countRefusal(err)
	close(c.gone)
	var tlsFailed *transport.HandshakeError
	if errors.As(err, &tlsFailed) || errors.Is(err, errTLSOnPlain) || loginFailed(err) {
		s.stats.closed.Add(1)
		if s.refusals.allow(s.now.Load()) { // an operator who sets up clients looks for the reason here
			s.log.Warn("client refused", "peer", c.host, "listener", c.listener, "error", err)
		}
	} else if clientsFault(err) {
		s.stats.closed.Add(1)
		s.log.Debug("connection closed", "peer", c.host, "client", printable(c.req.clientName()), "error", err)
	}
}

// Shutdown stops accepting, lets requests in progress finish for about a second, or until ctx ends, closes all connections and waits for them.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	listeners := s.serving
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	s.cancel()
	s.shared.Close()
	for i := range listeners {
		_ = listeners[i].Net.Close() // already closed if Serve has returned
	}
	for _, c := range conns {
		c.end(errServerStops)
	}
	done := make(chan struct{})
	go func() {
		s.wg.Wait()
		close(done)
	}()
	select {
	case <-done:
	case <-ctx.Done():
		for _, c := range conns {
			c.endWithin(0, errServerStops)
		}
		<-done
	}
	return nil
}

// clientsFault reports whether a connection ended because of a client error, rather than a normal close by either side.
func clientsFault(err error) bool {
	for _, e := range []error{errFrameSize, errHeader, errUnknownKey, errVersion, wire.ErrBody, wire.ErrBodyTooBig, errNoHeader, errStalled,
		errNoMemory, errResponseTooBig, errAcksZero, errNoTurn} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}
