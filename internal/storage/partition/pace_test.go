package partition

import (
	"bytes"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// pieceFile records for each write the last durable commit. If there is a producer, it appends a batch after each write.
type pieceFile struct {
	vfs.File
	s       *Store
	produce func()
	commits []uint64
}

func (p *pieceFile) WriteAt(b []byte, at int64) (int, error) {
	p.commits = append(p.commits, p.s.DurableSeq())
	if p.produce != nil {
		p.produce()
	}
	return p.File.WriteAt(b, at)
}

// writePieces writes four pieces, from a position that is not aligned, and checks the file.
func writePieces(f *fixture, produce func()) (commits []uint64) {
	f.t.Helper()
	const name, at = "/data/pieces", 100
	file, err := f.fs.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		f.t.Fatal(err)
	}
	defer file.Close()
	p := &pieceFile{File: file, s: f.s, produce: produce}
	want := bytes.Repeat([]byte("1234567"), (4*wal.PieceBytes-at)/7)
	if err := f.s.writePaced(p, want, at); err != nil {
		f.t.Fatal(err)
	}
	if got, err := vfs.ReadFile(f.fs, name); err != nil || !bytes.Equal(got[at:], want) {
		f.t.Fatalf("the file has other bytes than were written: %v", err)
	}
	return p.commits
}

func TestCommitsGoBetweenSegmentWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		faulty := vfs.NewFaulty(vfs.NewMem())
		f := newFixture(t, faulty, nil)
		l := f.create(testID(1, 0))
		f.settle(l)
		faulty.Inject(vfs.Rule{Ops: vfs.OpSync, Pattern: "*.wal", Delay: time.Millisecond})
		commits := writePieces(f, func() { f.append(l, makeBatch(1, 100, testTime, nil)) })
		if len(slices.Compact(slices.Clone(commits))) != 4 {
			t.Errorf("writes followed commits %v, want four with a commit between each two", commits)
		}
	})
}

func TestSegmentWritesThatAreBehindDoNotGiveWay(t *testing.T) {
	for name, tc := range map[string]struct {
		walBytes   int64 // appended
		inSegments bool
	}{
		"tails":     {walBytes: 360 << 10},
		"recycling": {walBytes: 1380 << 10, inSegments: true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, vfs.NewMem(), nil)
			l := f.create(testID(1, 0))
			for end := int64(0); f.s.wal.Usage().UsedBytes < tc.walBytes; end++ {
				f.replicate(l, 1, leaderBatch(end, 1, 1, 30<<10))
				f.settle(l)
			}
			if tc.inSegments {
				f.materialize(l)
			}
			f.s.countedAt = time.Time{}
			f.s.countAllUncommitted()
			if writes := len(writePieces(f, nil)); writes != 1 {
				t.Errorf("%d writes, want one", writes)
			}
		})
	}
}
