package membership

import (
	"os"
	"syscall"
	"testing"
)

// The blocks of the store are allocated before the disk is full.
func TestStoreReservesSpace(t *testing.T) {
	s, path := testStore(t)
	for range 2 {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Blocks * 512; got < reservedBytes {
			t.Errorf("%d bytes are allocated, want %d", got, reservedBytes)
		}
		if err := s.SetUint64([]byte("n"), 7); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if s, err = openStore(path, noFatal(t)); err != nil {
			t.Fatal(err)
		}
		if n, err := s.GetUint64([]byte("n")); n != 7 || err != nil {
			t.Errorf("%d, %v", n, err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
