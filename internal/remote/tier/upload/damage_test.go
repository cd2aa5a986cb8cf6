package upload_test

import (
	"errors"
	"math"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/uploadtest"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// damagedReplica cannot read the offsets of its range, while that is not empty.
type damagedReplica struct {
	*uploadtest.Replica
	damage partition.Damage
}

func (r *damagedReplica) View() (upload.View, error) {
	v, err := r.Replica.View()
	if r.damage.From < r.damage.To {
		v.Damage = []partition.Damage{r.damage}
	}
	return v, err
}

func (r *damagedReplica) Snapshot() upload.Snapshot {
	return damagedSnapshot{r.Replica.Snapshot(), r}
}

type damagedSnapshot struct {
	upload.Snapshot
	r *damagedReplica
}

func (s damagedSnapshot) Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	if from < s.r.damage.To && s.r.damage.From < limit {
		return dst, partition.ErrCorrupt
	}
	return s.Snapshot.Read(dst, from, limit, maxBytes, minOne)
}

func (f *fixture) damageable() *damagedReplica {
	r := &damagedReplica{Replica: f.Replica}
	f.p = upload.New(f.o, f.Folder, f.Epoch(), r)
	return r
}

func (f *fixture) wantReleased(want int64) {
	f.Helper()
	if offset, ok, err := f.p.Removable(f.Context()); offset != want || !ok || err != nil {
		f.Fatalf("released %d, not %d: %v, %v", offset, want, ok, err)
	}
}

var keepAll = upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1}

func TestStoredDamageIsReleased(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		r := f.damageable()
		f.Produce(20)
		f.backup()
		f.Produce(3)
		r.damage = partition.Damage{From: 9, To: 11}
		f.wantReleased(11)
		r.damage = partition.Damage{From: 18, To: 22}
		f.wantReleased(20)
		r.damage = partition.Damage{From: 21, To: 22}
		f.wantReleased(0)
	})
}

func TestDamageIsNotReleasedBehindALostChunk(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		r := f.damageable()
		f.Produce(20)
		f.backup()
		f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(f.Stored().Chunks[0].ID, object.KindChunk)))
		r.damage = partition.Damage{From: 9, To: 11}
		f.wantReleased(0)
	})
}

func TestChunksUploadedAheadOfDamageAreCommitted(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		r := f.damageable()
		f.Produce(22)
		f.settle()
		r.damage = partition.Damage{From: 9, To: 11}
		f.check(keepAll)
		f.wantReleased(11)
	})
}

func TestUploadsComeAsFarAsTheDamage(t *testing.T) {
	for _, s := range []settings{nil, tiered} {
		run(t, s, func(f *fixture) {
			r := f.damageable()
			f.Produce(20)
			r.damage = partition.Damage{From: 9, To: 11}
			f.p.Backup()
			if _, err := f.try(); !errors.Is(err, partition.ErrCorrupt) {
				f.Fatalf("the backup has passed the damage: %v", err)
			}
			f.Matches(9)
			r.damage = partition.Damage{}
			f.settle()
			f.Matches(20)
		})
	}
}
