package backup

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/backup/verify"
)

func TestUnrepairedDamageStaysUntilAVerificationCanTellThatItIsGone(t *testing.T) {
	damage := func(problem, repair string) verify.Result {
		return verify.Result{Damaged: 1, Damage: []verify.Damage{{Problem: problem, Repair: repair}}}
	}
	var u Unrepaired
	for i, step := range []struct {
		backup  int64
		readAll bool
		result  verify.Result
		want    int64
	}{
		{2, false, damage(verify.Missing, unaffected), 0},
		{2, false, damage(verify.Missing, chronikapi.RepairedByNextBackup), 0},
		{2, true, damage(verify.Missing, "cannot"), 2},
		{1, true, verify.Result{}, 2},
		{2, false, verify.Result{}, 0},
		{2, true, damage("wrong checksum", "cannot"), 2},
		{3, false, verify.Result{}, 2},
		{3, true, verify.Result{}, 0},
	} {
		if u = u.after(step.backup, step.readAll, step.result); u.Backup != step.want {
			t.Fatalf("step %d: %+v", i, u)
		}
	}
}
