package catalog

import (
	"context"
	"errors"
	"flag"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

var update = flag.Bool("update", false, "write testdata/v1, which must never change after a release")

var (
	sampleID    = ID{7, 0xabc}
	sampleTopic = Topic{Name: "orders", ID: uuid.UUID{1}, Partitions: 2, Settings: map[string]string{"retention.ms": "-1"}, Frozen: true}
	sampleHeads = []Head{
		{Topic: uuid.UUID{1}, Head: &metadata.Head{Sequence: 3, LeaderEpoch: 2, LogStart: 4, End: 9, EndEpoch: 1, Tiered: true, Bytes: 500, Spanning: 1, Offset: 40,
			Manifest: metadata.ManifestRef{Sequence: 3, Epoch: 2, Random: 1<<64 - 1, Size: 90, Checksum: 77}}},
		{Topic: uuid.UUID{1}, Partition: 1, Gap: "it has no leader"}}
	sampleGroups = []Group{{ID: "bill\xffing", Offsets: []Offset{{uuid.UUID{1}, 1, 8, "\x00\xfe", 1700}}}, {ID: "jobs", Share: true, Offsets: []Offset{{Topic: uuid.UUID{1}, Offset: 5}}}}
)

func must(t testing.TB, errs ...error) {
	if t.Helper(); errors.Join(errs...) != nil {
		t.Fatal(errors.Join(errs...))
	}
}

func writeSample(t testing.TB, s objstore.Store, id ID, partBytes int) *Descriptor {
	ctx, began := context.Background(), time.UnixMilli(1_700_000_000_000)
	im, _, err := metadata.Apply(metadata.Empty(), metadata.Entry{Event: &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion,
		Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}})
	w := NewWriter(ctx, s, "c", id, began, partBytes)
	must(t, err, w.AddGroup(sampleGroups[0]), w.AddGroup(sampleGroups[1]), w.AddTopic(sampleTopic), w.AddHead("orders", sampleHeads[0]), w.AddHead("orders", sampleHeads[1]))
	d, err := w.Finish(im, began.Add(time.Second))
	must(t, err, Publish(ctx, s, "c", Entry{ID: id}, 0))
	return d
}

func collect[T any](all iter.Seq2[T, error], errs *[]error) (values []T) {
	for v, err := range all {
		values, *errs = append(values, v), append(*errs, err)
	}
	return values
}

// readSample returns the first error, and checks the content if there is none.
func readSample(t *testing.T, s objstore.Store) error {
	t.Helper()
	d, err := Read(t.Context(), s, "c", sampleID)
	if err != nil {
		return err
	}
	im, err := d.Image(t.Context(), s)
	errs := []error{err}
	got := []any{collect(d.ReadTopics(t.Context(), s), &errs), collect(d.ReadHeads(t.Context(), s), &errs), collect(d.ReadGroups(t.Context(), s), &errs)}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	d.Parts = Parts{}
	want := &Descriptor{Cluster: "c", ID: sampleID, Time: time.UnixMilli(1_700_000_000_000).UTC(), Finished: time.UnixMilli(1_700_000_001_000).UTC(), GapCount: 1,
		Gaps: []Gap{{"orders", 1, "it has no leader"}}, MetadataVersion: 4, Topics: 1, Partitions: 2, FrozenTopics: 1, Groups: 2, Offsets: 2, Bytes: 500}
	if !reflect.DeepEqual(d, want) || im.Cluster().ID != "c" || !reflect.DeepEqual(got, []any{[]Topic{sampleTopic}, sampleHeads, sampleGroups}) {
		t.Errorf("%+v\n%+v", d, got)
	}
	return nil
}

func content(t testing.TB, s objstore.Store, name string) []byte {
	data, _, err := s.Read(context.Background(), name, 1<<20)
	must(t, err)
	return data
}

func TestFirstFormatStaysReadable(t *testing.T) {
	const dir = "testdata/v1"
	s := objstore.NewMem()
	if *update {
		writeSample(t, s, sampleID, 0)
		must(t, Publish(t.Context(), s, "c", Entry{ID: sampleID}, Forever))
		for _, name := range s.Names() {
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755), os.WriteFile(filepath.Join(dir, name), content(t, s, name), 0o644))
		}
		return
	}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		return errors.Join(err, s.Put(t.Context(), name, data))
	}))
	must(t, readSample(t, s))
	if all, err := List(t.Context(), s, "c"); err != nil || len(all) != 1 || all[0].KeptUntilMs != Forever {
		t.Error(all, err)
	}
}

func TestEveryDamagedObjectIsNamed(t *testing.T) {
	s := objstore.NewMem()
	if d := writeSample(t, s, sampleID, 64); len(d.Parts.Heads) < 3 {
		t.Fatalf("the heads have %d parts", len(d.Parts.Heads))
	}
	must(t, readSample(t, s))
	for _, name := range s.Names() {
		if name == draftName("c", sampleID) {
			continue
		}
		good := content(t, s, name)
		flipped := slices.Clone(good)
		flipped[len(good)/2] ^= 1
		for _, bad := range [][]byte{nil, good[:len(good)/2], append(slices.Clone(good), 'x'), flipped} {
			if must(t, s.Delete(t.Context(), name)); bad != nil {
				must(t, s.Put(t.Context(), name, bad))
			}
			var lost *ObjectError
			if err := readSample(t, s); !Lost(err) || !errors.As(err, &lost) || lost.Name != name {
				t.Errorf("%s with %d of %d bytes: %v", name, len(bad), len(good), err)
			}
		}
		must(t, s.Delete(t.Context(), name), s.Put(t.Context(), name, good))
	}
}

func TestDescriptorOfAnotherBackupOrRelease(t *testing.T) {
	s := objstore.NewMem()
	writeSample(t, s, sampleID, 0)
	data := content(t, s, DescriptorName("c", sampleID))
	if _, err := decodeDescriptor("", data, "c", ID{8, 0xabc}); !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
	if _, err := decodeDescriptor("", []byte(strings.Replace(string(data), `"version": 1`, `"version": 2`, 1)), "c", sampleID); !errors.Is(err, ErrNewer) || Lost(err) {
		t.Error(err)
	}
}

func TestLargeGroupIsSplit(t *testing.T) {
	s := objstore.NewMem()
	w := NewWriter(t.Context(), s, "c", sampleID, time.Now(), 0)
	must(t, w.AddGroup(Group{ID: "g", Offsets: make([]Offset, 2*MaxGroupOffsets+1)}))
	d, err := w.Finish(metadata.Empty(), time.Now())
	must(t, err)
	var errs []error
	if got := collect(d.ReadGroups(t.Context(), s), &errs); errors.Join(errs...) != nil || len(got) != 3 || d.Groups != 1 || d.Offsets != 2*MaxGroupOffsets+1 {
		t.Errorf("%d pieces of %+v: %v", len(got), d, errs)
	}
}

func TestTheLastKeepCounts(t *testing.T) {
	s := objstore.NewMem()
	s.PageSize = 2
	writeSample(t, s, ID{6, 1}, 0)
	writeSample(t, s, sampleID, 0)
	must(t, s.Put(t.Context(), markName("c", ID{5, 1}, mark{1, 9}), []byte("of a deleted descriptor")), s.Put(t.Context(), IndexFolder("c")+"notes", []byte("x")))
	var before int64
	for _, until := range []int64{Forever, 5, 0, 9, 8, 7, 6, 5, 4, 3, 2, 2} { // serial 10 sorts before serial 2
		all, err := List(t.Context(), s, "c")
		if err != nil || len(all) != 2 || all[0].KeptUntilMs != 0 || all[1].KeptUntilMs != before {
			t.Fatalf("%+v, %v; want %d", all, err, before)
		}
		must(t, Publish(t.Context(), s, "c", all[1], until))
		before = until
	}
	for _, name := range s.Names() {
		id, inIndex, ok := ParseName("c", name)
		if ok == strings.HasSuffix(name, "notes") || ok && (!strings.Contains(name, id.String()) || inIndex != strings.Contains(name, "/index/")) {
			t.Errorf("%s: %v, %v, %v", name, id, inIndex, ok)
		}
	}
	if last, err := LastNumber(t.Context(), s, "c"); err != nil || last != 7 {
		t.Error(last, err)
	}
}

func FuzzObjects(f *testing.F) {
	s := objstore.NewMem()
	writeSample(f, s, sampleID, 0)
	for _, name := range s.Names() {
		f.Add(content(f, s, name))
		f.Add([]byte(name))
	}
	f.Add(sampleGroups[0].AppendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = decodeDescriptor("", data, "c", sampleID)
		_, _ = decodeTopic(data)
		_, _ = decodeHead(data)
		if part, err := decodePart("", data); err == nil && len(part) > MaxPartBytes {
			t.Errorf("a part of %d bytes", len(part))
		}
		if id, _, ok := ParseName("c", string(data)); ok && !strings.Contains(string(data), id.String()) {
			t.Errorf("%q has the id %v", data, id)
		}
		if g, err := DecodeGroup(data); err == nil {
			if again, err := DecodeGroup(g.AppendTo(nil)); err != nil || !reflect.DeepEqual(g, again) {
				t.Errorf("%+v became %+v, %v", g, again, err)
			}
		}
	})
}
