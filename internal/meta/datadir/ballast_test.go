package datadir

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestBallast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const minFree = 64 << 20
		mem := vfs.NewMem()
		if err := mem.MkdirAll("/d/topics", 0o700); err != nil {
			t.Fatal(err)
		}
		b := NewBallast(mem, "/d", slog.New(slog.DiscardHandler))
		expect := func(free int64, after time.Duration, want int64) {
			t.Helper()
			mem.SetCapacity(mem.Used() + free)
			time.Sleep(after)
			synctest.Wait()
			size := int64(0)
			if info, err := mem.Stat("/d/" + BallastFile); err == nil {
				size = info.Size()
			}
			if size != want {
				t.Fatalf("with %d bytes free, the ballast has %d, expected %d", free, size, want)
			}
		}
		mem.SetCapacity(1 << 40)
		go func() { _ = b.Run(t.Context(), minFree) }()
		expect(1<<40, ballastDelay/2, 0)
		expect(1<<40, ballastDelay, ballastBytes)
		expect(0, ballastPeriod, ballastBytes/2)
		expect(0, ballastPeriod, ballastBytes/2) // another program has taken the first half
		if err := vfs.WriteFileAtomic(b, "/d/topics/segment", []byte("x"), 0o600); !vfs.OutOfSpace(err) {
			t.Errorf("a segment: %v", err)
		}
		for left := int64(ballastBytes/2 - ballastStep); left >= 0; left -= ballastStep {
			if err := vfs.WriteFileAtomic(b, "/d/"+IdentityFile, []byte("x"), 0o600); err != nil {
				t.Fatal(err)
			}
			expect(0, ballastPeriod, left)
		}
		if err := vfs.WriteFileAtomic(b, "/d/"+IdentityFile, []byte("x"), 0o600); !vfs.OutOfSpace(err) {
			t.Errorf("without ballast: %v", err)
		}
		expect(minFree, ballastPeriod, 0)
		expect(minFree+ballastBytes, ballastPeriod, ballastBytes)
	})
}
