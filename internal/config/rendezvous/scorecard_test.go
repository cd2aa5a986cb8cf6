package rendezvous

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

func TestMutationsApply(t *testing.T) {
	if _, err := mutation.Apply("."); err != nil {
		t.Fatal(err)
	}
}

// The tests find a seeded mistake for each rule.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-unconditional-write":       "^TestLateWriteFails$",
		"unit-stopped-founders-replaced": "^TestStories$",
		"unit-new-name-adopted":          "^TestStories$",
		"unit-same-id":                   "^TestStories$",
		"unit-other-cluster":             "^TestStories$",
		"unit-kafka-overlooked":          "^TestStories$",
		"unit-seen-forgotten":            "^TestStories$",
		"unit-even-number":               "^TestStories$",
		"unit-alone-after-registering":   "^TestStories$",
		"unit-sign-ignored":              "^TestStories$",
		"unit-founders-not-restored":     "^TestStories$",
		"unit-chroot-ignored":            "^TestStories$",
	})
}
