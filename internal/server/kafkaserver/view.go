package kafkaserver

import (
	"log/slog"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// clusterView is what this node knows about the cluster, and its logger. Server and its parts each embed a copy; the fields never change.
type clusterView struct {
	nodeID  int32
	meta    *metalog.Log
	cluster Cluster           // nil on a single node
	given   map[string]string // the Kafka settings this node was started with
	log     *slog.Logger
}

// image returns the committed metadata image, from which requests are answered.
func (v *clusterView) image() *metadata.Image { return v.meta.Image() }

// finalized reports whether the cluster has reached a metadata.version.
func (v *clusterView) finalized(metadataVersion int32) bool {
	return v.image().Cluster().MetadataVersion >= metadataVersion
}

// hasTransactions reports whether the cluster supports transactions. During an upgrade it does not yet.
func (v *clusterView) hasTransactions() bool {
	return v.image().Cluster().MetadataVersion >= txn.MetadataVersion
}

// layers returns the configuration layers of a topic's settings, or of this broker's for "".
func (v *clusterView) layers(im *metadata.Image, topic string) config.Layers {
	return controller.Layers(im, v.given, v.nodeID, topic)
}

// brokerLayers returns the configuration layers of this broker's settings.
func (v *clusterView) brokerLayers(im *metadata.Image) config.Layers {
	return controller.Layers(im, v.given, v.nodeID, "")
}

// forwards reports whether there are other nodes that may be the controller.
func (v *clusterView) forwards() bool { return v.cluster != nil }

// cutOff reports whether this node has been without a controller for so long that others may lead its partitions.
func (v *clusterView) cutOff() bool { return v.forwards() && v.cluster.Isolated() }

// leaderServes reports whether clients may be directed to a leader: it is live, and is not this node while it is isolated.
func (v *clusterView) leaderServes(im *metadata.Image, id int32) bool {
	return id != metadata.NoLeader && live(im, id) && !(id == v.nodeID && v.cutOff())
}
