package objstore

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Mem is a Store in memory, for tests and simulations. Set its fields before the first call.
type Mem struct {
	URL      string           // what String returns
	PageSize int              // entries that List returns at most; 0 for MaxList
	Now      func() time.Time // for Object.Modified

	mu      sync.Mutex
	objects []memObject // sorted by name; guarded by mu
}

type memObject struct {
	Object
	data []byte // never changed
}

// NewMem returns an empty store.
func NewMem() *Mem { return &Mem{URL: "memory", Now: time.Now} }

// String implements Store.
func (m *Mem) String() string { return m.URL }

// Names returns the names of all objects, sorted.
func (m *Mem) Names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for _, o := range m.objects {
		names = append(names, o.Name)
	}
	return names
}

// call runs fn with the lock, unless the name is invalid or ctx has ended.
func (m *Mem) call(ctx context.Context, op Op, name string, fn func() error) error {
	err := cmp.Or(op.Check(name), ctx.Err())
	if err == nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		err = fn()
	}
	if err != nil {
		return fmt.Errorf("%s %s/%s: %w", op, m, name, err)
	}
	return nil
}

func (m *Mem) find(name string) (int, bool) {
	return slices.BinarySearchFunc(m.objects, name, func(o memObject, name string) int { return strings.Compare(o.Name, name) })
}

func (m *Mem) set(name string, data []byte) {
	i, found := m.find(name)
	if !found {
		m.objects = slices.Insert(m.objects, i, memObject{})
	}
	m.objects[i] = memObject{Object{name, int64(len(data)), m.Now()}, bytes.Clone(data)}
}

// Put implements Store.
func (m *Mem) Put(ctx context.Context, name string, data []byte) error {
	return m.call(ctx, OpPut, name, func() error {
		m.set(name, data)
		return nil
	})
}

// ReadAt implements Store.
func (m *Mem) ReadAt(ctx context.Context, name string, dst []byte, offset int64) error {
	return m.call(ctx, OpReadAt, name, func() error {
		i, found := m.find(name)
		if !found {
			return ErrNotFound
		}
		if err := CheckRange(offset, len(dst), m.objects[i].Size); err != nil {
			return err
		}
		copy(dst, m.objects[i].data[offset:])
		return nil
	})
}

// Read implements Store.
func (m *Mem) Read(ctx context.Context, name string, limit int64) (data []byte, v Version, err error) {
	err = m.call(ctx, OpRead, name, func() error {
		i, found := m.find(name)
		if !found {
			return ErrNotFound
		}
		if err := CheckLimit(m.objects[i].Size, limit); err != nil {
			return err
		}
		data, v = bytes.Clone(m.objects[i].data), VersionOf(m.objects[i].data)
		return nil
	})
	return data, v, err
}

// Replace implements Store.
func (m *Mem) Replace(ctx context.Context, name string, data []byte, old Version) (v Version, err error) {
	err = m.call(ctx, OpReplace, name, func() error {
		var current Version
		if i, found := m.find(name); found {
			current = VersionOf(m.objects[i].data)
		}
		if current != old {
			return ErrChanged
		}
		m.set(name, data)
		v = VersionOf(data)
		return nil
	})
	return v, err
}

// List implements Store.
func (m *Mem) List(ctx context.Context, folder, after string) (objects []Object, more bool, err error) {
	err = m.call(ctx, OpList, folder, func() error {
		i, _ := m.find(max(folder, after+"\x00"))
		for ; i < len(m.objects) && strings.HasPrefix(m.objects[i].Name, folder); i++ {
			if more = len(objects) == cmp.Or(m.PageSize, MaxList); more {
				break
			}
			objects = append(objects, m.objects[i].Object)
		}
		return nil
	})
	return objects, more, err
}

// Folders implements Store.
func (m *Mem) Folders(ctx context.Context, folder string, limit int) (names []string, err error) {
	err = m.call(ctx, OpFolders, folder, func() error {
		var all []string
		for i, _ := m.find(folder); i < len(m.objects) && strings.HasPrefix(m.objects[i].Name, folder); i++ {
			if name, _, ok := strings.Cut(m.objects[i].Name[len(folder):], "/"); ok {
				all = append(all, name)
			}
		}
		if all = slices.Compact(all); len(all) > limit {
			return TooManyFolders(limit)
		}
		names = slices.Sorted(slices.Values(all))
		return nil
	})
	return names, err
}

// Copy implements Store.
func (m *Mem) Copy(ctx context.Context, name string, from Store, source string, size int64) error {
	return copyThrough(ctx, m, name, from, source, size)
}

// Delete implements Store.
func (m *Mem) Delete(ctx context.Context, name string) error {
	return m.call(ctx, OpDelete, name, func() error {
		if i, found := m.find(name); found {
			m.objects = slices.Delete(m.objects, i, i+1)
		}
		return nil
	})
}
