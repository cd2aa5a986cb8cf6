package object

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

var update = flag.Bool("update", false, "write golden files that do not exist")

var (
	background = context.Background()
	folder     = Folder{Cluster: "cluster", Topic: uuid.UUID{1, 2, 3}, Partition: 7}
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// batches returns a batch of two records at each offset, with ten times the offset as its timestamp.
func batches(offsets ...int64) (all []byte) {
	for _, offset := range offsets {
		b := recordbatch.NewBuilder()
		b.SetBaseOffset(offset)
		b.Append(10*offset, []byte("k"), []byte("v"))
		b.Append(10*offset, nil, []byte("w"))
		all = append(all, must(b.Build(recordbatch.None))...)
	}
	return all
}

var sampleAborted = []Aborted{{ProducerID: 5, First: 2, Marker: 12}, {ProducerID: 6, First: 20, Marker: 99}}

// sampleChunk begins inside its first batch, has a gap, and two batches in a block.
func sampleChunk(t testing.TB) ([]byte, Entry) {
	data, e, err := Seal(batches(10, 12, 20, 22, 24), 11, sampleAborted, 2*len(batches(0)))
	if err != nil {
		t.Fatal(err)
	}
	e.ID, e.WrittenMs = ID{Sequence: 3, Epoch: 2, Random: 1 << 63}, 1234
	return data, e
}

// entry returns chunk i of a long log: 10 offsets and 200 bytes each, with timestamps that rise, except for one from the future.
func entry(i int64) Entry {
	e := Entry{ID: ID{Sequence: 1, Random: uint64(i)}, Base: 10 * i, End: 10*i + 10, MaxTimestampMs: 100 * i, DataBytes: 100, FooterBytes: 100}
	if i == 5 {
		e.MaxTimestampMs = 1500
	}
	return e
}

func newBuilder(s objstore.Store, sequence int64) *Builder {
	var n uint64
	return &Builder{Store: s, Folder: folder, PageEntries: 4, NewID: func() ID { n++; return ID{Sequence: sequence, Epoch: 2, Random: n} }}
}

func sampleManifest(t testing.TB, s objstore.Store) *Manifest {
	b := newBuilder(s, 1)
	for i := range int64(22) {
		if err := b.Add(background, entry(i)); err != nil {
			t.Fatal(err)
		}
	}
	return must(b.Finish(background, State{LogStart: 3, End: 220, EndEpoch: 2, Verbatim: 50, Clean: 40, Delete: true, Tiered: true, WrittenMs: 99,
		Transactions: []Transaction{{ProducerID: 6, ProducerEpoch: 1, First: 200}, {ProducerID: 4, First: 210, Commit: true}}}))
}

func stored(s objstore.Store, id ID, kind Kind) []byte {
	b, _, err := s.Read(background, folder.Name(id, kind), 1<<20)
	return must(b, err)
}

// The golden files are promised: later releases must read them, so they are never replaced.
func TestGoldenFiles(t *testing.T) {
	s := objstore.NewMem()
	m := sampleManifest(t, s)
	chunk, e := sampleChunk(t)
	golden := func(name string, written []byte) []byte {
		path := filepath.Join("testdata", name)
		if _, err := os.Stat(path); err != nil && *update {
			must(0, os.WriteFile(path, written, 0o644))
		}
		b := must(os.ReadFile(path))
		if !bytes.Equal(b, written) {
			t.Errorf("%s is now written differently", name)
		}
		return b
	}
	if got := must(ParseManifest(golden("1.manifest", stored(s, m.ID, KindManifest)))); !reflect.DeepEqual(got, m) {
		t.Errorf("manifest %+v, expected %+v", got, m)
	}
	page := must(ParsePage(golden("1.page", stored(s, m.Pages[1].ID, KindPage)), m.Pages[1]))
	if want := []Entry{entry(4), entry(5), entry(6), entry(7)}; !slices.Equal(page, want) {
		t.Errorf("page %+v, expected %+v", page, want)
	}
	if f := must(ParseChunk(golden("1.chunk", chunk), e)); len(f.Blocks) != 3 || !slices.Equal(f.Aborted, sampleAborted) {
		t.Errorf("footer %+v", f)
	}
}

func TestNames(t *testing.T) {
	id := ID{Sequence: 255, Epoch: 16, Random: 1<<64 - 1}
	name := folder.Name(id, KindChunk)
	if want := "cluster/topics/AQIDAAAAAAAAAAAAAAAAAA/7/00000000000000ff-00000010-ffffffffffffffff.chunk"; name != want {
		t.Fatalf("name %s, expected %s", name, want)
	}
	if f, got, kind, ok := ParseName(name); !ok || f != folder || got != id || kind != KindChunk {
		t.Fatal(f, got, kind, ok)
	}
	for _, change := range [][2]string{{"/7/", "/07/"}, {"/7/", "/-7/"}, {"ff-0", "FF-0"}, {".chunk", ".chunk.tmp"}, {".chunk", ""}, {"topics", "backups"},
		{"/0000", "/8000"}, {"cluster", ""}, {"cluster", ".."}, {"/7/", "/7/8/"}, {"AQID", "AQI"}} {
		other := strings.Replace(name, change[0], change[1], 1)
		if _, _, _, ok := ParseName(other); ok {
			t.Errorf("%s was accepted", other)
		}
	}
	for id, want := range map[string]string{"a-B_9": "a-B_9", "../x": "_2e_2e_2fx"} {
		if got := ClusterName(id); got != want || ClusterName(got) != got {
			t.Errorf("the folder of %q is %q, expected %q", id, got, want)
		}
	}
	if long := ClusterName(strings.Repeat("/", 200)); len(long) > maxClusterName || ClusterName(long) != long {
		t.Errorf("the folder of a long id is %q", long)
	}
}

func TestFooterFindsBlocks(t *testing.T) {
	data, e := sampleChunk(t)
	f := must(ParseChunk(data, e))
	for offset, want := range map[int64]int{11: 0, 13: 0, 14: 1, 23: 1, 24: 2, 26: 3} {
		if got := f.Find(offset); got != want {
			t.Errorf("offset %d is in block %d, expected %d", offset, got, want)
		}
	}
	if a, b, c := f.FindTime(11, 121), f.FindTime(24, 0), f.FindTime(11, 241); a != 1 || b != 2 || c != 3 {
		t.Errorf("blocks by time: %d, %d, %d", a, b, c)
	}
	if a, b, c := f.AbortedIn(12, 20), f.AbortedIn(13, 20), f.AbortedIn(13, 21); !slices.Equal(a, sampleAborted[:1]) || b != nil || !slices.Equal(c, sampleAborted[1:]) {
		t.Errorf("aborted: %v, %v, %v", a, b, c)
	}
}

func TestSealRefusesWhatNoReaderWouldAccept(t *testing.T) {
	for name, data := range map[string][]byte{"empty": nil, "overlap": batches(10, 11), "below the base": batches(0), "cut": batches(10)[:70]} {
		if _, _, err := Seal(data, 10, nil, 100); err == nil || errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestEveryFlippedBitAndEveryCutIsNoticed(t *testing.T) {
	s := objstore.NewMem()
	m := sampleManifest(t, s)
	chunk, e := sampleChunk(t)
	for _, c := range []struct {
		name string
		data []byte
		read func(objstore.Store) error
	}{
		{folder.Name(e.ID, KindChunk), chunk, func(s objstore.Store) error { _, err := VerifyChunk(background, s, folder, e, nil); return err }},
		{folder.Name(e.ID, KindChunk), chunk, func(s objstore.Store) error {
			_, err := ReadChunk(background, s, folder, e, make([]byte, e.Size()))
			return err
		}},
		{folder.Name(m.ID, KindManifest), stored(s, m.ID, KindManifest), func(s objstore.Store) error {
			_, err := ReadListedManifest(background, s, folder, m.ID)
			return err
		}},
		{folder.Name(m.Pages[0].ID, KindPage), stored(s, m.Pages[0].ID, KindPage), func(s objstore.Store) error {
			_, err := ReadPage(background, s, folder, m.Pages[0])
			return err
		}},
	} {
		read := func(data []byte) error {
			s := objstore.NewMem()
			must(0, s.Put(background, c.name, data))
			return c.read(s)
		}
		if err := read(c.data); err != nil {
			t.Fatal(err)
		}
		for i := range c.data {
			flipped := bytes.Clone(c.data)
			flipped[i] ^= 1 << (i % 8)
			for _, err := range []error{read(flipped), read(c.data[:i])} {
				if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), c.name) {
					t.Fatalf("%s, byte %d: %v", c.name, i, err)
				}
			}
		}
		if err := c.read(objstore.NewMem()); !Lost(err) || errors.Is(err, ErrDamaged) {
			t.Errorf("%s is missing: %v", c.name, err)
		}
	}
}

func TestSwappedAndNewerObjects(t *testing.T) {
	s := objstore.NewMem()
	m := sampleManifest(t, s)
	data, other := stored(s, m.ID, KindManifest), ID{Sequence: 9}
	must(0, s.Put(background, folder.Name(other, KindManifest), data))
	_, renamed := ReadListedManifest(background, s, folder, other)
	_, unexpected := ReadManifest(background, s, folder, m.ID, m.Checksum+1)
	_, page := ParsePage(stored(s, m.Pages[0].ID, KindPage), m.Pages[1])
	chunk, e := sampleChunk(t)
	e.Checksum++
	_, footer := ParseChunk(chunk, e)
	for i, err := range []error{renamed, unexpected, page, footer} {
		if !errors.Is(err, ErrDamaged) {
			t.Errorf("case %d: %v", i, err)
		}
	}
	data[5] = 2
	data, _ = endFrame(data[:len(data)-8], 0)
	if _, err := ParseManifest(data); !errors.Is(err, ErrNewer) || Lost(err) {
		t.Errorf("version 2: %v", err)
	}
}

func TestSearchesReadFewPages(t *testing.T) {
	s := objstore.NewMem()
	m := sampleManifest(t, s)
	reads := 0
	read := func(p Page) ([]Entry, error) { reads++; return ReadPage(background, s, folder, p) }
	atMost := func(n int) {
		t.Helper()
		if reads > n {
			t.Fatalf("%d pages were read", reads)
		}
		reads = 0
	}
	for from := int64(0); from <= 220; from += 5 {
		var rest []Entry
		var size, newest int64 = 0, -1
		for i := from / 10; i < 22; i++ {
			rest, size, newest = append(rest, entry(i)), size+200, max(newest, entry(i).MaxTimestampMs)
		}
		if e, found, err := m.Find(read, from); err != nil || found != (from < 220) || found && e != rest[0] {
			t.Fatal(from, e, found, err)
		}
		atMost(1)
		if gotSize, gotNewest, err := m.Summary(read, from); err != nil || gotSize != size || gotNewest != newest {
			t.Fatal(from, gotSize, gotNewest, err)
		}
		atMost(1)
		for ms := int64(0); ms < 2300; ms += 150 {
			i := slices.IndexFunc(rest, func(e Entry) bool { return e.MaxTimestampMs >= ms })
			if e, found, err := m.FindTime(read, from, ms); err != nil || found != (i >= 0) || found && e != rest[i] {
				t.Fatal(from, ms, e, found, err)
			}
			atMost(2)
		}
	}
}

func TestKeepDropsChunksWithoutRewritingPages(t *testing.T) {
	for from := int64(0); from <= 220; from += 5 {
		s := objstore.NewMem()
		read := Pages(background, s, folder)
		old, b := sampleManifest(t, s), newBuilder(s, 2)
		before := len(s.Names())
		must(0, errors.Join(b.Keep(read, old, from), b.Add(background, entry(22))))
		m := must(ReadListedManifest(background, s, folder, must(b.Finish(background, State{LogStart: from, End: 230})).ID))
		next := from / 10
		if n := 23 - next; m.Chunks() != int(n) || m.ChunkBytes() != 200*n || len(s.Names()) != before+1 {
			t.Fatalf("from %d: %d chunks, %d bytes, %d new objects", from, m.Chunks(), m.ChunkBytes(), len(s.Names())-before)
		}
		for e, err := range m.Walk(read, 0) {
			if err != nil || e != entry(next) {
				t.Fatal(from, e, err)
			}
			next++
		}
		if next != 23 {
			t.Fatalf("from %d: the walk ended before chunk %d", from, next)
		}
	}
}

func TestBuilderRefusesHoles(t *testing.T) {
	s := objstore.NewMem()
	b := newBuilder(s, 1)
	must(0, errors.Join(b.Add(background, entry(0)), b.Add(background, entry(2))))
	if _, err := b.Finish(background, State{End: 30}); err == nil || Lost(err) || len(s.Names()) > 0 {
		t.Fatal(err, s.Names())
	}
}
