package budget

import "testing"

// grow lets a user grow in steps of 10 bytes until it is refused, and returns how much it has gained.
func grow(b *Budget, size int64) (gained int64) {
	for b.AdmitGrowthOf("user", size+gained, 10) {
		b.Charge("user", 10)
		gained += 10
	}
	return gained
}

func TestNoUserTakesTheWholeQuarter(t *testing.T) {
	b := New(Groups, 6400, nil)
	if got := grow(b, 0); got != 6400+400 {
		t.Errorf("the only user got %d bytes", got)
	}
	for _, want := range []int64{600, 300, 150} {
		if got := grow(b, 0); got != want {
			t.Errorf("the next user got %d bytes, want %d", got, want)
		}
	}
}

func TestUsersGrowAboveWhatWasLoaded(t *testing.T) {
	b := New(Groups, 6400, nil)
	b.Charge("stored", 10_000)
	b.Loaded(10_000)
	if large, small := grow(b, 5000), grow(b, 0); large != 0 || small != 800 {
		t.Errorf("a large user got %d bytes and a small one %d", large, small)
	}
	b.Charge("stored", -4400)
	if got := grow(b, 0); got != 800 {
		t.Errorf("a user got %d bytes after the excess was freed", got)
	}
}
