package partition

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestOldCommitsLeaveTheMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, vfs.NewMem(), nil)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- f.s.Run(ctx) }()
		time.Sleep(time.Second)
		l := f.create(testID(1, 0))
		for range 20 {
			f.append(l, makeBatch(1, 7000, testTime, nil))
			f.settle(l)
		}
		full := f.s.Usage().RingBytes
		time.Sleep(releaseInterval)
		if got := f.s.Usage().RingBytes; got != full {
			t.Errorf("recent commits have %d of %d bytes left", got, full)
		}
		time.Sleep(releaseInterval)
		if got := f.s.Usage().RingBytes; got > full/2 {
			t.Errorf("old commits still take %d of %d bytes", got, full)
		}
		if _, batches, err := l.Checksum(0, l.End()); batches != 20 || err != nil {
			t.Errorf("read %d batches: %v", batches, err)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
