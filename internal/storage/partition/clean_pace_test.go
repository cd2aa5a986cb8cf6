package partition

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestCleanerFollowsANewRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newFixture(t, vfs.NewMem(), nil).s
		p := pacer{s: s}
		spend := func(bytes int) time.Duration {
			began := time.Now()
			if err := p.spend(bytes); err != nil {
				t.Fatal(err)
			}
			return time.Since(began).Round(time.Second)
		}
		s.SetCleanerLimits(1<<20, 1024)
		if took := spend(3 << 10); took != 3*time.Second {
			t.Errorf("3 KiB at 1 KiB/s took %v", took)
		}
		time.AfterFunc(2*time.Second, func() { s.SetCleanerLimits(1<<20, 0) })
		if took := spend(1 << 20); took != 2*time.Second {
			t.Errorf("the limit was lifted after 2 s, but the cleaner waited for %v", took)
		}
	})
}
