package metalog

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// TestImageWaitsForFilesAndSpace checks that the log survives an image that cannot be written for lack of resources, and saves one later.
func TestImageWaitsForFilesAndSpace(t *testing.T) {
	for _, lack := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOSPC} {
		faulty := vfs.NewFaulty(vfs.NewMem())
		rule := faulty.Inject(vfs.Rule{Ops: vfs.OpOpen | vfs.OpWrite, Pattern: "image-*", Err: lack})
		o := soloOptions(faulty, "/meta", 1)
		o.ImageBytes = 4 << 10
		l := openSolo(t, o)
		waitLeader(t, l)
		until := func(what string, done func() bool) {
			t.Helper()
			value := strings.Repeat("v", 500)
			for i := 0; !done(); i++ {
				if _, err := l.Propose(context.Background(), setConfig("k", fmt.Sprint(i, value))); err != nil {
					t.Fatalf("%v: %s: %v", lack, what, err)
				}
				if i > 5000 {
					t.Fatalf("%v: %s: still not true after %d changes", lack, what, i)
				}
				time.Sleep(10 * time.Microsecond)
			}
		}
		until("images fail", func() bool { return rule.Hits() >= 3 })
		rule.Remove()
		until("an image is saved", func() bool {
			ends, err := listImages(faulty, "/meta")
			return err == nil && len(ends) > 0
		})
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
