package wal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func outsideFile(t *testing.T, fsys vfs.FS, n int) vfs.File {
	t.Helper()
	f, err := fsys.OpenFile(fmt.Sprintf("%d.other", n), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func appendAfter(t *testing.T, w *WAL, out Outside) Ref {
	t.Helper()
	ref, err := w.AppendAfter(out, testKind, 8, func(dst []byte) { clear(dst) }, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	return ref
}

// While the first commit waits for its file, the other records queue up. They must be split into commits of few files.
func TestCommitWaitsForItsFiles(t *testing.T) {
	const files = 2*maxOutsideFiles + 2
	var mu sync.Mutex
	var synced []string
	began, release := make(chan struct{}), make(chan struct{})
	fsys := vfs.NewFaulty(vfs.NewMem())
	fsys.Before = func(op vfs.Op, path string) {
		if op != vfs.OpSync || !strings.HasSuffix(path, ".other") {
			return
		}
		if path == "0.other" {
			close(began)
			<-release
		}
		mu.Lock()
		defer mu.Unlock()
		synced = append(synced, path)
	}
	w, _ := mustOpen(t, testOptions(fsys), nil)
	first := appendAfter(t, w, Outside{File: outsideFile(t, fsys, 0), Bytes: 1000})
	<-began
	perCommit := map[uint64]int{}
	for n := 1; n < files; n++ {
		f := outsideFile(t, fsys, n)
		perCommit[appendAfter(t, w, Outside{File: f, Bytes: 500}).Seq]++
		appendAfter(t, w, Outside{File: f, Bytes: 500})
	}
	if w.DurableSeq() >= first.Seq {
		t.Error("a record is durable before its file")
	}
	if pending := w.Usage().Pending; pending < files*1000 {
		t.Errorf("%d bytes are pending, want at least %d", pending, files*1000)
	}
	close(release)
	mustSync(t, w)
	for seq, n := range perCommit {
		if n > maxOutsideFiles {
			t.Errorf("commit %d depends on %d files", seq, n)
		}
	}
	if slices.Sort(synced); len(synced) != files || len(slices.Compact(synced)) != files {
		t.Errorf("synced %v, want each of %d files once", synced, files)
	}
	if pending := w.Usage().Pending; pending != 0 {
		t.Errorf("%d bytes are still pending", pending)
	}
	mustClose(t, w)
}

func TestFailedSyncOfAnotherFileIsFatal(t *testing.T) {
	mem := vfs.NewMem()
	fsys := vfs.NewFaulty(mem)
	o := testOptions(fsys)
	fatal := make(chan error, 1)
	o.OnFatal = func(err error) { fatal <- err }
	w, _ := mustOpen(t, o, nil)
	fsys.Inject(vfs.Rule{Ops: vfs.OpSync, Pattern: "*.other", Err: syscall.EIO})
	appendAfter(t, w, Outside{File: outsideFile(t, fsys, 0), Bytes: 1})
	if err := <-fatal; !errors.Is(err, syscall.EIO) {
		t.Errorf("fatal error: %v", err)
	}
	if err := w.Sync(context.Background()); !errors.Is(err, ErrFailed) {
		t.Errorf("Sync: %v", err)
	}
	if err := w.Close(); !errors.Is(err, ErrFailed) {
		t.Errorf("Close: %v", err)
	}
	w, rec := mustOpen(t, testOptions(mem), nil)
	if rec.Records != 0 {
		t.Errorf("%d records were written", rec.Records)
	}
	mustClose(t, w)
}
