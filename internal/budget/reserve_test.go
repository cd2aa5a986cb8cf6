package budget

import (
	"fmt"
	"testing"
)

func TestLargeOwnersLeaveAReserve(t *testing.T) {
	b := New(TransactionalIDs, 10_000, nil)
	fill := func(prefix string) (admitted int) {
		for ; b.AdmitFairly(fmt.Sprint(prefix, admitted), 10); admitted++ {
			b.Charge(fmt.Sprint(prefix, admitted), 10)
		}
		return admitted
	}
	if n := fill("sink-"); n != 900 {
		t.Errorf("the first owner got %d items, want nine tenths of the budget", n)
	}
	for _, owner := range "klmnopqrst" {
		if n := fill(string(owner) + "-"); n != 10 {
			t.Errorf("owner %c got %d items, want a hundredth of the budget", owner, n)
		}
	}
	if n := fill("late-"); n != 0 || b.Usage().Refused != 12 {
		t.Errorf("a full budget admitted %d items: %+v", n, b.Usage())
	}
}
