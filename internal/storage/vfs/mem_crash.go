package vfs

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
)

// Crash returns a possible state of the disk after a power failure: everything that was synced, and for the rest whatever
// rng picks: any version of each unsynced sector, each file size and each directory entry. m itself does not change, so one
// run can be crashed at many points.
func (m *Mem) Crash(rng *rand.Rand) *Mem {
	// Some crashes keep nearly everything or nearly nothing. Uniform picks alone would hardly ever produce these.
	switch rng.IntN(8) {
	case 0:
		return m.CrashWith(func(int) int { return 0 })
	case 1:
		return m.CrashWith(func(n int) int { return n - 1 })
	case 2: // all but a few
		return m.CrashWith(func(n int) int {
			if rng.IntN(16) == 0 {
				return rng.IntN(n)
			}
			return n - 1
		})
	case 3: // only a few
		return m.CrashWith(func(n int) int {
			if rng.IntN(16) == 0 {
				return rng.IntN(n)
			}
			return 0
		})
	}
	return m.CrashWith(rng.IntN)
}

// CrashWith is like Crash, but the caller decides: choose(n) returns a number in [0, n), where 0 is always the durable state
// and n-1 the latest. For a given state the calls come in a fixed order, so a caller can enumerate all outcomes.
func (m *Mem) CrashWith(choose func(n int) int) *Mem {
	m.mu.Lock()
	defer m.mu.Unlock()
	c := &crasher{choose: choose, copies: map[*inode]*inode{}}
	out := &Mem{capacity: m.capacity}
	out.root = c.directory(m.root)
	for _, op := range m.pending {
		if choose(2) == 0 {
			continue
		}
		for _, e := range op.edits {
			dir := c.directory(e.dir)
			if e.node == nil {
				delete(dir.entries, e.name)
			} else {
				dir.entries[e.name] = c.shell(e.node)
			}
		}
	}
	c.settle(out, out.root)
	return out
}

type crasher struct {
	choose func(int) int
	copies map[*inode]*inode // from original to copy
}

// shell returns the copy of a node. The content of files is filled in later.
func (c *crasher) shell(n *inode) *inode {
	if n.dir {
		return c.directory(n)
	}
	if cp := c.copies[n]; cp != nil {
		return cp
	}
	cp := &inode{mode: n.mode}
	c.copies[n] = cp
	return cp
}

// directory returns the copy of a directory with its durable entries.
func (c *crasher) directory(n *inode) *inode {
	if cp := c.copies[n]; cp != nil {
		return cp
	}
	cp := newDirNode(n.mode)
	c.copies[n] = cp
	for _, name := range slices.Sorted(maps.Keys(n.durEntries)) {
		cp.entries[name] = c.shell(n.durEntries[name])
	}
	return cp
}

// settle fills in the content of all reachable files, in path order, and makes every entry durable.
func (c *crasher) settle(m *Mem, dir *inode) {
	origin := make(map[*inode]*inode, len(c.copies))
	for old, cp := range c.copies {
		origin[cp] = old
	}
	done := map[*inode]bool{}
	var walk func(*inode)
	walk = func(d *inode) {
		done[d] = true
		d.durEntries = maps.Clone(d.entries)
		for _, name := range slices.SortedFunc(maps.Keys(d.entries), cmp.Compare[string]) {
			n := d.entries[name]
			if done[n] {
				continue
			}
			if n.dir {
				walk(n)
				continue
			}
			done[n] = true
			c.content(origin[n], n)
			m.used += int64(len(n.data))
		}
	}
	walk(dir)
}

// content picks a size, and a version of every dirty sector.
func (c *crasher) content(old, n *inode) {
	size := int64(len(old.durable))
	if len(old.sizes) > 0 {
		if i := c.choose(len(old.sizes) + 1); i > 0 {
			size = old.sizes[i-1]
		}
	}
	n.data = make([]byte, size)
	copy(n.data, old.durable)
	dirty := old.dirty()
	for _, s := range slices.Sorted(maps.Keys(dirty)) {
		versions := dirty[s]
		i := c.choose(len(versions) + 1)
		if from := s * SectorSize; i > 0 && from < size {
			copy(n.data[from:min(from+SectorSize, size)], versions[i-1])
		}
	}
	n.durable = slices.Clone(n.data)
}

// LoseUnsynced simulates Linux after a failed write-back: the unsynced bytes of a file stay visible but count as clean, so
// that no later Sync writes them unless they are written again.
func (m *Mem) LoseUnsynced(name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := m.lookup(name)
	if err != nil {
		return pathErr("lose", name, err)
	}
	n.markClean()
	return nil
}
