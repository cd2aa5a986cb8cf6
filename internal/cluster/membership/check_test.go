package membership

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Whatever is damaged in the file, the store either reports it with the file's name, or bbolt can use it.
func TestDamagedStore(t *testing.T) {
	s, path := testStore(t)
	var logs []*raft.Log
	for i := range uint64(40) { // enough for a branch, and an entry of several pages
		logs = append(logs, &raft.Log{Index: i + 1, Term: 1, Data: bytes.Repeat([]byte{'x'}, 100+int(i/39)*5000)})
	}
	if err := errors.Join(s.StoreLogs(logs), s.SetUint64(keyCurrentTerm, 3)); err != nil {
		t.Fatal(err)
	}
	size, used := s.db.Info().PageSize, 0
	if err := errors.Join(s.db.View(func(tx *bbolt.Tx) error { used = int(tx.Size()); return nil }), s.Close()); err != nil {
		t.Fatal(err)
	}
	intact, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	intact = intact[:used]
	try := func(content []byte) (reported bool) {
		t.Helper()
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkStore(path); err != nil {
			if !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), path+": invalid database") {
				t.Fatal(err)
			}
			return true
		}
		db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoFreelistSync: true}) // panics at damage
		if err == nil {
			err = db.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		return false
	}
	if try(intact) {
		t.Fatal("an intact file is reported")
	}
	pagesInUse := 0
	for at := 2 * size; at < used; at += size {
		if !try(intact[:at]) {
			t.Errorf("a file that ends at %d is not reported", at)
		}
		if !try(slices.Concat(intact[:at], make([]byte, size), intact[at+size:])) {
			continue // a free page
		}
		pagesInUse++
		for i := at; i < at+128; i++ {
			damaged := slices.Clone(intact)
			damaged[i] ^= 1 << (i % 3 * 3)
			try(damaged)
		}
	}
	if pagesInUse < 5 {
		t.Errorf("damage was reported in only %d pages", pagesInUse)
	}
	try(bytes.ReplaceAll(intact, bucketValues, []byte("valuez")))
	if _, err := openStore(path, noFatal(t)); !errors.Is(err, ErrCorrupt) {
		t.Errorf("with a damaged name of a bucket: %v", err)
	}
}

// Raft panics if an entry after its snapshot is missing.
func TestMissingEntry(t *testing.T) {
	claims := make(chan Claim, 8)
	o := options(t, 1, 1, claims)
	m := open(t, o)
	wait(t, claims)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	s, err := openStore(filepath.Join(o.Dir, "raft.db"), noFatal(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.DeleteRange(2, 2), s.Close()); err != nil {
		t.Fatal(err)
	}
	o.Listener = listenLoopback(t)
	if _, err := Open(o); !errors.Is(err, ErrCorrupt) || !strings.Contains(err.Error(), o.Dir) {
		t.Error(err)
	}
}
