package partition

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// Inspection describes the partitions in the data directory of a stopped node.
type Inspection struct {
	Torn bool        // the last commit is torn; it was never acknowledged, and the next start truncates it
	Logs []Inspected // ordered by topic id and partition

	WALDamaged bool // the next start gets past the damage; a log that needs a damaged batch cannot be read
}

// Inspected describes one replica's log on disk.
type Inspected struct {
	ID            ID
	Start, End    int64
	SegmentEnd    int64 // records below are in segments, the others only in the WAL
	HighWatermark int64 // a lower bound, because it is not written on every advance
	LeaderEpoch   int32 // -1: none
	Fault         error // why the node would not serve the log
	Points        CleanPoints

	log  *Log
	sums map[batchPlace]placedSum
}

// batchPlace identifies a batch in the WAL. One record may contain several.
type batchPlace struct {
	seq  uint64
	off  uint32
	base int64
}

type placedSum struct {
	crc   uint32
	epoch int32
	bad   bool
}

// inspecting replays a WAL as OpenStore does, and keeps what a checksum needs of each batch.
type inspecting struct {
	*replayer
	sums map[batchPlace]placedSum
}

// Inspect reads a data directory with the same replay as OpenStore, without changing it. No process may have the
// directory open. It returns ErrCorrupt or wal.ErrCorrupt if the node would refuse to start.
func Inspect(fsys vfs.FS, dir string) (*Inspection, error) {
	s := newStore(StoreOptions{FS: vfs.ReadOnly(fsys), Dir: dir, Logger: slog.New(slog.DiscardHandler)})
	r, err := newReplayer(s)
	if err != nil {
		return nil, err
	}
	in := inspecting{r, map[batchPlace]placedSum{}}
	rec, err := wal.Inspect(s.opts.WAL, in.take)
	if err == nil {
		err = r.checkPlaceholders()
	}
	if err != nil {
		return nil, fmt.Errorf("inspect partitions: %w", err)
	}
	out := &Inspection{Torn: rec.TornSeq != 0, WALDamaged: rec.Salvaged}
	for _, l := range s.logs {
		out.Logs = append(out.Logs, Inspected{ID: l.id, Start: l.Start(), End: l.End(), SegmentEnd: l.segEnd.Load(),
			HighWatermark: max(l.HighWatermark(), l.segEnd.Load(), l.Start()), LeaderEpoch: l.leaderEpoch, Fault: l.fault,
			Points: l.CleanPoints(), log: l, sums: in.sums})
	}
	slices.SortFunc(out.Logs, func(a, b Inspected) int {
		if c := slices.Compare(a.ID.Topic[:], b.ID.Topic[:]); c != 0 {
			return c
		}
		return int(a.ID.Partition) - int(b.ID.Partition)
	})
	return out, nil
}

func (in *inspecting) take(rec wal.Record) error {
	if err := in.record(rec); err != nil {
		return err
	}
	p, rest, err := parsePrefix(rec.Payload)
	if err != nil {
		return err
	}
	switch rec.Kind {
	case kindAppend, kindMove:
		return in.sum(rec.Ref, rest)
	case kindState:
		st, _, err := decodeState(p, rest)
		if err != nil {
			return err
		}
		for b, err := range recordbatch.Batches(st.carried) {
			if err != nil {
				return fmt.Errorf("inspect carried batch of %s: %w: %w", p.id, ErrCorrupt, err)
			}
			if err := in.sum(rec.Ref, b.Bytes); err != nil {
				return err
			}
		}
	}
	return nil
}

// sum records a batch. A damaged batch matters only if the log still needs it at the end of the replay.
func (in *inspecting) sum(ref wal.Ref, batch []byte) error {
	h, err := recordbatch.ParseHeader(batch)
	if err != nil {
		return fmt.Errorf("inspect record of commit %d: %w", ref.Seq, ErrCorrupt)
	}
	_, err = recordbatch.VerifyCRC(batch)
	in.sums[batchPlace{ref.Seq, ref.Off, h.BaseOffset}] = placedSum{crc: h.CRC, epoch: h.LeaderEpoch, bad: err != nil}
	return nil
}

// Batches reads and verifies the whole log in this directory and calls take for each batch in order. The first one may
// begin below Start. Below Points.Verbatim there may be gaps (K1). An error names the offset from which the log cannot be read; no batch is skipped.
func (r *Inspected) Batches(take func(BatchSum) error) error {
	if r.Fault != nil {
		return r.Fault
	}
	next := r.Start
	each := func(b BatchSum) error {
		if b.Last < r.Start {
			return nil
		}
		if b.Base != next && !(next == r.Start && b.Base < next) && !(b.Base > next && b.Base <= r.Points.Verbatim) {
			return fmt.Errorf("found batch %d, expected %d: %w", b.Base, next, ErrCorrupt)
		}
		next = b.Last + 1
		return take(b)
	}
	err := r.segmentBatches(func(b *recordbatch.Batch) error { return each(sumOf(&b.Header)) })
	for i := 0; err == nil && i < len(r.log.view); i++ {
		e := &r.log.view[i]
		if e.gap() {
			next = max(next, e.last()+1)
			continue
		}
		if e.placed() {
			var sum BatchSum
			if sum, err = r.placedBatch(e); err == nil {
				err = each(sum)
			}
			continue
		}
		s, ok := r.sums[batchPlace{e.seq, e.off, e.base}]
		if !ok || s.bad {
			err = fmt.Errorf("batch at %d in the WAL, commit %d: %w", e.base, e.seq, ErrCorrupt)
			break
		}
		err = each(BatchSum{Base: e.base, Last: e.last(), CRC: s.crc, LeaderEpoch: s.epoch})
	}
	if err == nil && next != r.End && !(next < r.End && r.End <= r.Points.Verbatim) {
		err = fmt.Errorf("batches end at %d, the log at %d: %w", next, r.End, ErrCorrupt)
	}
	if err != nil {
		return fmt.Errorf("inspect %s from %d on: %w", r.ID, next, err)
	}
	return nil
}

// placedBatch reads and verifies a batch of the view that is in the active segment.
func (r *Inspected) placedBatch(e *entry) (BatchSum, error) {
	path := segment.New(r.log.dir(), r.log.active.base).Path + segment.LogSuffix
	f, err := r.log.store.fs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return BatchSum{}, err
	}
	defer func() { _ = f.Close() }()
	batch := make([]byte, e.size())
	if n, err := f.ReadAt(batch, int64(e.off)); n < len(batch) {
		return BatchSum{}, segmentDamage(path, int64(e.off), err)
	}
	h, err := verifyPlaced(batch, e, path)
	return sumOf(&h), err
}

// segmentBatches reads the segment files up to the synced end, without their indexes.
func (r *Inspected) segmentBatches(take func(*recordbatch.Batch) error) error {
	active := r.log.active
	if active.base < 0 {
		return checkCover(nil, r.Start, r.SegmentEnd, active)
	}
	names, err := segment.Names(r.log.store.fs, r.log.dir())
	if err != nil {
		return err
	}
	names, _ = currentSegments(names, r.log.recorded, r.Start, active.base)
	if err := checkCover(names, r.Start, r.SegmentEnd, active); err != nil {
		return err
	}
	for _, name := range names {
		size, recorded, sum := int64(-1), uint32(0), uint32(0)
		if name.Base == active.base {
			size = active.bytes
		} else if f := findSealed(r.log.recorded, name.Base); f != nil {
			size, recorded = f.bytes, f.sum
		}
		path := name.In(r.log.dir()).Path
		if err := r.segmentFile(path+segment.LogSuffix, size, func(b *recordbatch.Batch) error {
			batch := sumOf(&b.Header)
			sum = batch.Extend(sum)
			return take(b)
		}); err != nil {
			return err
		}
		if err := checkSum(path, recorded, sum); err != nil {
			return err
		}
	}
	return nil
}

// segmentFile reads the first size bytes of a segment, or all if size is -1.
func (r *Inspected) segmentFile(path string, size int64, take func(*recordbatch.Batch) error) error {
	f, err := r.log.store.fs.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	have, err := f.Size()
	if err != nil {
		return err
	}
	if size < 0 {
		size = have
	}
	if have < size {
		return fmt.Errorf("%s has %d bytes, %d were synced: %w", path, have, size, ErrCorrupt)
	}
	in := bufio.NewReaderSize(io.NewSectionReader(f, 0, size), 1<<20)
	var batch []byte
	for at := int64(0); at < size; at += int64(len(batch)) {
		batch = grow(batch[:0], recordbatch.HeaderSize)
		if _, err := io.ReadFull(in, batch); err != nil {
			return segmentDamage(path, at, err)
		}
		h, err := recordbatch.ParseHeader(batch)
		if err != nil || at+int64(h.Size()) > size {
			return segmentDamage(path, at, err)
		}
		batch = grow(batch, h.Size()-recordbatch.HeaderSize)
		if _, err := io.ReadFull(in, batch[recordbatch.HeaderSize:]); err != nil {
			return segmentDamage(path, at, err)
		}
		if _, err := recordbatch.VerifyCRC(batch); err != nil {
			return segmentDamage(path, at, err)
		}
		if err := take(&recordbatch.Batch{Header: h, Bytes: batch}); err != nil {
			return err
		}
	}
	return nil
}

func segmentDamage(path string, position int64, err error) error {
	if err == nil {
		err = errors.New("a batch extends beyond the end")
	}
	return fmt.Errorf("%s at position %d: %w: %w", path, position, ErrCorrupt, err)
}
