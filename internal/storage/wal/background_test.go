package wal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestGiveWay(t *testing.T) {
	for name, tc := range map[string]struct {
		sync, want time.Duration
		bytes      int
		deferred   bool
	}{
		"idle log":        {sync: time.Millisecond},
		"small commit":    {sync: time.Millisecond, bytes: 1000, want: time.Millisecond},
		"slow disk":       {sync: time.Second, bytes: 1000, want: longestWay},
		"large commit":    {sync: time.Millisecond, bytes: PieceBytes},
		"deferred record": {sync: time.Millisecond, bytes: 1000, deferred: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, _ := openFilling(t, tc.sync)
				defer mustClose(t, w)
				time.Sleep(time.Minute) // for the filler
				if tc.deferred {
					if _, err := w.AppendDeferred(FirstUserKind, tc.bytes, func([]byte) {}); err != nil {
						t.Fatal(err)
					}
				} else if tc.bytes > 0 {
					appendRecord(t, w, payload(0, tc.bytes), nil, 0)
				}
				began := time.Now()
				w.GiveWay()
				if waited := time.Since(began); waited != tc.want {
					t.Errorf("waited %v, want %v", waited, tc.want)
				}
			})
		})
	}
}

// An appender that waits for space may be waiting for the caller of GiveWay.
func TestGiveWayDoesNotDelayWaitingAppenders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faulty := vfs.NewFaulty(vfs.NewMem())
		o := testOptions(faulty)
		o.MaxPendingBytes = 1500
		w, _ := mustOpen(t, o, nil)
		defer mustClose(t, w)
		synctest.Wait()
		faulty.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: time.Millisecond})
		appendRecord(t, w, payload(0, 1000), nil, 0)
		go func() {
			if _, err := w.Append(testKind, 1000, func(dst []byte) { clear(dst) }, nil, 0); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait()
		began := time.Now()
		w.GiveWay()
		if waited := time.Since(began); waited != 0 {
			t.Errorf("waited %v", waited)
		}
		time.Sleep(time.Second)
	})
}
