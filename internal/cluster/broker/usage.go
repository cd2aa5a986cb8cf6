package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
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
const (
	usageVersion = 4
	usageHeader  = 17
)

// usageReplica is the size of a replica's entry, by version.
var usageReplica = map[byte]int{1: 28, 2: 40, 3: 49, 4: 49}

var errUsage = errors.New("malformed disk usage")

// Usage returns the disk usage of a broker, which may be this one; see controller.Options.
func (b *Broker) Usage(ctx context.Context, broker int32) (controller.Usage, error) {
	if broker == b.o.NodeID {
		return b.usageHere()
	}
	answer, err := b.o.Mesh.Call(ctx, broker, peer.MethodUsage, []byte{usageVersion})
	if err != nil {
		return controller.Usage{}, err
	}
	return readUsage(answer)
}

// usageHere returns the size of this node's disk and of the replicas on it.
func (b *Broker) usageHere() (controller.Usage, error) {
	free, total, err := datadir.SegmentSpace(vfs.OS, b.o.DataDir)
	if err != nil {
		return controller.Usage{}, fmt.Errorf("measure the free space of %s: %w", b.o.DataDir, err)
	}
	u := controller.Usage{Capacity: int64(total), Used: int64(total - min(free, total)), Room: int64(free) - b.o.MinFreeBytes, HasRoom: true}
	for _, r := range b.o.Replicas.All() {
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
	u, err := b.usageHere()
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
