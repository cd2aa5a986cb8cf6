package kafkaserver

import (
	"crypto/tls"
	"testing"
	"time"
)

func TestDisplaceable(t *testing.T) {
	type group struct {
		host  string
		n     int
		spoke bool
		age   time.Duration
	}
	for _, tt := range []struct {
		name    string
		full    bool
		pending []group // in the order of their arrival; the new connection is from a
		want    uint64  // the number of the connection, 0 for none
	}{
		{"below the limits", false, []group{{"a", 999, false, time.Minute}}, 0},
		{"the address's oldest silent one", false, []group{{"b", 1, false, 0}, {"a", 1, true, 0}, {"a", 999, false, 0}}, 3},
		{"logins in progress stay", false, []group{{"a", 1000, true, time.Second}}, 0},
		{"stalled logins do not", false, []group{{"a", 1000, true, 3 * time.Second}}, 1},
		{"the busiest address has no grace", true, []group{{"b", 1, false, 0}, {"c", 500, true, 0}}, 2},
		{"similar addresses have", true, []group{{"a", 400, true, 0}, {"c", 500, true, 0}}, 0},
		{"the oldest among equals", true, []group{{"b", 50, false, 0}, {"c", 50, false, 0}, {"d", 50, false, 0}}, 1},
		{"a few logins on a full node", true, []group{{"b", 5, false, 0}}, 0},
	} {
		s := &Server{limits: Limits{MaxConnections: 2000, MaxPerIP: 2000}, conns: map[*conn]struct{}{}}
		for _, g := range tt.pending {
			for range g.n {
				c := &conn{host: g.host, number: s.accepted.Add(1), began: -int64(g.age)}
				c.spoke.Store(g.spoke)
				s.pending.add(c)
			}
		}
		for tt.full && len(s.conns) < s.limits.MaxConnections {
			s.conns[&conn{}] = struct{}{}
		}
		var got uint64
		if c := s.displaceable("a", true); c != nil {
			got = c.number
		}
		if got != tt.want {
			t.Errorf("%s: connection %d, want %d", tt.name, got, tt.want)
		}
	}
}

// At the limit of connections, a new client displaces one that has not completed its handshake, but none that has.
func TestPendingConnectionsMakeRoom(t *testing.T) {
	s, a := newStack(t, Limits{MaxConnections: 4}), newAuthority(t)
	addr := s.listenTLS(t, a.server(tls.RequireAndVerifyClientCert))
	first := dialTo(t, addr, a.client("anna"))
	first.ask(3, apiVersionsRequest())
	for range 50 {
		dialTo(t, addr, nil)
	}
	dialTo(t, addr, a.client("anna")).ask(3, apiVersionsRequest())
	first.ask(3, apiVersionsRequest())
}
