package top

import (
	"testing"
	"time"
)

// A sample that waited two seconds for a silent node must not be followed by a pause of eighteen.
func TestRestAfterALook(t *testing.T) {
	for _, c := range []struct{ took, want time.Duration }{
		{time.Millisecond, 999 * time.Millisecond},
		{150 * time.Millisecond, 1350 * time.Millisecond},
		{600 * time.Millisecond, longestRest},
		{partTimeout, silenceRest},
		{10 * time.Second, silenceRest},
	} {
		if got := restFor(time.Second, c.took); got != c.want {
			t.Errorf("after %v the pause is %v, want %v", c.took, got, c.want)
		}
	}
}
