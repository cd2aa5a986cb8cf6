package upload_test

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/uploadtest"
)

// want makes local retention ask for the records below an offset.
func (f *fixture) want(offset int64) {
	f.Policy.Store(&upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1, Wanted: offset})
}

// removable returns what may be deleted if local retention asks for all that is stored.
func (f *fixture) removable() int64 {
	f.Helper()
	f.want(f.Head().End)
	offset, _, err := f.p.Removable(f.Context())
	f.must(err)
	return offset
}

func TestChunksThatTheDiskHasWholeAreReplaced(t *testing.T) {
	for start := int64(1); start <= 41; start++ { // at and within chunks and pages
		run(t, tiered, func(f *fixture) {
			f.Produce(42)
			f.backup()
			old := f.Stored()
			f.must(f.Local.AdvanceStart(start))
			kept := slices.DeleteFunc(slices.Clone(old.Chunks), func(e object.Entry) bool { return e.Base >= start })
			for _, e := range old.Chunks[len(kept):] {
				f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(e.ID, object.KindChunk)))
			}
			for _, p := range old.Pages {
				if p.Base >= start {
					f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(p.ID, object.KindPage)))
				}
			}
			if f.p.Again(f.Head().Sequence); f.removable() != 0 {
				f.Fatalf("start %d: local retention may delete the only copy", start)
			}
			f.must(f.p.Check(f.Context()))
			f.settle()
			if s := f.Stored(); !bytes.Equal(s.Batches, old.Batches) || !slices.Equal(s.Chunks[:len(kept)], kept) || f.removable() != 42 {
				f.Fatalf("start %d: chunks %+v", start, s.Chunks)
			}
			head := f.Head()
			if f.backup(); f.Head() != head {
				f.Fatalf("start %d: the repair is repeated", start)
			}
		})
	}
}

func TestARepairKeepsTransactionsAndWaitsForTheOwner(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Write(1) // has no record after the cut, and spans E
		f.Write(2) // is aborted in the replaced chunks
		f.Write(3) // has records on both sides of the cut, and spans E
		f.Produce(5)
		f.Write(2)
		f.Write(3)
		f.Mark(2, false)
		f.Write(4) // begins after the cut, and spans E
		f.Produce(1)
		f.Write(5) // holds the last stable offset
		f.Mark(1, true)
		f.Mark(3, false)
		f.Mark(4, true)
		f.p.Backup()
		f.settle()
		f.nowMs += 5 * 60_000
		f.settle()
		old := f.Matches(13)
		f.restart()
		f.must(f.Local.AdvanceStart(6))
		f.p.Again(f.Head().Sequence)
		f.must(f.p.Check(f.Context()))
		r, err := f.until()
		if f.must(err); r.State != upload.Proposed || f.removable() != 0 {
			f.Fatalf("%+v", r)
		}
		f.must(f.commit(r.Change))
		f.p.Resolve(nil)
		f.n.OwnerLag.Store(1)
		if f.settle(); f.removable() != 0 {
			f.Fatal("released before the owner has the head")
		}
		f.n.OwnerLag.Store(0)
		s := f.Stored()
		if f.removable() != 13 || s.Chunks[2].ID == old.Chunks[2].ID || len(s.Transactions) != 3 || !slices.Equal(s.Transactions, old.Transactions) ||
			!reflect.DeepEqual(s.Footers, old.Footers) {
			f.Fatalf("%+v after %+v", s.Manifest, old.Manifest)
		}
	})
}

func TestANewLeaderKeepsTheOnlyCopyOfALostChunk(t *testing.T) {
	harms := map[string]func(*fixture, object.ID) error{
		"missing": func(f *fixture, id object.ID) error {
			return f.n.Objects.Delete(f.Context(), f.Folder.Name(id, object.KindChunk))
		},
		"marked": func(f *fixture, id object.ID) error {
			return f.n.Objects.Put(f.Context(), f.Folder.Name(id, object.KindDamaged), []byte("x"))
		},
	}
	for name, harm := range harms {
		for _, c := range []struct{ start, chunk, removable int64 }{{0, 0, 0}, {6, 2, 0}, {6, 10, 0}, {8, 2, 0}, {6, 0, 42}} {
			run(t, tiered, func(f *fixture) {
				f.Produce(42)
				f.backup()
				old := f.Stored()
				f.must(f.Local.AdvanceStart(c.start))
				f.must(harm(f, old.Chunks[c.chunk].ID))
				f.p.Again(f.Head().Sequence)
				if f.restart(); f.removable() != c.removable {
					f.Fatalf("%s, %+v: local retention may delete below %d", name, c, f.removable())
				}
				f.must(f.p.Check(f.Context()))
				f.settle()
				first, lists := f.removable(), f.n.Store.Counts().Calls[objstore.OpList]
				if first != 42 || f.removable() != 42 || f.n.Store.Counts().Calls[objstore.OpList] != lists {
					f.Fatalf("%s, %+v: the leader holds its records, or lists the store again", name, c)
				}
				if f.restart(); f.removable() != 42 || c.removable == 0 && !bytes.Equal(f.Stored().Batches, old.Batches) {
					f.Fatalf("%s, %+v: the chunk was not replaced", name, c)
				}
			})
		}
	}
}

func TestChunkThatWasPutBackIsReleasedDespiteItsMark(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Produce(42)
		f.backup()
		f.must(f.Local.AdvanceStart(10))
		f.must(f.n.Objects.Put(f.Context(), f.Folder.Name(f.Stored().Chunks[2].ID, object.KindDamaged), []byte("mark")))
		f.want(20)
		if offset, _, err := f.p.Removable(f.Context()); offset != 20 || err != nil {
			f.Fatalf("released up to %d: %v", offset, err)
		}
	})
}

func TestEachReleaseLooksForItsChunks(t *testing.T) {
	for _, c := range []struct {
		name     string
		released int64 // before the chunk of offsets 8 to 11 is lost
		err      error
	}{{"the disk has the chunk", 8, nil}, {"the disk has a part", 10, upload.ErrOnlyCopy}} {
		run(t, tiered, func(f *fixture) {
			f.Produce(42)
			f.backup()
			old := f.Stored()
			f.want(c.released)
			if offset, _, err := f.p.Removable(f.Context()); offset != c.released || err != nil {
				f.Fatalf("%s: released up to %d: %v", c.name, offset, err)
			}
			f.must(f.Local.AdvanceStart(c.released))
			f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(old.Chunks[2].ID, object.KindChunk)))
			f.want(20)
			if offset, _, err := f.p.Removable(f.Context()); offset != 0 || !errors.Is(err, c.err) {
				f.Fatalf("%s: the only copy is released up to %d: %v", c.name, offset, err)
			}
			if c.err != nil {
				f.moveStart(c.released) // as the error advises
				if f.removable() != 0 {
					f.Fatalf("%s: released before the repair", c.name)
				}
			}
			f.must(f.p.Check(f.Context()))
			if f.settle(); f.removable() != 42 || !bytes.HasSuffix(f.Stored().Batches, old.Batches[c.released*uploadtest.BatchBytes:]) {
				f.Fatalf("%s: the chunk was not replaced", c.name)
			}
		})
	}
}
