package metalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Every image since the oldest kept one can be built, also when files of the log were recycled and after a restart.
func TestPastImages(t *testing.T) {
	dir := t.TempDir()
	o := soloOptions(vfs.OS, dir, 1)
	o.SlotBytes, o.HistoryBytes, o.ImageBytes, o.PastImageEvery = 128<<10, 1<<20, 16<<10, 500
	l := openSolo(t, o)
	waitLeader(t, l)
	hashes := map[int64]metadata.Hash{}
	propose := func(n int) {
		for i := range n {
			evs := []metadata.Event{setConfigEvents("k", fmt.Sprint(i))[0], setConfigEvents("n", fmt.Sprint(i))[0]}
			off, err := l.Propose(context.Background(), func(*metadata.Image) ([]metadata.Event, error) { return evs, nil })
			if err != nil {
				t.Fatal(err)
			}
			if im := l.Image(); im.Offset() == off {
				hashes[off] = im.Hash()
			}
		}
	}
	propose(3000)
	check := func() {
		t.Helper()
		oldest := int64(0)
		_, err := l.PastImage(t.Context(), 0)
		if beyond := (*BeyondHistoryError)(nil); errors.As(err, &beyond) {
			oldest = beyond.Oldest
		} else if err != nil {
			t.Fatal(err)
		}
		tried := 0
		for off := oldest; off < l.Commit(); off += 97 {
			im, err := l.PastImage(t.Context(), off)
			if err != nil || im.Offset() != off {
				t.Fatalf("image at %d: %v", off, err)
			}
			if want, ok := hashes[off]; ok {
				if tried++; im.Hash() != want {
					t.Fatalf("image at %d has another hash than when it was current", off)
				}
			}
		}
		if tried < 5 {
			t.Errorf("only %d images were compared, from offset %d to %d", tried, oldest, l.Commit())
		}
	}
	check()
	if _, err := l.PastImage(t.Context(), l.Commit()); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Errorf("the image after the end: %v", err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	o.Boot = 2
	l = openSolo(t, o)
	defer l.Close()
	waitLeader(t, l)
	check()
}

func TestImagesToKeep(t *testing.T) {
	every := func(step int64, n int) (ends []int64) {
		for i := range n {
			ends = append(ends, int64(n-i)*step)
		}
		return ends
	}
	for _, tt := range []struct {
		ends         []int64
		start, every int64
		want         []int64
	}{
		{[]int64{30}, 0, 10, []int64{30}},
		{[]int64{30, 20, 10}, 0, 5, []int64{30, 20, 10}},
		{[]int64{30, 20, 10}, 11, 5, []int64{30, 20}},
		{[]int64{30, 20, 10}, 25, 5, []int64{30, 20}},
		{every(10, 9), 0, 25, []int64{90, 80, 60, 40, 20, 10}},
	} {
		if got := imagesToKeep(tt.ends, tt.start, tt.every); !slices.Equal(got, tt.want) {
			t.Errorf("%v from %d on, every %d: kept %v, want %v", tt.ends, tt.start, tt.every, got, tt.want)
		}
	}
	// However long the history becomes, the number of files is bounded and no gap is much larger than the others.
	var ends []int64
	for i := int64(1); i < 5000; i++ {
		ends = imagesToKeep(append([]int64{i * 40}, ends...), 0, 100)
		for k := range len(ends) - 1 {
			if gap := ends[k] - ends[k+1]; gap > max(100, 2*ends[0]/mostPastImages) {
				t.Fatalf("after %d images there is a gap of %d entries: %v", i, gap, ends)
			}
		}
	}
	if len(ends) > 3*mostPastImages {
		t.Errorf("%d files are kept", len(ends))
	}
}

// The offset for a time is that of the first change at or after it.
func TestOffsetForTime(t *testing.T) {
	l := openSolo(t, soloOptions(vfs.OS, t.TempDir(), 1))
	defer l.Close()
	waitLeader(t, l)
	// A new leader founds the cluster before its first proposal. That change has a time too.
	if _, err := l.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return nil, nil }); err != nil {
		t.Fatal(err)
	}
	if off, _, err := l.OffsetForTime(time.Now().Add(time.Hour).UnixMilli()); off != -1 || err != nil {
		t.Errorf("in the future: offset %d, %v", off, err)
	}
	var last int64
	for i := range 3 {
		time.Sleep(3 * time.Millisecond)
		before := time.Now().UnixMilli()
		off, err := l.Propose(context.Background(), setConfig("k", fmt.Sprint(i)))
		if err != nil {
			t.Fatal(err)
		}
		if got, at, err := l.OffsetForTime(before); got != off || at < before || err != nil {
			t.Errorf("the change at %d: offset %d at %d, %v", off, got, at, err)
		}
		last = off
	}
	if off, _, err := l.OffsetForTime(0); off < 0 || off >= last || err != nil {
		t.Errorf("from the beginning: offset %d, %v", off, err)
	}
}

// The log names the author of each change, but only in clusters whose members all know the field.
func TestAuthors(t *testing.T) {
	for version, named := range map[int32]bool{1: false, 2: true} {
		o := soloOptions(vfs.OS, t.TempDir(), 1)
		o.Genesis.MetadataVersion = version
		l := openSolo(t, o)
		waitLeader(t, l)
		want := metadata.Author{Principal: "User:anna", Address: "10.0.8.2", Reason: "test"}
		off, err := l.Propose(WithAuthor(t.Context(), want), setConfig("k", "1"))
		if err != nil {
			t.Fatal(err)
		}
		own, err := l.Propose(t.Context(), setConfig("k", "2"))
		if err != nil {
			t.Fatal(err)
		}
		if !named {
			want = metadata.Author{}
		}
		for at, want := range map[int64]metadata.Author{off: want, own: {}} {
			entries, _, err := l.ReadEntries(at, 1)
			if err != nil {
				t.Fatal(err)
			}
			if _, _, by, err := metadata.DecodeEventAt(entries[0].Payload); err != nil || by != want {
				t.Errorf("metadata.version %d: entry %d by %+v, want %+v; %v", version, at, by, want, err)
			}
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
