package metadata

import (
	"errors"
	"reflect"
	"testing"
)

func TestLossesJoin(t *testing.T) {
	r := PartitionRestore{From: &HeadChange{LogStart: 5, End: 1000}}
	for _, c := range []struct {
		from, to, start int64
		gaps            []RestoreGap
	}{
		{40, 50, 0, []RestoreGap{{40, 50}}},
		{20, 30, 0, []RestoreGap{{20, 30}, {40, 50}}},
		{60, 70, 0, []RestoreGap{{20, 30}, {40, 50}, {60, 70}}},
		{30, 40, 0, []RestoreGap{{20, 50}, {60, 70}}},
		{5, 10, 10, []RestoreGap{{20, 50}, {60, 70}}},
		{10, 20, 50, []RestoreGap{{60, 70}}},
		{0, 65, 70, nil},
	} {
		if r.Lose(c.from, c.to); r.SkippedTo != c.start || !reflect.DeepEqual(r.Gaps, c.gaps) {
			t.Fatalf("after %+v: start %d, gaps %v", c, r.SkippedTo, r.Gaps)
		}
	}
	for i := range int64(MaxRestoreGaps + 1) {
		r.Lose(100+2*i, 101+2*i)
	}
	if r.SkippedTo != 101 || len(r.Gaps) != MaxRestoreGaps {
		t.Errorf("with one gap too many: start %d, %d gaps", r.SkippedTo, len(r.Gaps))
	}
}

func TestGapsNeedTheirVersion(t *testing.T) {
	im := mustApply(t, Empty(), &ClusterFounded{ClusterID: "c", MetadataVersion: StoreVersion, Founders: []Voter{{0, idA}}})
	for _, ev := range []Event{&FillReported{Report: FillReport{Outcome: FillGap}}, &FillReported{Report: FillReport{Outcome: FillCut}},
		&BackupRestoreStarted{Restore{Downloads: []SavedPartition{{}}}}} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, ev}); !errors.Is(err, ErrVersion) {
			t.Errorf("%s: %v", AppendEvent(nil, ev), err)
		}
	}
}
