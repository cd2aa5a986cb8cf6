package kafkaserver

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/cluster/broker"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/server/clientload"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Handlers are methods of the types in this file, and of coordinatorFinder. Only those that move records, describe where they are, or set up
// a connection belong to Server. Fields with the names of Deps are documented there.

// groupAPIs serves the requests to the coordinator of classic, consumer and share groups.
type groupAPIs struct {
	clusterView
	guard         *guard
	groups        *group.Coordinator
	offsets       func(context.Context, *metadata.Image) (map[uuid.UUID][]broker.Offsets, error)
	commitLatency *histogram
}

// txnAPIs serves the requests about transactions and producer IDs.
type txnAPIs struct {
	clusterView
	guard          *guard
	creator        *topicCreator
	groups         *group.Coordinator
	txns           *txn.Coordinator
	txnClient      *txn.Client
	txnEnds        *txn.Participant
	replicas       *replica.Set
	clock          *clock.Clock
	leaderOf       func(topic string, index, currentEpoch int32) (*replica.Replica, error)
	nextProducerID func(context.Context) (int64, error)
}

// adminAPIs serves Kafka's requests that change or describe topics, settings, ACLs, users, quotas and voters.
type adminAPIs struct {
	clusterView
	guard      *guard
	controller *controller.Controller
	limiter    *quota.Limiter
	clusterID  string
}

// operatorAPIs serves Chronik's own requests to the controller: about nodes, operations, the trash, rollbacks, mirrors and backups.
type operatorAPIs struct {
	clusterView
	guard      *guard
	controller *controller.Controller
	limiter    *quota.Limiter
	clock      *clock.Clock
	mirrors    Mirrors
	backups    Backups
	restores   Restores
	claims     *owner.ClaimRunner
	forgetter  *owner.Forgetter
}

// nodeAPIs serves the requests about this node and its disk, which need no controller.
type nodeAPIs struct {
	clusterView
	guard                       *guard
	clusterID                   string
	config                      *config.Config
	replicas                    *replica.Set
	store                       *partition.Store
	budgets                     *budget.Set
	storeStatus                 StoreStatus
	certs                       *certs.Source
	started                     time.Time
	mirrorSpeedup, storeSpeedup int
	peers                       func() []chronikapi.Peer
	troubles                    func() []chronikapi.Trouble
	stats                       func() Stats
	latencies                   func() []chronikapi.Latency
	syncLatency                 func() chronikapi.Latency
	clients                     *clientload.Table
	connections                 func([]*conn) []*conn

	encodingImage chan struct{} // bound 1: held while an image is encoded for a client
	summing       chan struct{} // bound 1: held while a partition's checksum is computed for a client
}

// buildParts creates the parts of a new server, each with only what it uses.
func (s *Server) buildParts() {
	d, v := &s.deps, s.clusterView
	s.guard = &guard{clusterView: v, now: &s.now}
	s.creator = &topicCreator{clusterView: v, guard: s.guard, controller: d.Controller, client: d.Client, limiter: s.limiter}
	s.finder = &coordinatorFinder{clusterView: v, creator: s.creator, groups: d.Groups, txns: d.Txns}
	s.group = &groupAPIs{clusterView: v, guard: s.guard, groups: d.Groups, offsets: d.Offsets, commitLatency: &s.latencies.commit}
	s.txn = &txnAPIs{clusterView: v, guard: s.guard, creator: s.creator, groups: d.Groups, txns: d.Txns, txnClient: d.TxnClient, txnEnds: d.TxnEnds,
		replicas: d.Replicas, clock: d.Clock, leaderOf: s.leaderOf, nextProducerID: s.NextProducerID}
	s.admin = &adminAPIs{clusterView: v, guard: s.guard, controller: d.Controller, limiter: s.limiter, clusterID: d.ClusterID}
	s.operator = &operatorAPIs{clusterView: v, guard: s.guard, controller: d.Controller, limiter: s.limiter, clock: d.Clock,
		mirrors: d.Mirrors, backups: d.Backups, restores: d.Restores, claims: d.Claims, forgetter: d.Forgetter}
	s.node = &nodeAPIs{clusterView: v, guard: s.guard, clusterID: d.ClusterID, config: d.Config, replicas: d.Replicas, store: d.Store,
		storeStatus: d.StoreStatus, certs: d.Certs, started: d.Started, mirrorSpeedup: d.MirrorSpeedup, storeSpeedup: d.StoreSpeedup,
		peers: d.Peers, troubles: s.Troubles, stats: s.Stats, latencies: s.Latencies, syncLatency: d.SyncLatency, clients: s.clients, connections: s.connections,
		budgets:       d.Budgets,
		encodingImage: make(chan struct{}, 1), summing: make(chan struct{}, 1)}
}

// handlers returns the part of a server that has the type H. It panics if H is missing here, which any test of its APIs detects.
func handlers[H any](s *Server) H {
	for _, part := range [...]any{s, s.group, s.txn, s.finder, s.admin, s.operator, s.node} {
		if h, ok := part.(H); ok {
			return h
		}
	}
	panic(fmt.Sprintf("kafkaserver: the server has no part of type %T", *new(H)))
}
