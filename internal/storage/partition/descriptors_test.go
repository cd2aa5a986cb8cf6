package partition

import (
	"errors"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// The maintenance finds no descriptor in each call that needs one, in turn. This is never fatal, and the next round
// finishes the work.
func TestMaintenanceWithoutDescriptors(t *testing.T) {
	for skip, met := 0, true; met; skip++ {
		met = false
		for _, lack := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE} {
			faulty := vfs.NewFaulty(vfs.NewMem())
			f := newFixture(t, faulty, nil)
			l := f.create(testID(1, 0))
			cfg := DefaultLogConfig()
			cfg.SegmentBytes = 50_000
			l.SetConfig(cfg)
			var want []byte
			add := func() {
				for range 14 {
					b := makeBatch(1, 10_000, testTime, nil)
					f.append(l, b)
					want = append(want, b...)
				}
				f.settle(l)
			}
			add()
			f.materialize(l)
			f.state(l)
			f.reopen()
			l = f.s.Get(l.ID())
			l.SetConfig(cfg)
			add()
			if err := l.AdvanceStart(7); err != nil { // so that the first segment is obsolete
				t.Fatal(err)
			}
			want = want[7*len(want)/28:]
			rule := faulty.Inject(vfs.Rule{Ops: vfs.OpOpen | vfs.OpSyncDir | vfs.OpReadDir, Skip: skip, Err: lack})
			err := f.s.materializeOne(l, allBytes)
			rule.Remove()
			if rule.Hits() > 0 {
				met = true
				if !vfs.OutOfDescriptors(err) {
					t.Fatalf("call %d: %v", skip, err)
				}
				f.s.failed(err) // panics if the error is fatal
				f.mustRead(l, want)
				cfg.SegmentBytes = 31_000 // the segment that was being written must now end earlier
				l.SetConfig(cfg)
				err = f.s.materializeOne(l, allBytes)
			}
			if err != nil || l.segEnd.Load() != l.End() {
				t.Fatalf("call %d: segments end at %d of %d: %v", skip, l.segEnd.Load(), l.End(), err)
			}
			f.mustRead(l, want)
			f.state(l)
			f.reopen()
			l = f.s.Get(l.ID())
			f.mustRead(l, want)
			segs, err := l.segments()
			if err != nil || segs[0].Base == 0 {
				t.Fatalf("call %d: the segment below the log start is still there: %v", skip, err)
			}
			for _, s := range segs {
				if perBatch := int64(len(want)) / (l.End() - l.Start()); s.Size.Load() != (s.End.Load()-s.Base)*perBatch {
					t.Fatalf("call %d: segment %d to %d has %d bytes", skip, s.Base, s.End.Load(), s.Size.Load())
				}
			}
		}
		if !met && skip < 8 {
			t.Fatalf("only %d calls were tried", skip)
		}
	}
}

// materializeOne writes a group of one log.
func (s *Store) materializeOne(l *Log, enough int64) error {
	var g group
	g.add(l, enough)
	return s.writeGroup(&g)
}

// maintain makes room in the WAL like a round of Run.
func (s *Store) maintain() error { return errors.Join(s.materializeReady(), s.recycle()) }
