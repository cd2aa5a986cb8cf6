package state

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

// The tests find the seeded mistakes of the rules that package sharesim does not simulate. It checks that the patches apply.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	mutation.MustFail(t, map[string]string{
		"unit-d03-marker-expires-early": "^TestDeletion$",
		"unit-d03-marker-stays":         "^TestDeletion$",
		"unit-d11-dropped-in-the-trash": "^TestStateFollowsItsTopic$",
		"unit-d11-never-swept":          "^TestStateFollowsItsTopic$",
		"unit-d13-foreign-topic-used":   "^TestForeignTopic$",
		"unit-d14-outdated":             "^TestRewind$",
		"unit-d14-range-kept":           "^TestRewind$",
		"unit-d14-repeated":             "^TestRewind$",
		"unit-d14-unfenced":             "^TestRewind$",
	})
}
