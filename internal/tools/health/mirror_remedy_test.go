package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestTheRemedyFitsTheHalt(t *testing.T) {
	for code, want := range map[string][2]string{
		"missing":           {"mirror failover orders", "recopy"},
		"missed-tombstones": {"mirror resume orders --force", "failover"},
		"missed-marker":     {"mirror recopy orders", "--force"},
	} {
		m := Mirror{Topics: []MirrorTopic{{Topic: "orders", State: chronikapi.MirrorHalted, Halted: 1, Partitions: []MirrorPartition{{Halt: &MirrorHalt{Code: code}}}}}}
		if next := m.halted().Next; !strings.Contains(next, want[0]) || strings.Contains(next, want[1]) {
			t.Errorf("%s: %s", code, next)
		}
	}
}
