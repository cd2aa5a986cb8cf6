package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/twmb/franz-go/pkg/kbin"
)

// Kinds of WAL records. Their payloads begin with the portable prefix.
const (
	kindAppend     = wal.FirstUserKind + iota // prefix, batch
	kindTruncate                              // prefix with the new end, flags
	kindLogStart                              // prefix with the new log start
	kindReset                                 // prefix with the first offset, residency
	kindState                                 // prefix, then state
	kindDrop                                  // prefix, residency
	kindMove                                  // prefix, batch: appended before, and now stored here
	kindVerbatim                              // prefix with the new verbatim point
	kindProducers                             // prefix with the log end, a producerTable
	kindPlaced                                // prefix, placement, header of the batch
	kindMovePlaced                            // prefix, placement, the rest of its entry: placed before, and now referred to here
	kindEnd                                   // not a kind: all are below it
)

const (
	// prefixSize is {topic id 16, partition 4, leader epoch 4, offset 8}, big endian.
	prefixSize = 32
)

// prefix is at the start of every payload.
type prefix struct {
	id     ID
	epoch  int32
	offset int64
}

func (p *prefix) put(dst []byte) {
	copy(dst, p.id.Topic[:])
	binary.BigEndian.PutUint32(dst[16:], uint32(p.id.Partition))
	binary.BigEndian.PutUint32(dst[20:], uint32(p.epoch))
	binary.BigEndian.PutUint64(dst[24:], uint64(p.offset))
}

func parsePrefix(payload []byte) (p prefix, rest []byte, err error) {
	if len(payload) < prefixSize {
		return p, nil, fmt.Errorf("read record prefix of %d bytes: %w", len(payload), ErrCorrupt)
	}
	copy(p.id.Topic[:], payload)
	p.id.Partition = int32(binary.BigEndian.Uint32(payload[16:]))
	p.epoch = int32(binary.BigEndian.Uint32(payload[20:]))
	p.offset = int64(binary.BigEndian.Uint64(payload[24:]))
	return p, payload[prefixSize:], nil
}

// appendSmall appends a record that consists of a prefix and a few bytes.
func (s *Store) appendSmall(kind uint8, p prefix, tail []byte, sub *wal.Sub, mark int64) (wal.Ref, error) {
	return s.wal.Append(kind, prefixSize+len(tail), func(dst []byte) {
		p.put(dst)
		copy(dst[prefixSize:], tail)
	}, sub, mark)
}

// activeMark identifies the synced part of the last segment by its base offset (-1: no segment) and size in bytes.
type activeMark struct {
	base  int64
	bytes int64
}

// epochStart is an entry of the leader epoch lineage: records from start up to the next entry were appended in that
// epoch.
type epochStart struct {
	epoch int32
	start int64
}

// state is the content of a State record. It describes a partition completely, except for batches in segments below
// segEnd and in WAL records from keepFrom on.
type state struct {
	residency   int32
	leaderEpoch int32
	start       int64
	end         int64
	hw          int64
	segEnd      int64
	active      activeMark
	keepFrom    int64 // batches from this offset on stay in the records before the State
	epochs      []epochStart
	producers   []byte // a producerTable, encoded
	carried     []byte // batches from segEnd up to keepFrom
	sections    []section
}

// section is a part of a State that only some logs have. Its content belongs to the feature that the tag names.
type section struct {
	tag     uint8
	content []byte
}

// A State without sections has version 1, which earlier builds read too.
const (
	stateVersion      = 1
	stateWithSections = 2
	maxStateSections  = 16
)

func (st *state) encode(id ID) []byte {
	p := prefix{id: id, epoch: st.leaderEpoch, offset: st.end}
	b := make([]byte, prefixSize, prefixSize+128+len(st.epochs)*8+len(st.producers)+len(st.carried))
	p.put(b)
	if len(st.sections) == 0 {
		b = append(b, stateVersion)
	} else {
		b = append(b, stateWithSections)
	}
	b = binary.AppendVarint(b, int64(st.residency))
	for _, v := range []int64{st.start, st.end, st.hw, st.segEnd, st.active.base, st.active.bytes, st.keepFrom} {
		b = binary.AppendVarint(b, v)
	}
	b = binary.AppendUvarint(b, uint64(len(st.epochs)))
	for _, e := range st.epochs {
		b = binary.AppendVarint(b, int64(e.epoch))
		b = binary.AppendVarint(b, e.start)
	}
	b = binary.AppendUvarint(b, uint64(len(st.producers)))
	b = append(b, st.producers...)
	if len(st.sections) > 0 {
		b = append(b, uint8(len(st.sections)))
		for _, s := range st.sections {
			b = append(b, s.tag)
			b = binary.AppendUvarint(b, uint64(len(s.content)))
			b = append(b, s.content...)
		}
	}
	b = binary.AppendUvarint(b, uint64(len(st.carried)))
	return append(b, st.carried...)
}

// decodeState decodes what follows the prefix. carriedAt is the position of the carried batches in rest.
func decodeState(p prefix, rest []byte) (st state, carriedAt int, err error) {
	d := kbin.Reader{Src: rest}
	version := d.Int8()
	if version != stateVersion && version != stateWithSections {
		return st, 0, fmt.Errorf("read state of %s, version %d: %w", p.id, version, ErrCorrupt)
	}
	st.leaderEpoch = p.epoch
	st.residency = int32(d.Varlong())
	for _, v := range []*int64{&st.start, &st.end, &st.hw, &st.segEnd, &st.active.base, &st.active.bytes, &st.keepFrom} {
		*v = d.Varlong()
	}
	for n := d.Uvarint(); n > 0 && d.Ok(); n-- {
		st.epochs = append(st.epochs, epochStart{epoch: int32(d.Varlong()), start: d.Varlong()})
	}
	st.producers = d.Span(int(d.Uvarint()))
	if version == stateWithSections {
		n := int(d.Int8())
		if n <= 0 || n > maxStateSections {
			return st, 0, fmt.Errorf("read state of %s, %d sections: %w", p.id, n, ErrCorrupt)
		}
		for ; n > 0 && d.Ok(); n-- {
			st.sections = append(st.sections, section{tag: uint8(d.Int8()), content: d.Span(int(d.Uvarint()))})
		}
	}
	st.carried = d.Span(int(d.Uvarint()))
	if !d.Ok() || len(d.Src) != 0 || st.start > st.end || st.segEnd > st.keepFrom || st.keepFrom > st.end {
		return st, 0, fmt.Errorf("read state of %s: %w", p.id, ErrCorrupt)
	}
	return st, len(rest) - len(st.carried), nil
}

// sections returns the sections of the log's next State. The caller holds mu.
func (l *Log) sections() (all []section) {
	if b := l.encodeClean(); b != nil {
		all = append(all, section{sectionClean, b})
	}
	if b := l.producers.encodeTransactions(); b != nil {
		all = append(all, section{sectionTransactions, b})
	}
	if l.withdrawn.Load() {
		all = append(all, section{tag: sectionWithdrawn})
	}
	if b := l.encodeLists(); b != nil {
		all = append(all, section{sectionLists, b})
	}
	return all
}
