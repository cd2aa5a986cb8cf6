package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestClockFindings(t *testing.T) {
	const yearMs = 365 * 24 * 3600 * 1000
	for _, c := range []struct {
		trouble    chronikapi.Trouble
		code       Code
		state      State
		text, next string
	}{
		{chronikapi.Trouble{Cause: chronikapi.TroubleClockWrong, DelayMs: yearMs - 3}, ClockWrong, Degraded, "node 3 is 365 days ahead", setClock},
		{chronikapi.Trouble{Cause: chronikapi.TroubleClockWrong, DelayMs: -45_000}, ClockWrong, Degraded, "node 3 is 45s behind", setClock},
		{chronikapi.Trouble{Cause: chronikapi.TroubleClocksDiffer, Peer: 1, DelayMs: yearMs}, ClockWrong, Degraded, "ahead of node 1", "nodes 1, 3"},
		{chronikapi.Trouble{Cause: chronikapi.TroubleClockJumped, ReturnsInMs: 60_000}, ExpiryWaits, Healthy, "another 1m0s", "restart"},
		{chronikapi.Trouble{Cause: chronikapi.TroubleLongOff, ReturnsInMs: 1}, ExpiryWaits, Healthy, "over a day", setClock},
		{chronikapi.Trouble{Cause: chronikapi.TroubleClockAlone}, ExpiryWaits, Degraded, "cannot read the clock", "start another node"},
	} {
		c.trouble.NodeID = 3
		s := Judge(halfWorking(0, func(a []*chronikapi.NodeInfoResponse) {
			a[1].Troubles, a[3].Troubles = []chronikapi.Trouble{c.trouble}, []chronikapi.Trouble{c.trouble}
		}))
		if f := s.Findings; s.State != c.state || len(f) != 1 || f[0].Code != c.code || !strings.Contains(f[0].Text, c.text) || !strings.Contains(f[0].Next, c.next) {
			t.Errorf("%+v: %s, %+v", c.trouble, s.State, f)
		}
	}
}
