package command

import (
	"slices"
	"testing"
)

// TestTopicNamesAsTheyArePrinted checks that the output of --output name is accepted as arguments:
// chronikctl topic delete $(chronikctl topic list -o name).
func TestTopicNamesAsTheyArePrinted(t *testing.T) {
	if got := TopicNames([]string{"orders", "topic/orders", "topic."}); !slices.Equal(got, []string{"orders", "orders", "topic."}) {
		t.Fatal(got)
	}
}
