package kafkaserver

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The metadata log is readable as a topic with one partition and one record per entry. Every broker serves it from its own copy. It is not
// in the metadata image, so it cannot be created, altered or deleted, and placement and the eviction of fetch sessions ignore it.

// metadataTopicEpoch is the leader epoch sent to clients: none, because each broker serves its own copy and there is no epoch to validate
// an offset against.
const metadataTopicEpoch = -1

// maxEntriesPerBatch bounds the entries in one record batch.
const maxEntriesPerBatch = 1000

// lookMetadataLog updates the state of the metadata log's partition for a fetch.
func (s *Server) lookMetadataLog(p *fetchPart) {
	start, end := s.deps.Meta.StartOffset(), s.deps.Meta.Commit()
	if p.offset < start || p.offset > end {
		p.settle(-1, -1, partition.ErrOutOfRange)
		return
	}
	p.settle(end, start, nil)
	p.available = (end - p.offset) * 256 // an estimate; entries are small
}

// watchMetadataLog sends to wake when the entry at offset is committed, unless ctx is done before.
func (s *Server) watchMetadataLog(ctx context.Context, offset int64, wake chan struct{}) {
	if s.deps.Meta.WaitCommit(ctx, offset) != nil {
		return // the fetch has ended, or the log is closed and the fetch ends at its deadline
	}
	select {
	case wake <- struct{}{}:
	default:
	}
}

// readMetadataLog appends committed entries from an offset on as record batches, one per run of entries with the same epoch.
func (s *Server) readMetadataLog(b []byte, from int64, maxBytes int, first bool) ([]byte, error) {
	begin := len(b)
	entries, _, err := s.deps.Meta.ReadEntries(from, max(maxBytes/2, 1)) // leaves the other half for the overhead of the batch
	if err != nil {
		return b, fmt.Errorf("read metadata log from %d: %w", from, err)
	}
	hiddenBefore := s.image().Cluster().HiddenBefore
	for len(entries) > 0 {
		n := 1
		for n < len(entries) && n < maxEntriesPerBatch && entries[n].Epoch == entries[0].Epoch {
			n++
		}
		batch, err := entryBatch(entries[:n], hiddenBefore)
		if err != nil {
			return b, fmt.Errorf("read metadata log from %d: %w", entries[0].Offset, err)
		}
		required := first && len(b) == begin
		if len(b)-begin+len(batch) > maxBytes && !required {
			return b, nil
		}
		b = append(b, batch...)
		entries = entries[n:]
	}
	return b, nil
}

// entryBatch builds a record batch from consecutive entries of one epoch. It omits the secrets of users, and before an offset
// the digests and hashes that depend on them.
func entryBatch(entries []metalog.Entry, hiddenBefore int64) ([]byte, error) {
	builder := recordbatch.NewBuilder()
	builder.SetBaseOffset(entries[0].Offset)
	for i := range entries {
		e := &entries[i]
		key, timeMs := entryKey(e)
		kind := recordbatch.RecordHeader{Key: "type", Value: []byte(e.Type.String())}
		switch {
		case e.Offset >= hiddenBefore:
			builder.Append(timeMs, []byte(key), metadata.RedactEvent(e.Payload), kind,
				recordbatch.RecordHeader{Key: "hash", Value: []byte(hex.EncodeToString(e.Hash[:]))})
		case e.Type == metalog.EntryImageHash:
			builder.Append(timeMs, []byte(key), []byte{}, kind)
		default:
			builder.Append(timeMs, []byte(key), metadata.RedactOldEvent(e.Payload), kind)
		}
	}
	batch, err := builder.Build(recordbatch.None)
	if err != nil {
		return nil, err
	}
	recordbatch.PatchLeaderEpoch(batch, int32(entries[0].Epoch))
	return batch, nil
}

// entryKey returns the key of the entity that an entry changes, and the time at which the controller appended it, if recorded.
func entryKey(e *metalog.Entry) (string, int64) {
	if e.Type != metalog.EntryEvent && e.Type != metalog.EntryVoters {
		return e.Type.String(), recordbatch.NoTimestamp
	}
	ev, atMs, _, err := metadata.DecodeEventAt(e.Payload)
	if err != nil {
		return e.Type.String(), recordbatch.NoTimestamp // return the payload unchanged; applying such an entry halts the node
	}
	if atMs == 0 {
		atMs = recordbatch.NoTimestamp
	}
	return ev.Key(), atMs
}

func init() { mapErrors(errorMapping{errors.ErrUnsupported, kerr.UnsupportedVersion}) }
