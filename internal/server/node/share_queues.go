package node

import (
	"sync"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	// sharePartitions is the limit of share partitions on a node with enough memory.
	sharePartitions = 20_000
	// These bound the groups whose settings are cached.
	cachedShareGroups = 256
	maxCachedGroupID  = 1024
)

// startShareQueues starts what serves the share consumers of the partitions that this node leads.
func (n *Node) startShareQueues() {
	n.shares = share.New(share.Options{
		Replicas: n.replicas, Image: n.meta.Image, State: n.shareState, Confirmed: n.broker.Confirmed, Logger: n.logger,
		Stored:        n.storedForShares(),
		Settings:      n.shareSettings(),
		SessionBudget: n.budgets.Of(budget.FetchSessions),
		MaxSessions:   int(n.setting(config.ShareMaxSessions)),
		MaxPartitions: int(sharePartitions * n.memory.Share),
	})
	n.run("share partitions", n.shares.Run)
}

// shareSettings returns a function that resolves the settings of a share group. Every request needs them, so it caches those of one image.
func (n *Node) shareSettings() func(*metadata.Image, string) config.ShareGroup {
	var (
		mu     sync.Mutex
		offset int64
		cached = map[string]config.ShareGroup{}
	)
	return func(im *metadata.Image, group string) config.ShareGroup {
		mu.Lock()
		defer mu.Unlock()
		if im.Offset() != offset || len(cached) > cachedShareGroups {
			offset = im.Offset()
			clear(cached)
		}
		settings, ok := cached[group]
		if !ok {
			settings = controller.GroupSettings(im, n.static, n.id.NodeID, group).Share
			if len(group) <= maxCachedGroupID {
				cached[group] = settings
			}
		}
		return settings
	}
}
