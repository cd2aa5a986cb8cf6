package metalog

import (
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// Inspection describes the metadata directory of a member that is not running.
type Inspection struct {
	Start, Commit, End int64
	Epoch              uint64
	Promised           Ballot
	Fault              *Fault // entries from its offset on do not count until they are repaired
	Torn               bool   // the last commit is torn. It was never acknowledged, and the next start discards it
	Damage             []string
	Repaired           []string     // damage that is still in the files but was repaired from other members
	Images             []ImageFound // newest first

	voters int // in the last set that could be read; 0 for the founders
}

// ImageFound describes an image file.
type ImageFound struct {
	End   int64           // the image contains the entries below
	Image *metadata.Image // nil if Err is set
	Err   error
}

// Inspect reads a metadata directory without changing it and calls take for every committed entry, in order and after verifying the hash
// chain. If the log starts at an installed image, the first offset is that of the image. The member must not be running.
func Inspect(fsys vfs.FS, dir string, take func(e *Entry) error) (*Inspection, error) {
	out := &Inspection{}
	s := &storage{fs: vfs.ReadOnly(fsys), dir: dir, log: slog.New(slog.DiscardHandler)}
	ends, err := listImages(s.fs, dir)
	if err != nil {
		return nil, err
	}
	var newest *core.ImageFile
	for _, end := range ends {
		f, im, err := loadImage(s.fs, dir, end)
		out.Images = append(out.Images, ImageFound{End: end, Image: im, Err: err})
		if err == nil && newest == nil {
			newest = f
		}
	}
	staged, _ := s.stagedImage()
	in := inspecting{r: core.NewRebuilder(nil, metaOf(newest), metaOf(staged), 0), take: take, out: out}
	rec, err := wal.Inspect(wal.Options{FS: s.fs, Dir: filepath.Join(dir, walDir), Logger: s.log, OnFault: func(f wal.Fault) error {
		out.Damage = append(out.Damage, fmt.Sprintf("commits %d to %d, slot %d at %d: %s", f.FromSeq, f.ToSeq, f.Slot, f.Position, f.Why))
		in.r.Gap(f.ToSeq - f.FromSeq + 1)
		return nil
	}}, in.record)
	if err != nil {
		return nil, fmt.Errorf("inspect metadata log: %w", err)
	}
	out.Torn = rec.TornSeq != 0
	r, err := in.r.Finish(int64(rec.LastMark))
	if err != nil {
		return nil, fmt.Errorf("inspect metadata log: %w", err)
	}
	out.Start, out.Commit, out.Promised, out.Fault = r.Start, r.Commit, r.Promised, r.Fault
	out.End, out.Epoch = r.End(), r.Epoch()
	out.voters = len(r.Voters[len(r.Voters)-1].Members)
	return out, in.rest(&r)
}

// inspecting passes entries to take as soon as they are known to be committed.
type inspecting struct {
	r     *core.Rebuilder
	out   *Inspection
	take  func(e *Entry) error
	next  int64 // offset of the next entry to pass to take
	since int
}

func (in *inspecting) record(rec wal.Record) error {
	return decodeFrames(rec.Kind, rec.Payload, func(f *core.Frame) error {
		if _, err := in.r.Frame(f); err != nil {
			return err
		}
		if f.Kind == core.FrameClear {
			in.out.Repaired, in.out.Damage = append(in.out.Repaired, in.out.Damage...), nil
		}
		if in.since++; in.since < 512 {
			return nil
		}
		in.since = 0
		in.next = max(in.next, in.r.Start())
		err := in.give(in.r.Slice(in.next))
		in.r.Trim(in.next)
		return err
	})
}

func (in *inspecting) give(entries []Entry) error {
	for i := range entries {
		if err := in.take(&entries[i]); err != nil {
			return err
		}
		in.next = entries[i].Offset + 1
	}
	return nil
}

// rest passes the remaining committed entries to take.
func (in *inspecting) rest(r *core.Recovered) error {
	in.next = max(in.next, r.Start)
	if in.next >= r.Commit {
		return nil
	}
	if in.next < r.Base.End {
		return fmt.Errorf("inspect metadata log: %w: entries from %d to %d are missing", core.ErrChain, in.next, r.Base.End-1)
	}
	return in.give(r.Entries[in.next-r.Base.End : r.Commit-r.Base.End])
}
