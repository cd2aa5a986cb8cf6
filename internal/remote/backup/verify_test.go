package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sample is a backup of one partition. It has 11 chunks of 10 offsets, in pages of 4, and begins at offset 15.
type sample struct {
	*testing.T
	mem    *objstore.Mem
	d      *catalog.Descriptor
	chunks []string
	pages  []string
}

func (s *sample) must(errs ...error) {
	if s.Helper(); errors.Join(errs...) != nil {
		s.Fatal(errors.Join(errs...))
	}
}

func newSample(t *testing.T) *sample {
	s, ctx, random := &sample{T: t, mem: objstore.NewMem()}, t.Context(), uint64(1000)
	s.mem.PageSize = 3
	f := object.Folder{Cluster: "c", Topic: uuid.UUID{1}}
	b := object.Builder{Store: s.mem, Folder: f, PageEntries: 4, NewID: func() object.ID { random--; return object.ID{Sequence: 1, Random: random} }}
	for base := int64(0); base < 110; base += 10 {
		e := object.Entry{ID: b.NewID(), Base: base, End: base + 10, DataBytes: 100, FooterBytes: object.FooterBytes(1, 0)}
		s.chunks = append(s.chunks, f.Name(e.ID, object.KindChunk))
		s.must(s.mem.Put(ctx, f.Name(e.ID, object.KindChunk), make([]byte, e.Size())), b.Add(ctx, e))
	}
	m, err := b.Finish(ctx, object.State{End: 110})
	s.must(err)
	for _, p := range m.Pages {
		s.pages = append(s.pages, f.Name(p.ID, object.KindPage))
	}
	id := catalog.ID{Number: 1}
	w := catalog.NewWriter(ctx, s.mem, "c", id, time.Now(), 0)
	s.must(w.AddTopic(catalog.Topic{Name: "orders", ID: f.Topic, Partitions: 1}), w.AddHead("orders", catalog.Head{Topic: f.Topic,
		Head: &metadata.Head{Sequence: 1, LogStart: 15, End: 110, Manifest: metadata.ManifestRef{Sequence: 1, Random: m.Random, Checksum: m.Checksum}}}))
	s.d, err = w.Finish(metadata.Empty(), time.Now())
	s.must(err, catalog.Publish(ctx, s.mem, "c", catalog.Entry{ID: id}, 0))
	return s
}

func (s *sample) want(want ...string) {
	s.Helper()
	c := verification{Store: s.mem, Repair: func(_ context.Context, _ uuid.UUID, _ int32, _ *metadata.Head, found []damage) {
		for i := range found {
			found[i].Repair = "repaired"
		}
	}}
	s.must(c.Run(s.Context(), s.d))
	var got []string
	for _, d := range c.Result().Damage {
		got = append(got, strings.TrimSpace(fmt.Sprintf("%s %d-%d %s %s", d.Topic, d.First, d.End, d.Problem[strings.LastIndex(d.Problem, " ")+1:], d.Repair)))
	}
	if !slices.Equal(got, want) || c.Result().Damaged != int64(len(want)) {
		s.Errorf("%q, want %q", got, want)
	}
}

func (s *sample) delete(suffix string) {
	for _, name := range s.mem.Names() {
		if strings.HasSuffix(name, suffix) {
			s.must(s.mem.Delete(s.Context(), name))
		}
	}
}

func TestDamageIsNamedWithItsOffsets(t *testing.T) {
	s := newSample(t)
	s.delete(s.chunks[0]) // below the log start
	s.want()
	s.delete(s.chunks[1])
	s.delete(s.pages[1])
	s.delete(s.chunks[10])
	s.must(s.mem.Put(t.Context(), s.chunks[10], []byte("short")))
	s.want("orders 15-20 missing repaired", "orders 40-80 missing repaired", fmt.Sprintf("orders 100-110 %d repaired", 100+object.FooterBytes(1, 0)))
	s.delete(".manifest")
	s.delete("image-0000")
	s.want("0-0 missing", "orders 15-110 missing repaired")
}

func TestOnlyReadAllFindsWrongBytes(t *testing.T) {
	s := newSample(t) // its chunks have only zeros
	c := verification{Store: s.mem, ReadAll: true}
	if s.must(c.Run(t.Context(), s.d)); c.Result().Damaged != 10 {
		t.Errorf("%+v", c.Result())
	}
}

func TestFailureOfTheStoreIsNoVerdict(t *testing.T) {
	s := newSample(t)
	for _, suffix := range []string{".json", "heads-0000", ".manifest", ".page", "/0/"} {
		store := objstore.NewFaulty(s.mem)
		store.Inject(func(_ objstore.Op, name string) (f objstore.Fault) {
			if strings.HasSuffix(name, suffix) {
				f.Err = objstore.ErrDenied
			}
			return f
		})
		c := verification{Store: store}
		if err := c.Run(t.Context(), s.d); !errors.Is(err, objstore.ErrDenied) || c.Result().Damaged > 0 {
			t.Errorf("%s: %v, %+v", suffix, err, c.Result())
		}
	}
}
