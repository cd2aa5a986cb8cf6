package metalog

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// storage keeps the core's frames in a WAL and its images in files. Only the owner goroutine calls write; any goroutine may call read.
type storage struct {
	fs     vfs.FS
	dir    string
	wal    *wal.WAL
	sub    wal.Sub
	index  index
	mark   atomic.Int64 // the known commit, for the header of each commit
	scrape []byte       // reused by write

	imageSize int64 // bytes of the newest image file at the start
	replayed  int64 // bytes of the entries after it that the start applied

	log *slog.Logger

	imageMu        sync.Mutex // guards the image files
	pastImageEvery int64      // see Options
}

const (
	walDir = "log"
	// maxRecordBytes is the size from which entries are written to another record.
	maxRecordBytes = 1 << 20
)

// openStorage replays the directory. It calls durable on the WAL's goroutine with the last batch that is on disk.
func openStorage(o *Options, damage onDamage, durable func(batch int64), fatal func(error)) (*storage, core.Recovered, *metadata.Image, error) {
	s := &storage{fs: o.FS, dir: o.Dir, log: o.Logger, pastImageEvery: o.PastImageEvery}
	s.sub.Durable = durable
	fail := func(err error) (*storage, core.Recovered, *metadata.Image, error) {
		return nil, core.Recovered{}, nil, err
	}
	if err := o.FS.MkdirAll(filepath.Join(o.Dir, walDir), 0o700); err != nil {
		return fail(fmt.Errorf("make metadata directory: %w", err))
	}
	if err := o.FS.SyncDir(o.Dir); err != nil {
		return fail(fmt.Errorf("sync metadata directory: %w", err))
	}
	file, im, err := s.newestImage()
	if err != nil {
		return fail(err)
	}
	staged, stagedImage := s.stagedImage()
	rp := replay{s: s, image: im, applied: im.Offset() + 1, staged: stagedImage}
	rp.r = core.NewRebuilder(o.Genesis.Founders, metaOf(file), metaOf(staged), o.TailBytes)
	options := wal.Options{
		FS: o.FS, Dir: filepath.Join(o.Dir, walDir), SlotBytes: o.SlotBytes,
		MaxBytes:  historyFactor*o.HistoryBytes + spareFiles*o.SlotBytes,
		RingBytes: min(o.TailBytes, 4*o.SlotBytes), Reserve: 1, Logger: o.Logger, OnFatal: fatal,
		Mark: func() uint64 { return uint64(s.mark.Load()) },
		OnFault: func(f wal.Fault) error {
			if damage == stopAtOnce {
				return errDamageFound
			}
			o.Logger.Error("metadata log: damaged commits", "from", f.FromSeq, "to", f.ToSeq, "slot", f.Slot, "why", f.Why)
			rp.r.Gap(f.ToSeq - f.FromSeq + 1)
			return nil
		},
	}
	if damage == correctBits {
		options.Salvage = acceptOneBit
	}
	w, rec, err := wal.Open(options, rp.record)
	if err != nil {
		return fail(fmt.Errorf("open metadata log: %w", err))
	}
	s.wal = w
	r, err := rp.r.Finish(int64(rec.LastMark))
	if err == nil && rp.r.StagedInForce() {
		_, err = s.promoteStaged(staged.Meta.At.End)
	}
	if err == nil {
		err = rp.finish(r)
	}
	if err != nil {
		_ = w.Close() // the first error is returned
		return fail(fmt.Errorf("recover metadata log: %w", err))
	}
	s.mark.Store(r.Commit)
	s.replayed = rp.bytes
	o.Logger.Info("metadata log recovered", "start", r.Start, "commit", r.Commit, "end", r.End(), "image", r.Image.End,
		"epoch", r.Epoch(), "fault", r.Fault != nil, "records", rec.Records, "elapsed", rec.Elapsed)
	return s, r, rp.image, nil
}

// newestImage returns the newest readable image file, or nil and an empty image if there is none.
func (s *storage) newestImage() (*core.ImageFile, *metadata.Image, error) {
	ends, err := listImages(s.fs, s.dir)
	if err != nil {
		return nil, nil, err
	}
	for _, end := range ends {
		f, im, err := loadImage(s.fs, s.dir, end)
		if err == nil {
			s.imageSize = int64(len(f.Data))
			return f, im, nil
		}
		if vfs.OutOfDescriptors(err) { // the file may be intact
			return nil, nil, err
		}
		s.log.Error("metadata image unreadable, using the previous one", "end", end, "error", err)
	}
	return nil, metadata.Empty(), nil
}

// replay rebuilds the log, the index and the image while the WAL is read.
type replay struct {
	s       *storage
	r       *core.Rebuilder
	image   *metadata.Image
	applied int64
	staged  *metadata.Image // metadata of an image whose installation has not been replayed yet
	since   int             // frames since the last call of apply
	bytes   int64           // size of the entries applied since the newest image
}

func (rp *replay) record(rec wal.Record) error {
	ms, indexedHere := frameTime(rec.Payload), false
	return decodeFrames(rec.Kind, rec.Payload, func(f *core.Frame) error {
		start := rp.r.Start()
		appended, err := rp.r.Frame(f)
		if err != nil {
			return err
		}
		if rp.staged != nil && rp.r.StagedInForce() {
			rp.image, rp.applied, rp.staged, rp.bytes = rp.staged, rp.staged.Offset()+1, nil, 0
		}
		if rp.r.Start() != start {
			rp.s.index.clear()
			indexedHere = false
		}
		switch {
		case appended && !indexedHere:
			rp.s.index.add(indexed{first: f.Entry.Offset, ms: ms, ref: rec.Ref})
			indexedHere = true
		case !appended:
			rp.s.index.cut(rp.r.End())
		}
		if rp.since++; rp.since < 512 {
			return nil
		}
		rp.since = 0
		err = rp.apply(rp.r.Slice(rp.applied))
		rp.r.Trim(rp.applied)
		return err
	})
}

// apply applies entries that are known to be committed to the image.
func (rp *replay) apply(entries []Entry) error {
	if len(entries) == 0 {
		return nil
	}
	im, err := applyEntries(rp.image, entries, nil)
	if err != nil {
		return err
	}
	rp.image, rp.applied = im, rp.applied+int64(len(entries))
	for i := range entries {
		rp.bytes += entries[i].Size()
	}
	return nil
}

// finish applies the remaining committed entries.
func (rp *replay) finish(r core.Recovered) error {
	n := r.Commit - rp.applied
	if n <= 0 {
		return nil
	}
	skip := rp.applied - r.Base.End
	if skip < 0 || skip+n > int64(len(r.Entries)) {
		return fmt.Errorf("apply from %d to %d: %w: entries are available from %d on", rp.applied, r.Commit, core.ErrChain, r.Base.End)
	}
	return rp.apply(r.Entries[skip : skip+n])
}

// write appends the frames of a batch to the WAL. The batch is durable when its last record is.
func (s *storage) write(batch int64, frames []core.Frame) error {
	now := time.Now().UnixMilli()
	for i := 0; i < len(frames); {
		n := i + 1
		if frames[i].Kind == core.FrameEntry {
			n = i + entriesInRecord(frames[i:])
		}
		mark := batch - 1
		if n == len(frames) {
			mark = batch
		}
		s.scrape = s.scrape[:0]
		if frames[i].Kind == core.FrameEntry {
			size := int64(0)
			for j := i; j < n; j++ {
				size += frames[j].Entry.Size()
			}
			s.scrape = slices.Grow(appendFrameHeader(s.scrape, frames[i].Known, now), int(size))
			for j := i; j < n; j++ {
				s.scrape = appendEntry(s.scrape, &frames[j].Entry)
			}
		} else {
			s.scrape = appendFrame(s.scrape, &frames[i], now)
		}
		ref, err := s.wal.Append(uint8(frames[i].Kind), len(s.scrape), func(dst []byte) { copy(dst, s.scrape) }, &s.sub, mark)
		if err != nil {
			return fmt.Errorf("append to metadata log: %w", err)
		}
		switch frames[i].Kind {
		case core.FrameEntry:
			s.index.add(indexed{first: frames[i].Entry.Offset, ms: now, ref: ref})
		case core.FrameTruncate:
			s.index.cut(frames[i].Offset)
		case core.FrameReset:
			s.index.clear()
		}
		i = n
	}
	return nil
}

// entriesInRecord returns the number of leading entries that go into one record. It never splits a group, so a torn commit cannot either.
func entriesInRecord(frames []core.Frame) int {
	n, size := 0, int64(0)
	for i := range frames {
		if frames[i].Kind != core.FrameEntry {
			break
		}
		size += frames[i].Entry.Size()
		if size > maxRecordBytes && n > 0 {
			break
		}
		if !frames[i].Entry.More {
			n = i + 1
		}
	}
	return max(n, 1)
}

// read returns at least one and about maxBytes of entries from offset on, all below limit.
func (s *storage) read(offset, limit, maxBytes int64) ([]Entry, error) {
	var out []Entry
	size := int64(0)
	for offset < limit && (size < maxBytes || len(out) > 0 && out[len(out)-1].More) {
		rec, next, ok := s.index.find(offset)
		if !ok {
			break
		}
		payload, err := s.wal.Read(rec.ref, nil)
		if err != nil {
			return nil, fmt.Errorf("read metadata entries from %d: %w", offset, err)
		}
		before := offset
		err = decodeFrames(uint8(core.FrameEntry), payload, func(f *core.Frame) error {
			if f.Entry.Offset != offset || offset >= limit || next >= 0 && offset >= next || size >= maxBytes && !out[len(out)-1].More {
				return nil
			}
			out = append(out, f.Entry)
			size += f.Entry.Size()
			offset++
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read metadata entries from %d: %w", offset, err)
		}
		if offset == before {
			break
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("read metadata entries from %d: %w", offset, ErrOffsetOutOfRange)
	}
	return out, nil
}

func (s *storage) close() error { return s.wal.Close() }
