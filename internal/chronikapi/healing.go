package chronikapi

import (
	"fmt"
	"time"
)

// The values of Healing.State.
const (
	HealingOff       = "off"
	HealingWaits     = "waiting"
	HealingPrevented = "prevented"
	HealingRuns      = "running"
)

// Healing is the controller's decision on whether to rebuild the replicas of a node that is down.
type Healing struct {
	NodeID int32
	State  string
	// StartsInMs is the least time until a heal that waits starts.
	StartsInMs int64
	// Reason is a clause that says why healing is off or prevented.
	Reason string
	// Skipped counts the partitions that the last plan left out, by reason. It is empty if there are none.
	Skipped string
}

func (h *Healing) fields(w *wire) {
	w.i32(&h.NodeID)
	w.string(&h.State)
	w.i64(&h.StartsInMs)
	w.string(&h.Reason)
	w.string(&h.Skipped)
}

// Text returns the decision as a clause about the node.
func (h *Healing) Text() string {
	text := "no healing: " + h.Reason
	switch h.State {
	case HealingWaits:
		text = fmt.Sprintf("healing starts in %s", max(time.Second, (time.Duration(h.StartsInMs)*time.Millisecond).Round(time.Second)))
	case HealingRuns:
		text = "its replicas are being rebuilt on other nodes"
	}
	if h.Skipped != "" {
		text += " (" + h.Skipped + ")"
	}
	return text
}
