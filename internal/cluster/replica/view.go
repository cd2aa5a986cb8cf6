package replica

import (
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// NewView returns a partition's state in an image.
func NewView(im *metadata.Image, topic string, p *metadata.Partition) *core.View {
	v := &core.View{Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, UncleanEpoch: p.UncleanEpoch, ISR: p.ISR, ELR: p.ELR,
		Members: make([]core.Member, 0, len(p.Replicas)), MinISR: im.MinISR(topic, len(p.OriginalReplicas())),
		HandsProducers: im.Cluster().MetadataVersion >= metadata.CompactionVersion, Yields: im.Cluster().MetadataVersion >= metadata.ProgressVersion}
	if p.Mirror != nil || p.Restore != nil {
		v.Mirror = mirrorOf(im.Topic(topic), p)
	}
	for _, id := range p.Replicas {
		m := core.Member{ID: id, Away: true}
		if b := im.Broker(id); b != nil {
			m.BrokerEpoch, m.Away = b.Epoch, b.Fenced || b.Stopping
			m.Nonce = b.Nonce()
		}
		v.Members = append(v.Members, m)
	}
	return v
}

// urgencyOf returns how urgent it is to copy a partition to a replica that lacks records (G5).
func urgencyOf(topic string, p *metadata.Partition) urgency {
	switch {
	case strings.HasPrefix(topic, "__"):
		return urgentInternal
	case len(p.ISR) < len(p.TargetReplicas()):
		return urgentRedundant
	}
	return urgentMove
}

func (r *Replica) urgency() urgency { return urgency(r.urgent.Load()) }
