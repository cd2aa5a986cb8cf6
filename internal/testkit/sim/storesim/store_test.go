package storesim

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

var errStore = errors.New("the store does not answer")

// bucket is the store. The checker uses it directly, without delays or faults.
type bucket struct {
	*objstore.Mem
	w           *world
	objects     map[string]*written
	descriptors []string // the names of all that were written
	downUntilMs int64
	fullUntilMs int64
	lost        map[string]*written // what damageStore has removed
	lostMs      map[string]int64    // and when
}

// written describes an object other than owner.
type written struct {
	data []byte
	by   *cluster
	atMs int64
}

func newBucket(w *world) *bucket {
	b := &bucket{Mem: objstore.NewMem(), w: w, objects: map[string]*written{}}
	b.Now, b.PageSize = w.time, pick(&w.schedule, 5, 100)
	return b
}

func (b *bucket) put(by *cluster, name string, data []byte) error {
	if b.w.now < b.fullUntilMs {
		b.w.note("store is full")
		return errStore
	}
	b.w.tracef("%s writes %s", by, name)
	if old := b.objects[name]; old != nil && !bytes.Equal(old.data, data) {
		b.w.failf("%s has changed", name)
	}
	if strings.HasPrefix(name, catalog.IndexFolder(by.id)) && !slices.Contains(b.descriptors, name) {
		b.descriptors = append(b.descriptors, name)
	}
	b.objects[name] = &written{data, by, b.w.now}
	return b.Put(background, name, data)
}

// Read saves the time for the version of an object that is never replaced.
func (b *bucket) Read(ctx context.Context, name string, limit int64) ([]byte, objstore.Version, error) {
	if o := b.objects[name]; o != nil && int64(len(o.data)) <= limit {
		return bytes.Clone(o.data), "", nil
	}
	return b.Mem.Read(ctx, name, limit)
}

func (b *bucket) remove(name string) error {
	delete(b.objects, name)
	return b.Delete(background, name)
}

// store is the bucket as a cluster reaches it.
type store struct {
	c *cluster
	// sinceMs is when the work began that uses it.
	sinceMs int64
}

func (c *cluster) store() store { return store{c, c.w.now} }

// get performs a request that changes nothing.
func (s store) get(ctx context.Context, do func() error) error {
	w := s.c.w
	if err := ctx.Err(); err != nil {
		return err
	}
	if w.sleep(s.latency()); s.fails() {
		return errStore
	}
	err := do()
	if w.fault(w.slowPercent) {
		w.sleep(w.between(1, slowMs))
	}
	return err
}

// change performs a request that takes effect even if its sender has stopped.
func (s store) change(ctx context.Context, name string, do func() error) error {
	w := s.c.w
	if !strings.HasPrefix(name, s.c.id+"/") {
		w.failf("%s changes %s", s.c, name)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	result, ms := errStore, s.latency()
	later := func() { w.after(w.lasting(lateMs), func() { _ = do() }) }
	arrive := func() { result = do() }
	if s.fails() {
		arrive = pick(&w.schedule,
			func() { w.note("request lost") },
			func() { w.note("answer lost"); _ = do() },
			func() { w.note("request late"); later() },
			func() { w.note("request repeated"); _ = do(); result = do() },
			func() { w.note("request repeated late"); result = do(); later() })
	}
	if w.now < w.bucket.downUntilMs {
		arrive = func() { w.note("outage") }
	}
	w.after(ms, arrive)
	w.sleep(ms + s.latency())
	return result
}

func (s store) latency() int64 {
	if w := s.c.w; w.fault(w.slowPercent) {
		return w.between(1, slowMs)
	}
	return s.c.w.between(1, 3)
}

func (s store) fails() bool {
	w := s.c.w
	return w.now < w.bucket.downUntilMs || w.fault(w.lossPercent)
}

func (s store) String() string { return s.c.w.bucket.URL }

func (s store) Put(ctx context.Context, name string, data []byte) error {
	s.c.checkUpload(name)
	data = bytes.Clone(data)
	return s.change(ctx, name, func() error { return s.c.w.bucket.put(s.c, name, data) })
}

func (s store) Copy(ctx context.Context, name string, _ objstore.Store, source string, size int64) error {
	b := s.c.w.bucket
	return s.change(ctx, name, func() error {
		data, _, err := b.Read(background, source, size)
		if err != nil {
			return err
		}
		return b.put(s.c, name, data)
	})
}

func (s store) Replace(ctx context.Context, name string, data []byte, old objstore.Version) (objstore.Version, error) {
	w := s.c.w
	return objstore.VersionOf(data), s.change(ctx, name, func() error {
		_, err := w.bucket.Replace(background, name, data, old)
		w.noteOwners()
		return err
	})
}

func (s store) Delete(ctx context.Context, name string) error {
	w := s.c.w
	return s.change(ctx, name, func() error {
		if w.bucket.objects[name] != nil {
			w.tracef("%s deletes %s", s.c, name)
			s.c.checkDelete(name, s.sinceMs)
		}
		return w.bucket.remove(name)
	})
}

func (s store) ReadAt(ctx context.Context, name string, dst []byte, offset int64) error {
	return s.get(ctx, func() error { return s.c.w.bucket.ReadAt(ctx, name, dst, offset) })
}

func (s store) Read(ctx context.Context, name string, limit int64) (data []byte, v objstore.Version, err error) {
	err = s.get(ctx, func() error {
		data, v, err = s.c.w.bucket.Read(ctx, name, limit)
		return err
	})
	return data, v, err
}

func (s store) List(ctx context.Context, folder, after string) (objects []objstore.Object, more bool, err error) {
	err = s.get(ctx, func() error {
		objects, more, err = s.c.w.bucket.List(ctx, folder, after)
		return err
	})
	return objects, more, err
}

func (s store) Folders(ctx context.Context, folder string, limit int) (names []string, err error) {
	err = s.get(ctx, func() error {
		names, err = s.c.w.bucket.Folders(ctx, folder, limit)
		return err
	})
	return names, err
}
