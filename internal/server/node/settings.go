package node

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/resources"
	"github.com/chronik-io/chronik/internal/shellword"
)

// cleanerSettings are the settings of compaction that belong to the node, not to a topic.
type cleanerSettings struct {
	every          time.Duration
	dedupeBytes    int64
	bytesPerSecond int64 // 0 for no limit
}

func cleanerSettingsOf(l config.Layers, m resources.Memory) cleanerSettings {
	s := cleanerSettings{every: config.BrokerDuration(config.CleanerBackoffMs, l), dedupeBytes: config.BrokerInt(config.CleanerDedupeBytes, l)}
	if _, source := config.Broker(config.BrokerSetting(config.CleanerDedupeBytes), l); source == config.SourceDefault {
		s.dedupeBytes = m.Scale(s.dedupeBytes)
	}
	if rate, err := strconv.ParseFloat(config.BrokerString(config.CleanerBytesPerSecond, l), 64); err == nil && rate < math.MaxInt64 {
		s.bytesPerSecond = int64(rate)
	}
	return s
}

// followCleanerSettings gives the cleaner its settings, now and whenever they change in the metadata.
func (n *Node) followCleanerSettings() {
	var current cleanerSettings
	apply := func(im *metadata.Image) {
		s := cleanerSettingsOf(controller.Layers(im, n.static, n.id.NodeID, ""), n.memory)
		if s != current { // a new interval starts anew, so other changes must not set it again
			current = s
			n.store.SetCleanerLimits(s.dedupeBytes, s.bytesPerSecond)
			n.replicas.SetCompactEvery(s.every)
		}
	}
	apply(n.meta.Image())
	n.meta.Subscribe(func(_, cur *metadata.Image, d *metadata.Delta) {
		if slices.ContainsFunc(d.Configs, func(r metadata.Resource) bool { return r.Type == metadata.ResourceBroker }) {
			apply(cur)
		}
	})
}

// duration returns the value of a broker setting in milliseconds with which this node was started.
func (n *Node) duration(name string) time.Duration {
	return config.BrokerDuration(name, config.Layers{Static: n.static})
}

// warnOfSettings logs the settings of this node that have no effect, or none yet. The node must have caught up with the metadata.
func (n *Node) warnOfSettings() {
	im := n.meta.Image()
	warnings := n.c.Warnings(im.Cluster().MetadataVersion >= metadata.EffectiveSettingsVersion)
	if own, set := n.static[config.MinInsyncReplicas]; set {
		if effective := strconv.Itoa(im.MinISR("", math.MaxInt)); own != effective {
			warnings = append(warnings, fmt.Sprintf("%s has no effect: a node's value counts only when the cluster is founded, and the cluster's is %s. "+
				"To change that, run: %s", config.MinInsyncReplicas, effective,
				fmt.Sprintf("chronikctl config set cluster %s", shellword.Quote(config.MinInsyncReplicas+"="+own))))
		}
	}
	for _, w := range warnings {
		n.logger.Warn("started with a setting without effect", "setting", w)
	}
}
