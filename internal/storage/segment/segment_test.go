package segment

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const testBatches = 100

// write creates a segment of testBatches batches of equal size, with one record each whose timestamp is its offset.
func write(t *testing.T, fsys vfs.FS, base int64) *Segment {
	t.Helper()
	s := New("/", base)
	h, err := Create(fsys, s)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	var all []byte
	for offset := base; offset < base+testBatches; offset++ {
		b := recordbatch.NewBuilder()
		b.Append(offset, nil, make([]byte, 200))
		batch, err := b.Build(recordbatch.None)
		if err != nil {
			t.Fatal(err)
		}
		binary.BigEndian.PutUint64(batch, uint64(offset))
		hdr, err := recordbatch.ParseHeader(batch)
		if err != nil {
			t.Fatal(err)
		}
		s.Index(&hdr, int64(len(all)), 1000)
		all = append(all, batch...)
	}
	if _, err := h.Log.WriteAt(all, 0); err != nil {
		t.Fatal(err)
	}
	if err := h.FlushIndexes(); err != nil {
		t.Fatal(err)
	}
	s.Publish(int64(len(all)), base+testBatches, false)
	return s
}

func open(t *testing.T, c *Cache, s *Segment) *Files {
	t.Helper()
	h, err := c.Open(s)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// After a start has cut a segment, searches find the batches that are left and no others, although the indexes were longer.
func TestSearchAfterCut(t *testing.T) {
	const base, kept = 1000, 60
	mem := vfs.NewMem()
	size := write(t, mem, base).Size.Load()
	each := size / testBatches
	s := New("/", base)
	s.Size.Store(size)
	if err := s.Cut(mem, kept*each, 0); err != nil {
		t.Fatal(err)
	}
	h := open(t, NewCache(mem, 1), s)
	if got := s.MaxTs.Load(); got != base+kept-1 {
		t.Errorf("largest timestamp %d", got)
	}
	for i := range int64(testBatches) {
		if at, err := h.PositionOf(base + i); err != nil || at != min(i, kept)*each {
			t.Errorf("batch %d at %d: %v", i, at, err)
		}
		if at, err := h.LookupTime(base + i); err != nil || at > min(i, kept)*each || at < (min(i, kept)-5)*each {
			t.Errorf("time of batch %d from %d: %v", i, at, err)
		}
	}
	if bytes, end, err := h.Measure(each, base+1, 50*each-1, math.MaxInt64); err != nil || bytes != 48*each || end != base+49 {
		t.Errorf("measured %d bytes up to %d: %v", bytes, end, err)
	}
	if err := s.Cut(mem, size, 0); !errors.Is(err, ErrCorrupt) {
		t.Errorf("a segment that is shorter than what was synced: %v", err)
	}
}

func TestNamesAndRemoval(t *testing.T) {
	mem := vfs.NewMem()
	cleaned := Name{Base: 100, Gen: 2}
	h, err := Create(mem, cleaned.In("/"))
	if err != nil {
		t.Fatal(err)
	}
	h.Close()
	s := write(t, mem, 9)
	if names, err := Names(mem, "/"); err != nil || !slices.Equal(names, []Name{{Base: 9}, cleaned}) {
		t.Fatal(names, err)
	}
	if err := Remove(mem, s.Path); err != nil {
		t.Fatal(err)
	}
	if _, err := NewCache(mem, 1).Open(s); !errors.Is(err, ErrGone) {
		t.Fatal(err)
	}
}

// Readers of more segments than may be open wait for each other.
func TestSegmentsInUseAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		c := NewCache(mem, 2)
		first, second, third := write(t, mem, 0), write(t, mem, 100), write(t, mem, 200)
		held := open(t, c, first)
		open(t, c, second)
		opened := make(chan error, 1)
		go func() {
			_, err := c.Open(third)
			opened <- err
		}()
		if synctest.Wait(); len(opened) > 0 {
			t.Fatal("a third segment was opened")
		}
		c.Release(held)
		if err := <-opened; err != nil || c.opened != 2 || c.IsOpen(first.Path) {
			t.Fatalf("%d segments are open: %v", c.opened, err)
		}
	})
}

// While one segment is being opened, another can be read.
func TestOpeningASegmentDelaysNoOther(t *testing.T) {
	disk := vfs.NewFaulty(vfs.NewMem())
	c := NewCache(disk, 2)
	first, second := write(t, disk, 0), write(t, disk, 100)
	reads := 0
	disk.Before = func(op vfs.Op, path string) {
		if op != vfs.OpOpen || path != second.Path+LogSuffix {
			return
		}
		if !c.mu.TryLock() {
			t.Fatal("the cache is locked while a file is opened")
		}
		c.mu.Unlock()
		c.Release(open(t, c, first))
		reads++
	}
	if open(t, c, second); reads != 1 {
		t.Fatal("no segment was opened")
	}
}
