package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A leader answers peer.MethodOffsets with the offsets of all partitions that it leads. It takes no lock of a replica and does not touch the
// disk. The request is offsetsVersion. The response is a list of topics: the id, then for each partition its number plus one, its log start
// offset and its high watermark, then 0. Numbers are unsigned varints.

const (
	offsetsVersion = 1
	confirmedPoll  = 10 * time.Millisecond
)

var errOffsetsFormat = errors.New("malformed offsets of partitions")

// Offsets are the log start offset and the high watermark of a partition, if they are Known.
type Offsets struct {
	Start, End int64
	Known      bool
}

// Offsets asks the leaders in an image for the offsets of all partitions, and returns them by topic and partition. Those of a leader that does
// not answer before ctx ends are not known. It fails if this node is not sure of its own leaderships by then (R18).
func (b *Broker) Offsets(ctx context.Context, im *metadata.Image) (map[uuid.UUID][]Offsets, error) {
	if err := b.awaitConfirmed(ctx); err != nil {
		return nil, err
	}
	all, leaders := map[uuid.UUID][]Offsets{}, map[int32]bool{}
	for t := range im.ClientTopics() {
		all[t.ID] = make([]Offsets, len(t.Partitions))
		for _, p := range t.Partitions {
			leaders[p.Leader] = true
		}
	}
	delete(leaders, metadata.NoLeader)
	var asking sync.WaitGroup
	for leader := range leaders {
		asking.Go(func() { // each writes only the partitions of its leader
			answer, err := b.askOffsets(ctx, leader)
			if err == nil {
				err = readOffsets(answer, im, leader, all)
			}
			if err != nil {
				b.o.Logger.Debug("offsets of a leader are not known", "leader", leader, "error", err)
			}
		})
	}
	asking.Wait()
	return all, nil
}

func (b *Broker) askOffsets(ctx context.Context, leader int32) ([]byte, error) {
	if leader == b.o.NodeID {
		return b.offsetsHere(), nil
	}
	return b.o.Mesh.Call(ctx, leader, peer.MethodOffsets, []byte{offsetsVersion})
}

// awaitConfirmed waits until no other node can lead a partition that this node leads.
func (b *Broker) awaitConfirmed(ctx context.Context) error {
	for !b.Confirmed() {
		if pause.For(ctx, confirmedPoll) != nil {
			return fmt.Errorf("await the controller's confirmation: %w", ctx.Err())
		}
	}
	return nil
}

// handleOffsets answers the request of another node.
func (b *Broker) handleOffsets(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	if len(payload) != 1 || payload[0] != offsetsVersion {
		return nil, errOffsetsFormat
	}
	if err := b.awaitConfirmed(ctx); err != nil {
		return nil, err
	}
	return b.offsetsHere(), nil
}

// offsetsHere encodes the offsets of the partitions that this node leads, except those whose high watermark it does not know yet (R17).
func (b *Broker) offsetsHere() (out []byte) {
	for t := range b.o.Log.Image().ClientTopics() {
		begun := false
		for n, p := range t.Partitions {
			if p.Leader != b.o.NodeID {
				continue
			}
			r := b.o.Replicas.Get(t.ID, int32(n))
			if r == nil || r.CheckLeader(p.LeaderEpoch) != nil || r.CheckHighWatermark() != nil {
				continue
			}
			if !begun {
				out, begun = append(out, t.ID[:]...), true
			}
			for _, v := range [...]int64{int64(n) + 1, r.LogStart(), r.HighWatermark()} {
				out = binary.AppendUvarint(out, uint64(v))
			}
		}
		if begun {
			out = append(out, 0)
		}
	}
	return out
}

// readOffsets stores a leader's answer in all. It ignores the partitions that this leader does not lead in im.
func readOffsets(b []byte, im *metadata.Image, leader int32, all map[uuid.UUID][]Offsets) error {
	bad := false
	next := func() int64 {
		v, n := binary.Uvarint(b)
		if bad = bad || n <= 0 || int64(v) < 0; bad {
			return 0
		}
		b = b[n:]
		return int64(v)
	}
	for len(b) >= len(uuid.UUID{}) && !bad {
		id := uuid.UUID(b)
		b = b[len(id):]
		t, offsets := im.ClientTopicByID(id), all[id]
		for n := next() - 1; n >= 0; n = next() - 1 {
			start, end := next(), next()
			if !bad && n < int64(len(offsets)) && t.Partitions[n].Leader == leader {
				offsets[n] = Offsets{Start: min(start, end), End: end, Known: true}
			}
		}
	}
	if bad || len(b) > 0 {
		return errOffsetsFormat
	}
	return nil
}
