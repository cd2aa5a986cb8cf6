package objstore_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestDirSurvivesPowerLoss(t *testing.T) {
	disk, ctx := vfs.NewMem(), t.Context()
	must(t, disk.MkdirAll("/store", 0o700))
	must(t, disk.SyncDir("/"))
	s := objstore.NewDir("/store", objstore.DirOptions{FS: disk})
	afterLoss := func(check func(objstore.Store)) {
		for _, choose := range []func(int) int{func(int) int { return 0 }, func(n int) int { return n - 1 }} {
			check(objstore.NewDir("/store", objstore.DirOptions{FS: disk.CrashWith(choose)}))
		}
	}
	must(t, s.Put(ctx, "a/b/c", []byte("data")))
	afterLoss(func(s objstore.Store) { holds(t, s, "a/b/c", []byte("data")) })
	must(t, replaceErr(ctx, s, "d/owner", "1", ""))
	afterLoss(func(s objstore.Store) { holds(t, s, "d/owner", []byte("1")) })
	must(t, s.Delete(ctx, "a/b/c"))
	afterLoss(func(s objstore.Store) { wantErr(t, readErr(ctx, s, "a/b/c", 9), objstore.ErrNotFound) })
}

func TestDirIsCreatedOnlyWhenNewAndMounted(t *testing.T) {
	parent, isNew := t.TempDir(), true
	root := filepath.Join(parent, "store")
	s := objstore.NewDir(root, objstore.DirOptions{Create: func() bool { return isNew }})
	wantErr(t, s.Put(t.Context(), "a", nil), objstore.ErrNoBucket)
	must(t, os.Mkdir(filepath.Join(parent, "other"), 0o700))
	must(t, s.Put(t.Context(), "a", nil))
	must(t, os.RemoveAll(root))
	isNew = false
	wantErr(t, s.Put(t.Context(), "a", nil), objstore.ErrNoBucket)
	wantErr(t, readErr(t.Context(), s, "a", 1), objstore.ErrNoBucket)
}

// unmounting calls a function before it creates a folder, and another before a rename.
type unmounting struct {
	vfs.FS
	creates, renames func()
}

func (u unmounting) MkdirAll(dir string, perm os.FileMode) error {
	u.creates()
	return u.FS.MkdirAll(dir, perm)
}

func (u unmounting) Rename(from, to string) error {
	u.renames()
	return u.FS.Rename(from, to)
}

func TestDirThatGoesDuringAWriteIsNotCreatedAgain(t *testing.T) {
	root := t.TempDir()
	s := objstore.NewDir(root, objstore.DirOptions{FS: unmounting{vfs.OS, func() {}, func() { _ = os.RemoveAll(root) }}})
	wantErr(t, s.Put(t.Context(), "a/b", nil), objstore.ErrNoBucket)
	if _, err := os.Stat(root); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the directory is back (%v)", err)
	}
}

func TestWriteToAnEmptyMountPointFails(t *testing.T) {
	root, unmount := t.TempDir(), false
	disk := unmounting{vfs.OS, func() {
		if unmount {
			_ = os.RemoveAll(filepath.Join(root, "owner"))
		}
	}, func() {}}
	s := objstore.NewDir(root, objstore.DirOptions{FS: disk, Witness: func() string { return "owner" }})
	wantErr(t, s.Put(t.Context(), "before", nil), objstore.ErrNoBucket)
	wantErr(t, readErr(t.Context(), s, "before", 1), objstore.ErrNotFound)
	must(t, replaceErr(t.Context(), s, "owner", "1", ""))
	must(t, s.Put(t.Context(), "mounted", nil))
	unmount = true
	wantErr(t, s.Put(t.Context(), "during", nil), objstore.ErrNoBucket)
}

func TestDirLeavesNothingBehind(t *testing.T) {
	root, ctx, disk := t.TempDir(), t.Context(), vfs.NewFaulty(vfs.OS)
	left := filepath.Join(root, ".tmp", "left")
	must(t, os.MkdirAll(left, 0o700))
	must(t, os.Chtimes(left, time.Time{}, time.Now().Add(-2*time.Hour)))
	s := objstore.NewDir(root, objstore.DirOptions{FS: disk})
	disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Times: 1, Err: syscall.ENOSPC})
	wantErr(t, s.Put(ctx, "a/full", []byte("x")), syscall.ENOSPC)
	disk.Inject(vfs.Rule{Ops: vfs.OpOpen, Times: 1, Err: syscall.EROFS})
	wantErr(t, s.Put(ctx, "a/sandbox", []byte("x")), objstore.ErrDenied)
	names := []string{"a-b", "a/b/c", "a0"}
	for _, name := range names {
		must(t, replaceErr(ctx, s, name, "x", ""))
		wantErr(t, replaceErr(ctx, s, name, "y", ""), objstore.ErrChanged)
	}
	if got := listAll(t, s, "", ""); !slices.Equal(got, names) {
		t.Errorf("objects: %q", got)
	}
	for _, name := range []string{"a", "a/b/c"} {
		if info, err := os.Stat(filepath.Join(root, name)); err != nil || info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s is not private (%v)", name, err)
		}
	}
	for _, name := range names {
		must(t, s.Delete(ctx, name))
	}
	top, _ := filepath.Glob(filepath.Join(root, "*"))
	if below, _ := filepath.Glob(filepath.Join(root, "*", "*")); len(top) != 1 || len(below) != 0 {
		t.Errorf("left behind: %q, %q", top, below)
	}
}

// The first caller has compared the version and hangs before its rename. The second one takes the lock away. The first then continues.
func TestDirTakesTheLockFromAHungCaller(t *testing.T) {
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		disk, resume, renames := vfs.NewFaulty(vfs.OS), make(chan struct{}), 0
		disk.Before = func(op vfs.Op, _ string) {
			if op == vfs.OpRename {
				if renames++; renames == 2 {
					<-resume
				}
			}
		}
		hung := make(chan error)
		go func() {
			hung <- replaceErr(t.Context(), objstore.NewDir(root, objstore.DirOptions{FS: disk}), "owner", "old", "")
		}()
		synctest.Wait()
		s := objstore.NewDir(root, objstore.DirOptions{})
		must(t, replaceErr(t.Context(), s, "owner", "new", ""))
		close(resume)
		if err := <-hung; err == nil || !strings.Contains(err.Error(), "taken the lock") {
			t.Errorf("the hung caller got %v", err)
		}
		holds(t, s, "owner", []byte("new"))
	})
}

func TestDirThatHangsBlocksNoCaller(t *testing.T) {
	root := t.TempDir()
	must(t, os.WriteFile(filepath.Join(root, "a"), []byte("x"), 0o600))
	synctest.Test(t, func(t *testing.T) {
		var stuck atomic.Int32
		disk, resume, slots := vfs.NewFaulty(vfs.OS), make(chan struct{}), objstore.NewSlots()
		disk.Before = func(op vfs.Op, _ string) {
			if op == vfs.OpRead {
				stuck.Add(1)
				<-resume
			}
		}
		s, dst := objstore.NewDir(root, objstore.DirOptions{FS: disk, Slots: slots}), []byte{0}
		for range 2 * cap(slots) {
			wantErr(t, s.ReadAt(t.Context(), "a", dst, 0), context.DeadlineExceeded)
		}
		close(resume)
		synctest.Wait()
		if int(stuck.Load()) != cap(slots) || dst[0] != 0 {
			t.Errorf("%d calls were stuck, and the caller's memory is %q", stuck.Load(), dst)
		}
		holds(t, s, "a", []byte("x"))
	})
}

func TestFaulty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, ctx, data := objstore.NewMem(), t.Context(), []byte("a")
		f := objstore.NewFaulty(mem)
		for name, fault := range map[string]objstore.Fault{"lost": {Err: objstore.ErrInjected}, "late": {Late: true}, "unanswered": {LoseAnswer: true}} {
			f.Always(fault)
			wantErr(t, f.Put(ctx, name, data), objstore.ErrInjected)
		}
		f.Always(objstore.Fault{Repeat: true, Damage: true, Delay: time.Second})
		must(t, f.Put(ctx, "repeated", data))
		must(t, mem.Delete(ctx, "repeated"))
		before := mem.Names()
		must(t, errors.Join(f.Deliver(ctx)...))
		if !slices.Equal(before, []string{"unanswered"}) || !slices.Equal(mem.Names(), []string{"late", "repeated", "unanswered"}) {
			t.Errorf("objects: %q, then %q", before, mem.Names())
		}
		f.Always(objstore.Fault{Hang: true})
		time.AfterFunc(time.Hour, f.Heal)
		holds(t, f, "repeated", []byte{'a' ^ 1})
		if c := f.Counts(); c.Calls[objstore.OpPut] != 4 || c.Calls[objstore.OpRead] != 1 || c.Written != 4 || c.Read != 1 {
			t.Errorf("counts: %+v", c)
		}
	})
}
