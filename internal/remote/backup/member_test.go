package backup

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestOnlyANodeThatLedAtStep1HasHeldDeletions(t *testing.T) {
	asked := steps.Partition{Topic: uuid.UUID{1}, Epoch: 3}
	for name, test := range map[string]struct {
		led  []steps.Partition
		held bool
	}{
		"leader":              {[]steps.Partition{asked}, true},
		"follower":            {nil, false},
		"in an earlier epoch": {[]steps.Partition{{Topic: asked.Topic, Epoch: 1}}, false},
	} {
		r, led := &rig{T: t}, test.led
		m := &Member{Uploads: r, Led: func() []steps.Partition { return led }, HoldDeletes: func(time.Duration) Hold { return r }}
		m.hold(1)
		led = []steps.Partition{asked}
		m.hold(1) // a repeated call
		reports, err := m.upload(t.Context(), 1, led)
		m.end(1)
		if err != nil || !reports[0].Done || reports[0].Held != test.held {
			t.Errorf("%s: %+v, %v", name, reports, err)
		}
	}
}
