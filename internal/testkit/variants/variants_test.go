package variants

import (
	"slices"
	"testing"
)

func TestEach(t *testing.T) {
	defer func(old int) { batch = old }(batch)
	batch = 100
	a, b := []byte("n,,n=anna,r=abc"), []byte("c=biws")
	run := func() (seen []string) {
		Each(t, func() { seen = append(seen, string(a)+"|"+string(b)) }, &a, &b)
		return seen
	}
	seen := run()
	if len(seen) != batch || seen[0] != "n,,n=anna,r=abc|c=biws" {
		t.Fatalf("checked %q", seen)
	}
	if !slices.Equal(seen, run()) {
		t.Error("the same input has other variants the second time")
	}
	slices.Sort(seen)
	if n := len(slices.Compact(seen)); n < 90 {
		t.Errorf("only %d distinct inputs", n)
	}
}
