package torture

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file finds records in the files of a WAL, as the READMEs of packages wal and partition
// describe them. wal.Inspect cannot do that: it gives no positions, and needs a stopped node.

const (
	blockBytes        = 4096
	slotHeaderBytes   = 64
	commitHeaderBytes = 64
	frameHeaderBytes  = 12
	prefixBytes       = 32 // topic id, partition, leader epoch and offset
	slotLive          = 2

	kindAppend = 16
	kindReset  = 19
	kindState  = 20
	kindMove   = 22
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// walRecord is a record of a partition in a slot file.
type walRecord struct {
	path     string
	salt     uint64 // of the slot's generation
	sequence uint64
	commit   int64 // position of the commit's header
	position int64 // of the payload, which follows the frame header
	size     int64 // of the payload
	kind     byte
	topic    uuid.UUID
	from, to int64 // offsets, if it holds a batch

	segmentEnd int64 // of a State: the offset up to which the log is in segments
}

func (r walRecord) holdsBatch() bool { return r.kind == kindAppend || r.kind == kindMove }

// recycled reports whether the record's slot has been freed since it was read.
func (r walRecord) recycled() (bool, error) {
	salt, live, err := slotSalt(r.path)
	return !live || salt != r.salt, err
}

// slotSalt reads the header of a slot. A file that is gone or still empty is not live.
func slotSalt(path string) (salt uint64, live bool, err error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	} else if err != nil {
		return 0, false, err
	}
	defer f.Close()
	header := make([]byte, slotHeaderBytes)
	if _, err := f.ReadAt(header, 0); err != nil && !errors.Is(err, io.EOF) {
		return 0, false, err
	}
	return binary.LittleEndian.Uint64(header[16:]), header[6] == slotLive, nil
}

// walRecords lists the records of a topic in a node's live slots, oldest first.
//
// It leaves out commits that are damaged already, because a fault is one bit. It also leaves out
// the last commit, in which recovery cannot tell damage from a torn write.
func walRecords(n *testcluster.Server, topic uuid.UUID) (found []walRecord, err error) {
	paths, err := filepath.Glob(filepath.Join(n.Dir, "wal", "*.wal"))
	if err != nil {
		return nil, err
	}
	var last uint64
	for _, path := range paths {
		salt, live, err := slotSalt(path)
		if err != nil {
			return nil, fmt.Errorf("read the header of %s: %w", path, err)
		}
		if !live {
			continue
		}
		data, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for at := blockBytes; at+blockBytes <= len(data); at += blockBytes {
			sequence, records := parseCommit(data[at:], salt)
			last = max(last, sequence)
			for _, r := range records {
				if r.topic == topic {
					r.path = path
					r.commit = int64(at)
					r.position += r.commit
					found = append(found, r)
				}
			}
		}
	}
	slices.SortStableFunc(found, func(a, b walRecord) int { return cmp.Compare(a.sequence, b.sequence) })
	return slices.DeleteFunc(found, func(r walRecord) bool { return r.sequence == last }), nil
}

// parseCommit returns the sequence and the partitions' records of the commit that data begins with.
// Positions count from there. The sequence is 0 if there is no intact commit with that salt.
func parseCommit(data []byte, salt uint64) (sequence uint64, records []walRecord) {
	le := binary.LittleEndian
	if string(data[:4]) != "CWC1" || le.Uint64(data[8:]) != salt {
		return 0, nil
	}
	end := commitHeaderBytes + int(le.Uint32(data[32:]))
	if crc32.Checksum(data[:60], castagnoli) != le.Uint32(data[60:]) || end > len(data) {
		return 0, nil
	}
	sequence = le.Uint64(data[16:])
	var bodySum uint32
	for at := commitHeaderBytes; at+frameHeaderBytes <= end; {
		header := data[at : at+frameHeaderBytes]
		at += frameHeaderBytes
		size := int(le.Uint32(header))
		if at+size > end || crc32.Checksum(data[at:at+size], castagnoli) != le.Uint32(header[4:]) {
			return 0, nil
		}
		bodySum = crc32.Update(bodySum, castagnoli, header)
		if kind := header[8]; kind >= kindAppend && size >= prefixBytes {
			r := walRecord{
				salt: salt, sequence: sequence, kind: kind,
				position: int64(at), size: int64(size), topic: uuid.UUID(data[at:]),
			}
			if r.holdsBatch() {
				r.from, r.to = batchOffsets(data[at+prefixBytes:])
			} else if kind == kindState {
				r.segmentEnd = segmentEndOf(data[at+prefixBytes : at+size])
			}
			records = append(records, r)
		}
		at += size
	}
	if bodySum != le.Uint32(data[44:]) {
		return 0, nil
	}
	return sequence, records
}

// segmentEndOf returns the fifth number of a State, after residency, start, end and high watermark.
func segmentEndOf(state []byte) (end int64) {
	rest := state[1:] // after the version
	for range 5 {
		var size int
		end, size = binary.Varint(rest)
		rest = rest[size:]
	}
	return end
}

// batchOffsets returns the first offset of a batch, and the offset after its last.
func batchOffsets(header []byte) (from, to int64) {
	from = int64(binary.BigEndian.Uint64(header))
	return from, from + int64(binary.BigEndian.Uint32(header[23:])) + 1
}
