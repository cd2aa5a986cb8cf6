package backup

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestUnrepairedDamageStaysUntilAVerificationCanTellThatItIsGone(t *testing.T) {
	found := func(problem, repair string) verified {
		return verified{Damaged: 1, Damage: []damage{{Problem: problem, Repair: repair}}}
	}
	var u Unrepaired
	for i, step := range []struct {
		backup  int64
		readAll bool
		result  verified
		want    int64
	}{
		{2, false, found(problemMissing, unaffected), 0},
		{2, false, found(problemMissing, chronikapi.RepairedByNextBackup), 0},
		{2, true, found(problemMissing, "cannot"), 2},
		{1, true, verified{}, 2},
		{2, false, verified{}, 0},
		{2, true, found("wrong checksum", "cannot"), 2},
		{3, false, verified{}, 2},
		{3, true, verified{}, 0},
	} {
		if u = u.after(step.backup, step.readAll, step.result); u.Backup != step.want {
			t.Fatalf("step %d: %+v", i, u)
		}
	}
}
