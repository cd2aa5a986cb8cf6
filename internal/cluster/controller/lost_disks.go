package controller

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// DecideLostDisks returns the events after which the disks of the given nodes are refused permanently, although no empty disk takes their place yet.
// The nodes stay members, each with a disk id that no disk has, until an operator replaces the disk or removes the node. Partitions whose
// in-sync replicas are all on lost disks have no leader afterwards; an unclean election can give them one.
func DecideLostDisks(im *metadata.Image, nodes []int32, nowMs int64) ([]metadata.Event, error) {
	var evs []metadata.Event
	if im.Cluster().MetadataVersion < nodesVersion {
		evs = append(evs, &metadata.VersionFinalized{MetadataVersion: nodesVersion}) // members could not change before
	}
	for _, id := range nodes {
		if b := im.Broker(id); b != nil && !b.Fenced {
			evs = append(evs, &metadata.BrokerFenced{BrokerID: id, BrokerEpoch: b.Epoch})
		}
	}
	fenced, err := following(im, evs)
	if err != nil {
		return nil, err
	}
	xs := transitions(fenced, func(p *metadata.Partition) bool {
		return slices.ContainsFunc(nodes, func(id int32) bool { return p.InISR(id) || p.InELR(id) })
	})
	for _, x := range xs {
		for _, id := range nodes {
			x.lose(id)
		}
		x.elect(metadata.NoLeader)
	}
	evs = append(evs, events(xs)...)
	for _, id := range nodes {
		if n := im.Node(id); n != nil {
			evs = append(evs, &metadata.DiskReplaced{NodeID: id, DiskID: metadata.NewLostDisk(), Endpoints: EndpointsOf(im, n), TimestampMs: nowMs})
		}
	}
	return evs, nil
}
