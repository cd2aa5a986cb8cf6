package metalog

import (
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// TestAwaitBootMakesTheProcessKnown checks that after AwaitBoot a power failure cannot make the disk lose the record of the process.
func TestAwaitBootMakesTheProcessKnown(t *testing.T) {
	fsys := vfs.NewMem()
	if err := errors.Join(fsys.MkdirAll("m", 0o755), fsys.SyncDir(".")); err != nil { // the node creates this directory
		t.Fatal(err)
	}
	o := soloOptions(fsys, "m", 1)
	o.Nonce = 77
	l, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l.Start()
	if err := l.AwaitBoot(t.Context()); err != nil {
		t.Fatal(err)
	}
	after := fsys.CrashWith(func(int) int { return 0 }) // loses everything that was not synced
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	o = soloOptions(after, "m", 2)
	next, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if boots := next.Boots(); !slices.Contains(boots, PeerBoot{Member: o.Self, Boot: 1, Nonce: 77}) {
		t.Errorf("the next process recovered %v", boots)
	}
}
