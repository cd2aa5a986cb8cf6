package txn

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A deleted topic may come back from the trash, so it needs its markers. If it is unavailable, the transaction completes without them, and the
// status of the transactional id keeps them until they are committed (T21).

const (
	// owedVersion is the first metadata.version with owed markers. Coordinators of earlier builds would drop them.
	owedVersion = metadata.EffectiveSettingsVersion
	// maxOwed bounds the markers that one transactional id owes. A transaction that would exceed it waits for its partitions.
	maxOwed = 10_000
	// staleLeader is how long a leader may accept batches without knowing of a deletion: a broker without a controller stops leading after 6 s.
	// Such a leader would add the next batch of a producer that keeps its epoch to the transaction whose marker is owed (T22).
	staleLeader = 7 * time.Second
	// owedBytes is the size of a stored owed marker: topic id 16, partition 4, producer id 8, epoch 2, start time 8, and 1 for a commit or 0.
	owedBytes = 39
)

// owedMarker is a marker of a complete transaction that its partition has not committed yet.
type owedMarker struct {
	place
	ending
}

// ending is what the markers of one transaction have in common.
type ending struct {
	producer  Producer
	startedMs int64
	commit    bool
}

func (s *status) ending() ending {
	return ending{producer: Producer{s.producer, s.epoch}, startedMs: s.startedMs, commit: s.state == PrepareCommit}
}

func (e ending) markers(coordinatorEpoch int32) *Markers {
	return &Markers{Producer: e.producer, Marker: recordbatch.Marker{Commit: e.commit, CoordinatorEpoch: coordinatorEpoch, Started: e.startedMs}}
}

// owes reports whether a partition still lacks the marker of an earlier transaction.
func (s *status) owes(at place) bool {
	return slices.ContainsFunc(s.owed, func(o owedMarker) bool { return o.place == at })
}

// mayOwe reports whether a transaction may complete without its markers in these partitions.
func (s *shard) mayOwe(st *status, left []target) bool {
	return s.c.o.Image().Cluster().MetadataVersion >= owedVersion && len(st.owed)+len(left) <= maxOwed &&
		!slices.ContainsFunc(left, func(t target) bool { return t.named })
}

// completeOwing returns the status after all markers are committed, except those of left.
func (s *status) completeOwing(left []target, nowMs int64) *status {
	next := s.complete(nowMs)
	next.owed = slices.Clip(s.owed)
	for _, t := range left {
		next.owed = append(next.owed, owedMarker{t.place, s.ending()})
	}
	return next
}

// admit returns ErrConcurrent unless the producer may write to a partition of the topic with an id, which is zero if it is not known. Its
// records would get the outcome of the marker that is owed there. If the topic is in the trash here, this node has not seen it restored yet,
// and might still come to owe it one (T22). If it is still being restored here, it might get no marker.
func (s *status) admit(im *metadata.Image, topic uuid.UUID, partition int32) error {
	if topic.IsZero() {
		return nil
	}
	if t := im.TopicByID(topic); t != nil && (t.InTrash() || restoredBeside(im, t)) || s.owes(place{topic, partition}) {
		return ErrConcurrent
	}
	return nil
}

// pay sends the markers that a transactional id owes, and removes those that are committed or whose topics are gone. The upkeep repeats it.
func (s *shard) pay(t *transaction, owed []owedMarker) {
	defer s.With(func(*machine) { t.paying = false })
	im := s.c.o.Image()
	byEnding := map[ending][]target{}
	paid := map[owedMarker]bool{}
	for _, o := range owed {
		if topic := im.TopicByID(o.topic); topic != nil {
			byEnding[o.ending] = append(byEnding[o.ending], target{place: o.place, state: topic.Partition(o.partition)})
		}
		paid[o] = true
	}
	for e, targets := range byEnding {
		for _, failed := range s.send(e, targets) {
			delete(paid, owedMarker{failed.place, e})
		}
	}
	if len(paid) == 0 {
		return
	}
	_, _ = s.change(t.id, false, func(_ *transaction, now *status) (*status, error) { // a failure is repeated by the next round
		if now == nil || now.decided() { // finish waits with this very status
			return now, nil
		}
		next := *now
		next.owed = slices.DeleteFunc(slices.Clone(now.owed), func(o owedMarker) bool { return paid[o] })
		return &next, nil
	})
}

// describeOwed returns the transactions of a producer whose markers are owed, one for each. Their topics have the names that they have in the trash.
func (s *status) describeOwed(id string, producer int64) (all []Description) {
	if s == nil {
		return nil
	}
	for _, o := range s.owed {
		if o.producer.ID == producer {
			all = append(all, Description{ID: id, Producer: o.producer, StartedMs: o.startedMs, Partitions: []Partition{{metadata.TrashName(o.topic), o.partition}}})
		}
	}
	return all
}

func encodeOwed(owed []owedMarker) []byte {
	be := binary.BigEndian
	b := make([]byte, 0, len(owed)*owedBytes)
	for _, o := range owed {
		b = be.AppendUint32(append(b, o.topic[:]...), uint32(o.partition))
		b = be.AppendUint16(be.AppendUint64(b, uint64(o.producer.ID)), uint16(o.producer.Epoch))
		b = append(be.AppendUint64(b, uint64(o.startedMs)), 0)
		if o.commit {
			b[len(b)-1] = 1
		}
	}
	return b
}

func decodeOwed(b []byte) (owed []owedMarker, err error) {
	if len(b)%owedBytes != 0 {
		return nil, fmt.Errorf("%d bytes of owed markers: %w", len(b), statelog.ErrCorruptRecord)
	}
	be := binary.BigEndian
	for b := range slices.Chunk(b, owedBytes) {
		owed = append(owed, owedMarker{place{uuid.UUID(b[:16]), int32(be.Uint32(b[16:]))},
			ending{Producer{int64(be.Uint64(b[20:])), int16(be.Uint16(b[28:]))}, int64(be.Uint64(b[30:])), b[38] == 1}})
	}
	return owed, nil
}
