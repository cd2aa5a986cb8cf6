package runner

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// damagedLeader cannot read offset 5 until it is repaired.
type damagedLeader struct {
	Leader
	repaired atomic.Bool
}

func (l *damagedLeader) View() (upload.View, error) {
	v, err := l.Leader.View()
	if !l.repaired.Load() {
		v.Damage = []partition.Damage{{From: 5, To: 6}}
	}
	return v, err
}

func (l *damagedLeader) ReportCorrupt(int64, error) {}

func (l *damagedLeader) Snapshot() upload.Snapshot { return damagedSnapshot{l.Leader.Snapshot(), l} }

type damagedSnapshot struct {
	upload.Snapshot
	leader *damagedLeader
}

func (s damagedSnapshot) Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	if !s.leader.repaired.Load() && from <= 5 && 5 < limit {
		return dst, partition.ErrCorrupt
	}
	return s.Snapshot.Read(dst, from, limit, maxBytes, minOne)
}

func TestABackupWaitsBrieflyForARepair(t *testing.T) {
	run(t, 1, nil, func(f *fixture) {
		r := f.Replicas[0]
		r.Produce(10)
		leader := &damagedLeader{Leader: r}
		e := f.r.entry(f.Led()[0])
		f.r.mu.Lock()
		e.leader = leader
		e.p = upload.New(f.r.upload, r.Folder, r.Epoch(), leader)
		f.r.mu.Unlock()

		f.backup()
		f.after(5*time.Second, 0, 1)
		if err := f.r.Stuck(e.ID); err != nil || r.Head().End != 5 {
			f.Fatalf("stored up to %d: %v", r.Head().End, err)
		}
		f.after(2*time.Minute, 0, 1)
		if err := f.r.Stuck(e.ID); !errors.Is(err, partition.ErrCorrupt) {
			f.Fatalf("the backup still waits: %v", err)
		}
		leader.repaired.Store(true)
		f.after(2*time.Second, 1, 2)
		if failing := f.r.Stats().Topics[0].Failing; failing != 0 {
			f.Fatal("the failure has outlasted the damage")
		}
	})
}
