package controller

import (
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// The name belongs to users until share groups are finalized, and to the cluster from then on.
func TestWhoCreatesTheShareStateTopic(t *testing.T) {
	const name = metadata.ShareStateTopic
	c, _ := beforeEffectiveSettings(t, map[string]string{config.ShareTopicMinISR: "3"})
	create := func(what string, byUser, byCluster error) {
		t.Helper()
		results, err := c.CreateTopics(t.Context(), []NewTopic{topic(name, 1, 1)}, true)
		expect(t, what, err, nil)
		expect(t, what+", by a user", results[0].Err, byUser)
		results, err = c.AutoCreateTopics(t.Context(), []string{name})
		expect(t, what, err, nil)
		expect(t, what+", by the cluster", results[0].Err, byCluster)
	}
	create("before finalizing", nil, ErrInvalidRequest)
	expect(t, "finalize", c.FinalizeVersion(t.Context(), metadata.ShareGroupVersion, false), nil)
	create("after finalizing", ErrInvalidRequest, nil)
	if got := c.Image().Topic(name); !got.Internal || len(got.Partitions) != 50 || c.Image().MinISR(name, 3) != 3 {
		t.Errorf("%+v", got)
	}
}
