package peer

import (
	"testing"
	"time"
)

// Silence must keep counting after the connections have closed (H9).
func TestLastHeardOutlastsTheConnections(t *testing.T) {
	r := newRig(t)
	before := time.Now().UnixMilli()
	a := r.start(helloOf(1, 11), []int32{2}, nil)
	if p := a.Peer(2); p.LastHeardMs != 0 {
		t.Errorf("heard at %d from a node that has not started", p.LastHeardMs)
	}
	r.start(helloOf(2, 12), []int32{1}, nil)
	until(t, "both connections", func() bool { p := a.Peer(2); return p.Out && p.In })
	until(t, "their end", func() bool {
		r.sever(1, 2)
		r.sever(2, 1)
		p := a.Peer(2)
		return !p.Out && !p.In
	})
	if p := a.Peer(2); p.HeardMs != 0 || p.LastHeardMs < before {
		t.Errorf("heard at %d, and last at %d; the nodes started at %d", p.HeardMs, p.LastHeardMs, before)
	}
}
