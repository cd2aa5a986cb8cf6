package metalog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// Stopped is the log of a member that is not running, with all entries that it has, committed or not.
type Stopped struct {
	Image  *metadata.Image
	End    int64
	Epoch  uint64
	LastMs int64 // when the last entry was written here, in Unix milliseconds; 0 if there is none in the files
	Voters []Member
	Fault  *Fault // entries from its offset on may be missing
}

// ReadStopped reads the log in a directory without changing it.
func ReadStopped(fsys vfs.FS, dir string, founders []Member) (*Stopped, error) {
	s := &storage{fs: vfs.ReadOnly(fsys), dir: dir, log: slog.New(slog.DiscardHandler)}
	file, im, err := s.newestImage()
	if err != nil {
		return nil, err
	}
	staged, stagedImage := s.stagedImage()
	rp := replay{s: s, image: im, applied: im.Offset() + 1, staged: stagedImage}
	rp.r = core.NewRebuilder(founders, metaOf(file), metaOf(staged), 0)
	out := &Stopped{}
	rec, err := wal.Inspect(wal.Options{FS: s.fs, Dir: filepath.Join(dir, walDir), Logger: s.log, OnFault: func(f wal.Fault) error {
		rp.r.Gap(f.ToSeq - f.FromSeq + 1)
		return nil
	}}, func(rec wal.Record) error {
		if core.FrameKind(rec.Kind) == core.FrameEntry {
			out.LastMs = frameTime(rec.Payload)
		}
		return rp.record(rec)
	})
	if err != nil {
		return nil, fmt.Errorf("read metadata log: %w", err)
	}
	r, err := rp.r.Finish(int64(rec.LastMark))
	if err == nil {
		err = rp.finish(r)
	}
	if err == nil {
		out.Image, err = applyRest(rp.image, &r)
	}
	if err != nil {
		return nil, fmt.Errorf("read metadata log: %w", err)
	}
	out.End, out.Epoch, out.Voters, out.Fault = r.End(), r.Epoch(), r.Voters[len(r.Voters)-1].Members, r.Fault
	return out, nil
}

// applyRest applies the entries that this member does not know to be committed.
func applyRest(im *metadata.Image, r *core.Recovered) (*metadata.Image, error) {
	return applyEntries(im, r.Entries[min(max(im.Offset()+1-r.Base.End, 0), int64(len(r.Entries))):], nil)
}

// TakeOver makes Self the only voter of the log in its directory, although no majority has agreed, and appends the events that decide
// returns (G21). decide gets the image after all entries that Self has. TakeOver returns the new epoch when everything is durable and
// committed.
//
// No process may use the directory, and a majority of the voters must be lost permanently: entries that only they have are lost, and if they
// came back, there would be two clusters. After a crash, TakeOver can be repeated.
func TakeOver(o Options, decide Proposal) (epoch uint64, err error) {
	o.defaults()
	var durable waitable
	s, r, im, err := openStorage(&o, leaveGap, durable.set, func(error) { durable.close() })
	if err != nil {
		return 0, fmt.Errorf("open metadata log in %s: %w", o.Dir, err)
	}
	defer func() { err = errors.Join(err, s.close()) }()
	c := core.New(core.Config{Self: o.Self, Boot: o.Boot, Nonce: o.Nonce, TailBytes: o.TailBytes}, r)
	if im, err = applyRest(im, &r); err != nil {
		return 0, fmt.Errorf("take over the metadata log: %w", err)
	}
	events, err := decide(im)
	if err != nil {
		return 0, err
	}
	if epoch, err = c.TakeOver(groups(im, events)); err != nil {
		return 0, fmt.Errorf("take over the metadata log: %w", err)
	}
	for out := c.Take(); len(out.Frames) > 0; out = c.Take() {
		if im, err = applyFrames(im, out.Frames); err != nil { // before they are written
			return 0, fmt.Errorf("take over the metadata log: %w", err)
		}
		if err := s.write(out.Batch, out.Frames); err != nil {
			return 0, err
		}
		if err := durable.wait(context.Background(), out.Batch); err != nil {
			return 0, fmt.Errorf("take over the metadata log: write to %s: %w", o.Dir, err)
		}
		c.Persisted(out.Batch)
		c.CommitAlone()
		s.mark.Store(c.Commit())
	}
	return epoch, c.Halted()
}

// groups divides events into groups of at most about 1 MiB.
func groups(im *metadata.Image, events []metadata.Event) (all [][]core.NewEntry) {
	var author *metadata.Author
	if im.NamesAuthors() {
		author = &metadata.Author{Reason: "unsafe-recover"}
	}
	size, now := int64(maxRecordBytes), time.Now().UnixMilli()
	for _, ev := range events {
		e := core.NewEntry{Type: EntryEvent, Payload: metadata.AppendEventAt(nil, ev, now, author)}
		if size += core.EntryHeaderSize + int64(len(e.Payload)); size > maxRecordBytes {
			all, size = append(all, nil), 0
		}
		all[len(all)-1] = append(all[len(all)-1], e)
	}
	return all
}

// applyFrames applies the entries among frames that were not written yet.
func applyFrames(im *metadata.Image, frames []core.Frame) (*metadata.Image, error) {
	var entries []Entry
	for i := range frames {
		if frames[i].Kind == core.FrameEntry {
			entries = append(entries, frames[i].Entry)
		}
	}
	return applyEntries(im, entries, nil)
}
