package node

import (
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// sharePartitions is the limit of share partitions on a node with enough memory.
const sharePartitions = 20_000

// startShareQueues starts what serves the share consumers of the partitions that this node leads.
func (n *Node) startShareQueues() {
	n.shares = share.New(share.Options{
		Replicas: n.replicas, Image: n.meta.Image, State: n.shareState, Confirmed: n.broker.Confirmed, Logger: n.logger,
		Settings: func(im *metadata.Image, group string) config.ShareGroup {
			return controller.GroupSettings(im, n.static, n.id.NodeID, group).Share
		},
		MaxSessions:   int(n.setting(config.ShareMaxSessions)),
		MaxPartitions: int(sharePartitions * n.memory.Share),
	})
	n.run("share partitions", n.shares.Run)
}
