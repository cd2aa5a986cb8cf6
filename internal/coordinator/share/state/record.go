package state

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kbin"
)

// A key begins with the type of its record, and a value with its version.
const (
	typeSnapshot = 0
	typeUpdate   = 1
	valueVersion = 0

	tagCompleted = 0
	tagDeleted   = 1000 // not Kafka's (D3)

	rangeBytes = 8 + 8 + 1 + 2 + 1
)

// snapshot is the whole state of a share partition, or the marker of its deletion.
type snapshot struct {
	State
	epoch                int32 // counts the snapshots; updates name the one that they follow
	createdMs, writtenMs int64
	deleted              bool
}

// update is a change of a snapshot.
type update struct {
	leaderEpoch int32
	start       int64
	ranges      []queue.Range
}

func encodeKey(recordType int16, k Key) []byte {
	b := kbin.AppendInt16(make([]byte, 0, 24+len(k.Group)), recordType)
	return kbin.AppendInt32(kbin.AppendUuid(kbin.AppendString(b, k.Group), k.Topic), k.Partition)
}

func (s *snapshot) record(k Key) statelog.Record {
	b := kbin.AppendInt16(make([]byte, 0, s.size(k)), valueVersion)
	b = kbin.AppendInt32(kbin.AppendInt32(kbin.AppendInt32(b, s.epoch), s.StateEpoch), s.LeaderEpoch)
	b = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(b, s.Start), s.createdMs), s.writtenMs)
	return statelog.Record{Key: encodeKey(typeSnapshot, k), Value: appendTags(appendRanges(b, s.Ranges), s.Completed, s.deleted)}
}

// size estimates the statelog.Record.Size of the snapshot.
func (s *snapshot) size(k Key) int64 {
	const fixed = 24 + 46 + statelog.RecordOverhead
	return int64(fixed + len(k.Group) + rangeBytes*len(s.Ranges))
}

// record returns the record of an update that leads to the state of s.
func (u *update) record(k Key, s *snapshot) statelog.Record {
	b := kbin.AppendInt16(make([]byte, 0, 32+rangeBytes*len(u.ranges)), valueVersion)
	b = kbin.AppendInt64(kbin.AppendInt32(kbin.AppendInt32(b, s.epoch), u.leaderEpoch), u.start)
	return statelog.Record{Key: encodeKey(typeUpdate, k), Value: appendTags(appendRanges(b, u.ranges), s.Completed, false)}
}

func appendRanges(b []byte, ranges []queue.Range) []byte {
	b = kbin.AppendCompactArrayLen(b, len(ranges))
	for _, r := range ranges {
		b = append(kbin.AppendInt64(kbin.AppendInt64(b, r.First), r.Last), byte(r.State))
		b = append(kbin.AppendInt16(b, r.Deliveries), 0) // no tagged fields
	}
	return b
}

func appendTags(b []byte, completed int32, deleted bool) []byte {
	count := len(b)
	b = kbin.AppendInt32(append(b, 1, tagCompleted, 4), completed)
	if deleted {
		b[count]++
		b = append(kbin.AppendUvarint(b, tagDeleted), 0)
	}
	return b
}

// decodeKey returns the type of a record and, if that is known, its share partition.
func decodeKey(key []byte) (recordType int16, k Key, err error) {
	if len(key) < 2 {
		return -1, k, nil
	}
	if recordType = int16(binary.BigEndian.Uint16(key)); recordType != typeSnapshot && recordType != typeUpdate {
		return recordType, k, nil
	}
	r := kbin.Reader{Src: key[2:]}
	k = Key{r.String(), uuid.UUID(r.Uuid()), r.Int32()}
	if err := r.Complete(); err != nil {
		return recordType, k, fmt.Errorf("decode key of a share partition: %w: %w", statelog.ErrCorruptRecord, err)
	}
	return recordType, k, nil
}

func decodeSnapshot(value []byte) (s snapshot, err error) {
	r := kbin.Reader{Src: value}
	version := r.Int16()
	s.epoch, s.StateEpoch, s.LeaderEpoch = r.Int32(), r.Int32(), r.Int32()
	s.Start, s.createdMs, s.writtenMs = r.Int64(), r.Int64(), r.Int64()
	s.Ranges = readRanges(&r)
	s.deleted = readTags(&r)
	if err := checkValue(version, &r, s.Ranges); err != nil {
		return s, err
	}
	s.State = s.merged(NoOffset, nil)
	return s, nil
}

func decodeUpdate(value []byte) (u update, err error) {
	r := kbin.Reader{Src: value}
	version, _ := r.Int16(), r.Int32()
	u = update{r.Int32(), r.Int64(), readRanges(&r)}
	readTags(&r)
	return u, checkValue(version, &r, u.ranges)
}

func checkValue(version int16, r *kbin.Reader, ranges []queue.Range) error {
	if version != valueVersion {
		return fmt.Errorf("%w: version %d", statelog.ErrCorruptRecord, version)
	}
	if err := errors.Join(r.Complete(), checkRanges(ranges)); err != nil {
		return fmt.Errorf("%w: %w", statelog.ErrCorruptRecord, err)
	}
	return nil
}

func readRanges(r *kbin.Reader) (ranges []queue.Range) {
	for n := r.CompactArrayLen(); n > 0 && r.Ok(); n-- {
		ranges = append(ranges, queue.Range{First: r.Int64(), Last: r.Int64(), State: queue.State(r.Int8()), Deliveries: r.Int16()})
		readTags(r)
	}
	return ranges
}

// readTags skips tagged fields, and reports whether tagDeleted is among them.
func readTags(r *kbin.Reader) (deleted bool) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		deleted = r.Uvarint() == tagDeleted || deleted
		r.Span(int(r.Uvarint()))
	}
	return deleted
}
