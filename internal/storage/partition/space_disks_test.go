package partition

import (
	"errors"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// The state of a disk of its own must not depend on which directory was measured last.
func TestSubdirectoryOnADiskOfItsOwn(t *testing.T) {
	for _, c := range []struct {
		dir         string
		free        uint64
		full, tight bool
	}{
		{"wal", 0, true, true},
		{"wal", 300 << 10, false, true},
		{"wal", 900 << 10, false, false}, // below MinFreeBytes, which does not apply to the WAL
		{"topics", 900 << 10, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			const ample = 1 << 30
			var free atomic.Uint64
			free.Store(ample)
			disks := &vfs.Faulty{FS: vfs.NewMem(), Free: func(path string) (uint64, uint64, error) {
				if filepath.Base(path) == c.dir {
					return free.Load(), ample, nil
				}
				return ample, ample, nil
			}}
			f := newFixture(t, disks, likeANode)
			synctest.Wait()
			free.Store(c.free)
			f.s.checkSpace()
			if full := errors.Is(f.s.Admit(1), ErrNoSpace); full != c.full || f.s.NoSpace() != c.full || f.s.space.tight.Load() != c.tight {
				t.Errorf("%+v: full is %v, and tight %v", c, full, f.s.space.tight.Load())
			}
			if roomy := f.s.requireRoom(ample/2) == nil; roomy != (c.dir == "wal") {
				t.Errorf("%+v: segments have %d bytes of room", c, f.s.room())
			}
			free.Store(ample)
			f.s.checkSpace()
			if err := f.s.Admit(1); err != nil || f.s.space.tight.Load() {
				t.Errorf("%+v: after space was freed: %v", c, err)
			}
		})
	}
}
