//go:build seaweed

package store

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/reals3"
)

// The scenarios share one server, and so take turns.
func TestSeaweedScenarios(t *testing.T) {
	weed := reals3.Start(t)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) { s.run(onServer(t, server{weed.Endpoint, weed.Pause, weed.Resume}), 3) })
	}
}
