package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The disk usage of a broker is sent to the controller in big endian:
//
//	version 1 | capacity 8 | used 8 | from version 4: room 8 | per replica: topic id 16 | partition 4 | bytes 8 |
//	from version 2: last epoch 4 | end 8 | from version 3: start 8 | damaged 1
//
// The request is one byte, the highest version that the controller reads. Earlier releases send none, and answer with version 1.
// To ask for some replicas only, it continues with usageListed 1 | per partition: topic id 16 | partition 4. Earlier releases ignore
// that, and answer with all replicas.
const (
	usageListed    = 1
	usagePartition = 20

	usageVersion = 4
	usageHeader  = 17
)

// usageReplica is the size of a replica's entry, by version.
var usageReplica = map[byte]int{1: 28, 2: 40, 3: 49, 4: 49}

var errUsage = errors.New("malformed disk usage")

// Usage returns the disk usage of a broker, which may be this one; see controller.Options.
func (b *Broker) Usage(ctx context.Context, broker int32) (controller.Usage, error) {
	if broker == b.o.NodeID {
		return b.usageHere(b.o.Replicas.All())
	}
	return b.askUsage(ctx, broker, []byte{usageVersion})
}

// UsageOf is Usage for the replicas of some partitions. A broker of an earlier release lists all its replicas.
func (b *Broker) UsageOf(ctx context.Context, broker int32, partitions []controller.PartitionID) (controller.Usage, error) {
	if broker == b.o.NodeID {
		return b.usageHere(b.replicasOf(partitions))
	}
	return b.askUsage(ctx, broker, usageRequest(partitions))
}

func usageRequest(partitions []controller.PartitionID) []byte {
	request := []byte{usageVersion, usageListed}
	for _, p := range partitions {
		request = append(request, p.TopicID[:]...)
		request = binary.BigEndian.AppendUint32(request, uint32(p.Partition))
	}
	return request
}

// readUsageRequest returns the partitions that a request names, and false if it has no valid list: it then asks for all.
func readUsageRequest(request []byte) (partitions []controller.PartitionID, listed bool) {
	if len(request) < 2 || request[1] != usageListed || len(request[2:])%usagePartition != 0 {
		return nil, false
	}
	for b := range slices.Chunk(request[2:], usagePartition) {
		partitions = append(partitions, controller.PartitionID{TopicID: uuid.UUID(b[:16]), Partition: int32(binary.BigEndian.Uint32(b[16:]))})
	}
	return partitions, true
}

// replicasOf returns this node's replicas of the partitions.
func (b *Broker) replicasOf(partitions []controller.PartitionID) []*replica.Replica {
	var replicas []*replica.Replica
	for _, p := range partitions {
		if r := b.o.Replicas.Get(p.TopicID, p.Partition); r != nil {
			replicas = append(replicas, r)
		}
	}
	return replicas
}

func (b *Broker) askUsage(ctx context.Context, broker int32, request []byte) (controller.Usage, error) {
	answer, err := b.o.Mesh.Call(ctx, broker, peer.MethodUsage, request)
	if err != nil {
		return controller.Usage{}, err
	}
	return readUsage(answer)
}

// usageHere returns the size of this node's disk and of the given replicas.
func (b *Broker) usageHere(replicas []*replica.Replica) (controller.Usage, error) {
	free, total, err := datadir.SegmentSpace(vfs.OS, b.o.DataDir)
	if err != nil {
		return controller.Usage{}, fmt.Errorf("measure the free space of %s: %w", b.o.DataDir, err)
	}
	u := controller.Usage{Capacity: int64(total), Used: int64(total - min(free, total)), Room: int64(free) - b.o.MinFreeBytes, HasRoom: true}
	for _, r := range replicas {
		size := controller.ReplicaUsage{TopicID: r.ID().Topic, Partition: r.ID().Partition, Bytes: -1, Damaged: r.Damaged() != nil}
		if log := r.Log(); log != nil {
			size.Start, size.LastEpoch, size.End = log.Start(), log.LastEpoch(), log.End()
			if parts, err := log.SegmentInfos(); err == nil {
				size.Bytes = 0
				for _, p := range parts {
					size.Bytes += p.Bytes
				}
			}
		}
		u.Replicas = append(u.Replicas, size)
	}
	return u, nil
}

func (b *Broker) handleUsage(_ context.Context, _ *peer.Hello, request []byte) ([]byte, error) {
	var replicas []*replica.Replica
	if partitions, listed := readUsageRequest(request); listed {
		replicas = b.replicasOf(partitions)
	} else {
		replicas = b.o.Replicas.All()
	}
	u, err := b.usageHere(replicas)
	if err != nil {
		return nil, err
	}
	version := byte(1)
	if len(request) > 0 && request[0] > version {
		version = min(request[0], usageVersion)
	}
	return appendUsage(nil, &u, version), nil
}

func appendUsage(b []byte, u *controller.Usage, version byte) []byte {
	b = append(b, version)
	b = binary.BigEndian.AppendUint64(b, uint64(u.Capacity))
	b = binary.BigEndian.AppendUint64(b, uint64(u.Used))
	if version >= 4 {
		b = binary.BigEndian.AppendUint64(b, uint64(u.Room))
	}
	for _, r := range u.Replicas {
		b = append(b, r.TopicID[:]...)
		b = binary.BigEndian.AppendUint32(b, uint32(r.Partition))
		b = binary.BigEndian.AppendUint64(b, uint64(r.Bytes))
		if version >= 2 {
			b = binary.BigEndian.AppendUint32(b, uint32(r.LastEpoch))
			b = binary.BigEndian.AppendUint64(b, uint64(r.End))
		}
		if version >= 3 {
			b = append(binary.BigEndian.AppendUint64(b, uint64(r.Start)), 0)
			if r.Damaged {
				b[len(b)-1] = 1
			}
		}
	}
	return b
}

func readUsage(b []byte) (controller.Usage, error) {
	if len(b) < usageHeader {
		return controller.Usage{}, errUsage
	}
	version, size, header := b[0], usageReplica[b[0]], usageHeader
	if version >= 4 {
		header += 8
	}
	if size == 0 || len(b) < header || (len(b)-header)%size != 0 {
		return controller.Usage{}, errUsage
	}
	u := controller.Usage{Capacity: int64(binary.BigEndian.Uint64(b[1:])), Used: int64(binary.BigEndian.Uint64(b[9:]))}
	u.Replicas = make([]controller.ReplicaUsage, 0, (len(b)-header)/size)
	if version >= 4 {
		u.Room, u.HasRoom = int64(binary.BigEndian.Uint64(b[usageHeader:])), true
	}
	for b = b[header:]; len(b) > 0; b = b[size:] {
		r := controller.ReplicaUsage{TopicID: uuid.UUID(b[:16]), Partition: int32(binary.BigEndian.Uint32(b[16:])), Bytes: int64(binary.BigEndian.Uint64(b[20:]))}
		if version >= 2 {
			r.LastEpoch, r.End = int32(binary.BigEndian.Uint32(b[28:])), int64(binary.BigEndian.Uint64(b[32:]))
		}
		if r.Start = -1; version >= 3 {
			r.Start, r.Damaged = int64(binary.BigEndian.Uint64(b[40:])), b[48] != 0
		}
		u.Replicas = append(u.Replicas, r)
	}
	return u, nil
}
