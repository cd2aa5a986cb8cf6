// Package outline derives from a metadata image what Kafka's APIs withhold from a client, and a verdict on the cluster needs. A node sends
// the outline with NodeInfo; for nodes of earlier releases, the tools derive it from GetImage.
//
// Invariant: an outline has neither the name nor the id of a user's topic that the client may not describe, and no setting other than
// min.insync.replicas.
package outline

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// View is what Kafka's APIs tell a client.
type View struct {
	// Topic reports whether Metadata lists a topic, and Settings whether DescribeConfigs answers for it.
	Topic, Settings func(name string) bool
	// Broker reports whether a broker has an address on the client's listener.
	Broker func(b *metadata.Broker) bool
}

// Of returns what a view lacks. damaged are the damaged replicas of the node that the outline is from.
func Of(im *metadata.Image, v View, damaged []chronikapi.DamagedReplica) chronikapi.Outline {
	o := chronikapi.Outline{Present: true}
	for b := range im.Brokers() {
		if !v.Broker(b) {
			o.Brokers = append(o.Brokers, chronikapi.OutlineBroker{NodeID: b.ID, Fenced: b.Fenced, Rack: b.Rack, RackKnown: true})
		}
	}
	type replica struct {
		topic     string
		partition int32
	}
	bad := make(map[replica]bool, len(damaged))
	for _, d := range damaged {
		bad[replica{d.Topic, d.Partition}] = true
	}
	for t := range im.ClientTopics() {
		hidden := !v.Topic(t.Name)
		partitions := hidden || len(o.Brokers) > 0 // Metadata names no leader that has no address
		if !partitions && v.Settings(t.Name) {
			continue
		}
		key := sha256.Sum256(t.ID[:])
		out := chronikapi.OutlineTopic{Key: int64(binary.BigEndian.Uint64(key[:])), Hidden: hidden, Internal: t.Internal,
			MinISR: int32(im.MinISR(t.Name, math.MaxInt32))}
		if !hidden || t.Internal {
			out.Name = t.Name
		}
		for n := 0; partitions && n < len(t.Partitions); n++ {
			p := t.Partitions[n]
			leader := p.Leader
			if b := im.Broker(leader); b == nil || b.Fenced {
				leader = metadata.NoLeader
			}
			out.Partitions = append(out.Partitions, chronikapi.OutlinePartition{Leader: leader, Replicas: p.Replicas, ISR: p.ISR, Adding: p.Adding,
				Damaged: bad[replica{t.Name, int32(n)}]})
		}
		o.Topics = append(o.Topics, out)
	}
	slices.SortFunc(o.Topics, func(a, b chronikapi.OutlineTopic) int { return cmp.Compare(a.Key, b.Key) }) // the image's order hints at names
	return o
}
