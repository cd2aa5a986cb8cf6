package node

import (
	"context"
	"os"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/remote/mirror"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/server/monitoring"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// speedupVariable shortens the intervals of mirrors for tests with real processes. It is no setting, because it weakens X12.
const (
	speedupVariable = "CHRONIK_TEST_MIRROR_SPEEDUP"
	maxSpeedup      = 100
)

// mirrors is this node's part in the cluster's mirrors.
type mirrors struct {
	sources  *source.Pool
	offsets  *group.CopyClient
	fetcher  *fetcher.Fetcher
	director *mirror.Director
	speedup  int
}

// buildMirrors creates what copies the partitions that this node leads, and what directs the mirrors while it is the controller.
func (n *Node) buildMirrors() {
	m := &n.mirrors
	m.speedup = n.speedup(speedupVariable, "mirrors")
	m.sources = source.NewPool(source.Options{Dir: n.c.MirrorLogins(), AnyMode: slices.Contains(n.c.Insecure, "key"), Logger: n.logger})
	m.offsets = &group.CopyClient{NodeID: n.id.NodeID, Coordinator: n.groups, Image: n.meta.Image, Mesh: n.mesh}
	m.offsets.Serve()
	m.fetcher = fetcher.New(fetcher.Options{NodeID: n.id.NodeID, Image: n.meta.Image, Replicas: n.replicas, Mesh: n.mesh, Controller: n.client,
		Sources: m.sources, MemoryBytes: int(fetcher.DefaultMemoryBytes * n.memory.Share), Upload: n.hurryUpload, Logger: n.logger})
	m.director = mirror.New(mirror.Options{NodeID: n.id.NodeID, Controller: n.controller.Mirrors, Sources: m.sources, Mesh: n.mesh, Leaders: m.fetcher,
		Offsets: m.offsets, Usage: n.broker.Usage, MaxBatchBytes: n.replicas.MaxBatchBytes(), EnforcesACLs: func() bool { return n.kafka.EnforcesACLs() },
		OpenWithoutACL: func() bool { return n.kafka.OpenWithoutACL() }, Speedup: m.speedup, Logger: n.logger})
	m.director.Serve()
	n.meta.Subscribe(m.director.Apply)
	n.meta.SubscribeRole(m.director.Lead)
}

// hurryUpload does nothing on a node without [store].
func (n *Node) hurryUpload(id partition.ID) {
	if n.remote.uploads != nil {
		n.remote.uploads.Hurry(id)
	}
}

// startMirrors needs the Kafka server, which creates the topic of the offsets.
func (n *Node) startMirrors() {
	m := &n.mirrors
	m.offsets.CreateWith(n.kafka.CreateOffsetsTopic)
	n.onStop("sources", func(context.Context) error {
		m.sources.Close()
		return nil
	})
	n.run("mirror partitions", m.fetcher.Run)
	n.run("mirrors", m.director.Run)
}

func (m *mirrors) metrics() monitoring.Mirrors {
	return monitoring.Mirrors{Gauges: m.director.Gauges, Totals: m.fetcher.Totals}
}

// speedup returns the factor in a variable for tests, or 1.
func (n *Node) speedup(variable, subject string) int {
	value, set := os.LookupEnv(variable)
	if !set || n.o.Embedded {
		return 1
	}
	speedup, err := strconv.Atoi(value)
	if err != nil || speedup < 1 || speedup > maxSpeedup {
		n.logger.Warn("ignoring a variable that is not a number from 1 to 100", "variable", variable)
		return 1
	}
	n.logger.Warn("the intervals of "+subject+" are shortened for a test", "variable", variable, "speedup", speedup)
	return speedup
}
