package rounds

import "testing"

func TestSeedIsFixedOnlyWhenShortOrGiven(t *testing.T) {
	for _, short := range []bool{true, false} {
		if seed, err := chooseSeed("42", short); seed != 42 || err != nil {
			t.Errorf("short %v: 42 became %d, %v", short, seed, err)
		}
		if _, err := chooseSeed("x", short); err == nil {
			t.Errorf("short %v: x was accepted", short)
		}
		seen := map[uint64]bool{}
		for range 10 {
			seed, err := chooseSeed("", short)
			if err != nil {
				t.Fatal(err)
			}
			seen[seed] = true
		}
		if (len(seen) == 1) != short {
			t.Errorf("short %v: seeds %v", short, seen)
		}
	}
}
