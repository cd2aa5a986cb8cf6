package node

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/admission"
	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/cluster/membership"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/storage"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/server/kafkaserver"
	"github.com/chronik-io/chronik/internal/server/monitoring"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// openStore recovers the node WAL and all partitions.
func (n *Node) openStore() error {
	store, err := partition.OpenStore(partition.StoreOptions{
		FS:           n.disk,
		Dir:          n.c.DataDir,
		WAL:          wal.Options{MaxBytes: n.c.WALBytes, RingBytes: n.memory.WALRing, MaxPendingBytes: n.memory.WALPending, OnFatal: n.fatal, Logger: n.logger.With("log", "wal")},
		MinFreeBytes: uint64(n.c.MinFreeBytes),
		CopyOnWrite:  vfs.CopiesOnWrite(n.c.DataDir) || vfs.CopiesOnWrite(filepath.Join(n.c.DataDir, datadir.WAL)),
		Logger:       n.logger, MaxOpenSegments: n.fds.Segments,
		RetentionInterval: n.duration(config.RetentionCheckMs),
		Now:               n.clock.Now,
		ExpiryMs:          n.expiryMs,
		MaxIndexBytes:     n.memory.Index,
		ProducerBudget:    n.budgets.Of(budget.ProducerIDs),
	})
	if err != nil {
		return fmt.Errorf("recover partitions: %w", n.withHint(err))
	}
	n.store = store
	n.onStop("partitions", n.closeStore)
	return nil
}

// openMetadata recovers the metadata log and starts the election if this node has no peers. A claim that is committed before the log runs
// is queued.
func (n *Node) openMetadata() error {
	self := n.self()
	transport := peer.MetalogTransport(n.mesh)
	meta, err := metalog.Open(metalog.Options{
		FS:   n.disk,
		Dir:  filepath.Join(n.c.DataDir, datadir.Metadata),
		Self: self, Boot: n.id.Boot, Nonce: n.nonce, HistoryBytes: n.fds.HistoryBytes, TailBytes: n.memory.MetadataTail,
		Genesis:   n.genesis.Log(),
		Transport: transport,
		OnHalt:    n.fatal,
		Logger:    n.logger,
	})
	if err != nil {
		return fmt.Errorf("recover metadata: %w", n.withHint(err))
	}
	n.meta = meta
	if n.certs != nil {
		n.certs.FollowCluster(func() bool { return !n.single() })
	}
	n.onStop("metadata log", func(context.Context) error { return meta.Close() })
	transport.Deliver(meta.Deliver)
	n.nodes = admission.NewNodes(n.id.NodeID, n.genesis, meta, n.mesh)
	n.guard = admission.NewGuard(n.nodes, n.runs)
	n.detector = broker.NewDetector(broker.DetectorOptions{Self: self, Log: meta, Mesh: n.mesh, Suspected: n.suspected, Logger: n.logger})
	if !n.single() {
		return nil // the node must not vote before it can follow
	}
	return n.startElection()
}

// startElection starts Raft. Its first configuration is the genesis, which is the same on every founder; nodes that joined later have none.
func (n *Node) startElection() error {
	self := n.self()
	member := membership.Member{NodeID: self.NodeID, DiskID: self.DiskID, Address: n.advertised().Raft, Voter: true}
	founders := []membership.Member{member}
	switch {
	case !n.founded():
		founders, member.Voter = nil, false // the leader adds it
	case len(n.genesis.Founders) > 1:
		founders = founders[:0]
		for _, f := range n.genesis.Founders {
			founders = append(founders, membership.Member{NodeID: f.NodeID, DiskID: f.DiskID, Address: f.Raft, Voter: true})
		}
	}
	var err error
	n.members, err = membership.Open(membership.Options{
		Dir:       filepath.Join(n.c.DataDir, datadir.Raft),
		ClusterID: n.id.ClusterID,
		Self:      member,
		BootNonce: n.nonce,
		Founders:  founders,
		Listener:  n.nodeListener("raft", n.ports.raft),
		Dial:      n.nodeDialer("raft"),
		Addresses: n.raftAddresses,
		OnClaim:   func(c membership.Claim) { n.meta.Claimed(c.Term, n.ballot()) },
		OnFatal:   n.electionFatal,
		Logger:    n.logger,
	})
	if err != nil {
		return fmt.Errorf("start election: %w", n.withHint(err))
	}
	n.onStop("election", func(context.Context) error { return n.members.Close() })
	n.detector.SetMembership(n.members)
	n.guard.SetElection(n.members)
	return nil
}

// ballot returns the ballot of this process, without a term.
func (n *Node) ballot() metalog.Ballot { return metalog.Ballot{Member: n.self(), Nonce: n.nonce} }

// build creates the components on top of the two logs and subscribes them to the metadata, in the order in which they must see a change.
func (n *Node) build(context.Context) error {
	n.controller = controller.New(controller.Options{Log: n.meta, History: n.meta, NodeID: n.id.NodeID, Static: n.static, Closed: n.c.BeginsClosed(), Quorum: n.meta, Inspect: admission.Inspect(n.mesh),
		HandOver: func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
			return n.broker.HandOver(ctx, leader, moves)
		},
		UsageOf: func(ctx context.Context, id int32, partitions []controller.PartitionID) (controller.Usage, error) {
			return n.broker.UsageOf(ctx, id, partitions)
		},
		StepDown: func(ctx context.Context) { n.detector.HandOver(ctx, "this node leaves the cluster") },
		Usage:    func(ctx context.Context, broker int32) (controller.Usage, error) { return n.broker.Usage(ctx, broker) },
		Clock:    n.clock,
		Budgets:  n.budgets,
		Liveness: func() controller.Liveness { return n.sessions.Liveness() },
		Logger:   n.logger})
	n.incarnation = session.Incarnation(n.nonce)
	n.replicas = replica.NewSet(replica.Options{
		NodeID:      n.id.NodeID,
		Incarnation: n.incarnation,
		Store:       n.store,
		Settings:    n.topicSetting,
		WriteOnce:   n.c.WriteOnce,
		Open:        n.mesh.Open,
		ChangeISR: func(ctx context.Context, changes []metadata.ISRChange) ([]error, error) {
			return n.client.ChangeISR(ctx, changes)
		},
		Donate: func(ctx context.Context, node int32, q *replica.MendRequest) (replica.MendAnswer, error) {
			return n.broker.Donate(ctx, node, q)
		},
		Compare: func(ctx context.Context, node int32, x *replica.Range) (replica.Comparison, error) {
			return n.broker.Compare(ctx, node, x)
		},
		Now:     n.clock.Now,
		Fatal:   n.fatal,
		Retried: n.refreshCoordinators,
		Logger:  n.logger,
	})
	n.buildShareState()
	n.groups = group.New(n.groupConfig(), storage.Log{Topic: group.TopicName, Metadata: n.meta, Replicas: n.replicas, Store: n.store, Confirmed: func() bool { return n.broker.Confirmed() }})
	n.groupLeadership = storage.NewLeadership(group.TopicName, n.replicas, n.groups, n.groups.TopicsChanged)
	n.buildTransactions()
	n.followCleanerSettings()
	n.meta.Subscribe(n.replicas.Apply)
	n.meta.Subscribe(n.controller.Apply)
	n.meta.Subscribe(controller.NewMeter(n.id.NodeID, n.budgets, n.meta.Image()).Apply)
	n.meta.SubscribeRole(n.controller.Lead)
	n.meta.Subscribe(n.groups.Apply)
	n.meta.Subscribe(n.groupLeadership.Apply)
	n.meta.Subscribe(n.txnLeadership.Apply)
	n.meta.Subscribe(n.shareLeadership.Apply)
	n.meta.SubscribeRole(func(leads bool, epoch uint64) {
		n.logger.Info("controller role changed", "leads", leads, "epoch", epoch)
	})
	n.meta.Subscribe(n.nodes.Apply)
	n.buildBroker()
	n.buildMirrors()
	n.buildRemote()
	n.buildCopies()
	return nil
}

// refreshCoordinators tells the coordinators which partitions of their topics this node leads now, without a new image.
func (n *Node) refreshCoordinators() {
	im := n.meta.Image()
	n.groupLeadership.Refresh(im)
	n.txnLeadership.Refresh(im)
	n.shareLeadership.Refresh(im)
}

// buildTransactions creates the transaction coordinator and the components that partition leaders use for transactions.
func (n *Node) buildTransactions() {
	ms := n.duration
	n.txnEnds = &txn.Participant{NodeID: n.id.NodeID, Replicas: n.replicas, Groups: n.groups, Image: n.meta.Image, Mesh: n.mesh, Clock: n.clock}
	n.txns = txn.New(txn.Options{
		Config: txn.Config{
			MaxTimeout:   ms(config.TransactionMaxTimeoutMs),
			IDExpiration: ms(config.TransactionIDExpirationMs),
			Budget:       n.budgets.Of(budget.TransactionalIDs),
			Logger:       n.logger,
		},
		Log:           storage.Log{Topic: txn.TopicName, Metadata: n.meta, Replicas: n.replicas, Store: n.store, Confirmed: func() bool { return n.broker.Confirmed() }},
		Image:         n.meta.Image,
		Clock:         n.clock,
		SendMarkers:   n.txnEnds.Send,
		NewProducerID: func(ctx context.Context) (int64, error) { return n.kafka.NextProducerID(ctx) },
	})
	n.txnClient = &txn.Client{NodeID: n.id.NodeID, Coordinator: n.txns, Image: n.meta.Image, Mesh: n.mesh}
	n.txnLeadership = storage.NewLeadership(txn.TopicName, n.replicas, n.txns, nil)
	n.txnEnds.Serve()
	n.txnClient.Serve()
}

// buildBroker creates what this node needs as a broker, and as the controller of the other brokers.
func (n *Node) buildBroker() {
	n.sessions = session.NewSessions(session.SessionsOptions{Controller: n.controller, Ended: n.detector.Ended, Former: func() int32 { return n.client.Former() },
		Silent: n.detector.Silent, SilentToMajority: n.detector.SilentToMajority, Followed: n.detector.Followed,
		Leads: func(term uint64) bool {
			st := n.meta.Status()
			return st.Role >= metalog.RoleOpening && st.Ballot.Term == term
		},
		HandOver: func(reason string) { n.detector.HandOver(context.Background(), reason) }, Logger: n.logger})
	n.meta.Subscribe(n.sessions.Follow)
	n.meta.SubscribeRole(n.sessions.Lead)
	n.client = controllerclient.New(controllerclient.Options{Log: n.meta, Incarnation: n.incarnation, Mesh: n.mesh, Controller: n.controller,
		Sessions: n.sessions, Followed: n.detector.Followed, Logger: n.logger})
	n.client.Serve()
	n.broker = broker.New(broker.Options{NodeID: n.id.NodeID, Incarnation: n.incarnation, DataDir: n.c.DataDir, Log: n.meta, Client: n.client, Replicas: n.replicas,
		Mesh: n.mesh, Detector: n.detector, DiskFull: n.store.NoSpace, WALBlocked: n.store.WALBlocked, Disk: []broker.CommitLog{n.store, n.meta}, Interrupt: n.store.Interrupt, Changed: n.refreshCoordinators, Logger: n.logger,
		MinFreeBytes: n.c.MinFreeBytes, StoreFaults: func() (lacks, fails bool) { return n.remote.status.Faults() }})
}

// startMetadata loads the recovered image, connects to the other nodes, and registers this process as a new incarnation of the broker.
// Every partition that it leads gets a new leader epoch.
func (n *Node) startMetadata(ctx context.Context) error {
	if err := n.replicas.Load(n.meta.Image()); err != nil {
		return fmt.Errorf("load replicas: %w", err)
	}
	n.meta.Start()
	if err := n.meta.AwaitBoot(ctx); err != nil {
		return fmt.Errorf("record this start: %w", err)
	}
	n.broker.Serve()
	n.join()
	if n.members == nil {
		if err := together(n.startElection); err != nil { // electionFatal may end the goroutine
			return err
		}
	}
	n.run("failover", n.detector.WatchLeader)
	n.run("members", n.alignElection)
	return n.register(ctx)
}

// alignElection keeps Raft's configuration in sync with the members in the metadata.
func (n *Node) alignElection(ctx context.Context) error {
	address := func(im *metadata.Image, node int32) string { return n.nodes.Address(im, node, metadata.ListenerRaft) }
	return n.members.Follow(ctx, n.meta, address, func(m membership.Member) bool {
		p := n.mesh.Peer(m.NodeID)
		return p.Out && p.Hello.Member.DiskID == m.DiskID
	})
}

// serve starts the background work and then accepts clients.
func (n *Node) serve(ctx context.Context) error {
	n.startClock(ctx)
	n.run("store", n.store.Run)
	n.run("replicas", n.replicas.Run)
	n.run("share state", n.shareState.Coordinator.Run)
	n.run("groups", n.groups.Run)
	n.run("transactions", n.txns.Run)
	n.run("space", n.space.Run)
	if !n.o.Embedded {
		n.run("ballast", func(ctx context.Context) error { return n.ballast.Run(ctx, uint64(n.c.MinFreeBytes)) })
		n.run("memory", n.memory.Watch)
	}
	n.run("controller", n.controller.Run)
	n.run("sessions", n.sessions.Run)
	n.run("heartbeats", n.broker.Run)
	n.run("applied", n.broker.ReportApplied)
	n.startShareQueues()
	if err := n.startKafka(); err != nil {
		return err
	}
	n.startMirrors()
	n.startRemote()
	n.answerSurveys()
	n.onStop("leadership", n.broker.Resign)
	n.client.ServeAdmin(n.kafka.ServeForwarded)
	return n.broker.Enter(ctx)
}

// run starts background work. Its failure is fatal, because the node depends on it.
func (n *Node) run(name string, work func(context.Context) error) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		err := work(ctx)
		if err != nil && ctx.Err() == nil {
			n.fatal(fmt.Errorf("%s: %w", name, err))
		}
		done <- err
	}()
	n.onStop(name, func(context.Context) error {
		cancel()
		if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
			return err
		}
		return nil
	})
}

// cluster implements kafkaserver.Cluster.
type cluster struct {
	*broker.Broker
	*broker.Detector
}

func (n *Node) startKafka() error {
	server, err := kafkaserver.New(kafkaserver.Deps{
		NodeID: n.id.NodeID, ClusterID: n.id.ClusterID, Config: n.c, Clock: n.clock, Meta: n.meta, Controller: n.controller,
		Replicas: n.replicas, Store: n.store, Groups: n.groups, Offsets: n.broker.Offsets, Txns: n.txns, TxnClient: n.txnClient, TxnEnds: n.txnEnds, Logger: n.logger, Started: n.o.Started, SyncLatency: n.disk.SyncLatency, Peers: n.guard.States, Cluster: cluster{n.broker, n.detector}, Client: n.client,
		Shares: n.shares, Stored: n.remote.reads, Mirrors: n.mirrors.director, Restores: n.remote.restores.director, Backups: n.remote.backups, Claims: n.remote.claims, Forgetter: n.remote.forgetter, StoreStatus: n.remote.status, Certs: n.certs, Troubles: []func() []chronikapi.Trouble{n.broker.Troubles, n.sessions.Troubles, n.clock.Troubles, n.replicas.Troubles, n.walTroubles},
		MirrorSpeedup: n.mirrors.speedup, StoreSpeedup: n.remote.speedup,
		Budgets: n.budgets,
	}, n.limits())
	if err != nil {
		return err
	}
	n.kafka = server
	n.shareState.CreateWith(server.CreateShareStateTopic)
	var listeners []kafkaserver.Listener
	for i, l := range n.c.Listeners() {
		if err := n.notReady[i].Stop(context.Background()); err != nil {
			return err
		}
		listeners = append(listeners, kafkaserver.Listener{Name: l.Name, Net: n.ports.clients[i], TLS: n.clientTLS(l.Protocol), SASL: l.Protocol.SASL()})
	}
	if l := n.adminSocket(); l != nil {
		listeners = append(listeners, kafkaserver.Listener{Name: kafkaserver.AdminListener, Net: l})
	}
	go func() {
		err := server.Serve(listeners...)
		if !errors.Is(err, kafkaserver.ErrServerClosed) {
			n.fatal(fmt.Errorf("kafka port: %w", err))
		}
	}()
	n.onStop("kafka port", server.Shutdown)
	return nil
}

// startHTTP opens the HTTP port, unless it is disabled. The port answers before the node serves, so that a long recovery can be observed.
func (n *Node) startHTTP() {
	if n.ports.http == nil {
		return
	}
	limits := monitoring.Limits{Topics: n.c.MetricsMaxTopics, Groups: n.c.MetricsMaxGroups}
	sources := func() *monitoring.Sources {
		if n.ready() != nil {
			return nil
		}
		return &monitoring.Sources{NodeID: n.c.NodeID, Certs: n.certs, Kafka: n.kafka, Metadata: n.meta, Replicas: n.replicas, Store: n.store,
			Groups: n.groups, Shares: n.shares, Mirrors: n.mirrors.metrics(), Remote: n.remote.status.Last(), Leaders: n.broker, ReadyMs: n.readyMs,
			Budgets: n.budgets}
	}
	inSync := monitoring.InSync(n.c.NodeID, func() *metadata.Image { return n.meta.Image() })
	metrics := monitoring.Metrics(n.disk, sources, n.space.Free, limits)
	n.publishFindings(metrics)
	h := monitoring.Serve(n.ports.http, metrics, n.healthy, n.inService, inSync, n.c.HTTPProfiles, n.logger)
	n.onStop("http port", h.Stop)
}

// setting returns the value of a broker setting with which this node was started.
func (n *Node) setting(name string) int64 {
	return config.BrokerInt(name, config.Layers{Static: n.static})
}

// topicSetting returns the effective value of a topic's setting: the topic's own value, the broker's, or the default.
func (n *Node) topicSetting(im *metadata.Image, topic, name string) string {
	layers := controller.Layers(im, n.static, n.id.NodeID, topic)
	if config.TopicSetting(name) != nil {
		return config.TopicString(name, layers)
	}
	return config.BrokerString(name, layers)
}

// groupConfig returns the group settings. Limits without a Kafka setting keep the coordinator's defaults.
func (n *Node) groupConfig() group.Config {
	ms := n.duration
	return group.Config{
		MinSessionTimeout:     ms(config.GroupMinSessionTimeoutMs),
		MaxSessionTimeout:     ms(config.GroupMaxSessionTimeoutMs),
		InitialRebalanceDelay: ms(config.GroupInitialRebalanceDelayMs),
		MaxGroupSize:          int(n.setting(config.GroupMaxSize)),
		OffsetMetadataMax:     int(n.setting(config.OffsetMetadataMaxBytes)),
		OffsetsRetention:      time.Duration(n.setting(config.OffsetsRetentionMinutes)) * time.Minute,
		RetentionCheck:        ms(config.OffsetsRetentionCheckMs),
		CommitTimeout:         ms(config.OffsetsCommitTimeoutMs),
		Budget:                n.budgets.Of(budget.Groups),
		MaxMessageBytes: func() int {
			return int(config.TopicInt(config.MaxMessageBytes, controller.Layers(n.meta.Image(), n.static, n.id.NodeID, group.TopicName)))
		},
		Settings: func(im *metadata.Image, id string) config.Group {
			return controller.GroupSettings(im, n.static, n.id.NodeID, id)
		},
		Clock:      n.clock,
		ShareState: n.shareState,
		Image:      n.meta.Image,
		Logger:     n.logger,
	}
}

// limits returns the configured connection limits. Where Kafka has no limit by default, the server's own default applies.
func (n *Node) limits() kafkaserver.Limits {
	given := func(name string) int {
		if _, ok := n.static[name]; !ok {
			return 0
		}
		return int(n.setting(name))
	}
	return kafkaserver.Limits{
		RequestMaxBytes: given(config.SocketRequestMaxBytes),
		MaxConnections:  given(config.MaxConnections),
		MaxPerIP:        given(config.MaxConnectionsPerIP),
		Descriptors:     n.fds.Clients,
		MemoryShare:     n.memory.Share,
		IdleTimeout:     time.Duration(given(config.ConnectionsMaxIdleMs)) * time.Millisecond,
		SessionLifetime: time.Duration(given(config.ConnectionsMaxReauthMs)) * time.Millisecond,

		LoginFailureDelay: time.Duration(given(config.FailedAuthenticationDelayMs)) * time.Millisecond,
	}
}
