package wal

import (
	"errors"
	"syscall"
	"testing"
)

func TestTheFillerOutlastsShortages(t *testing.T) {
	for errno, want := range map[syscall.Errno]bool{syscall.ENOSPC: true, syscall.EMFILE: true, syscall.ENOMEM: true, syscall.EIO: false} {
		if got := errors.Is(spaceError(errno), errSpace); got != want {
			t.Errorf("%v is temporary: %t, want %t", errno, got, want)
		}
	}
}
