package membership

import "testing"

// Two of three voters are lost. The third one continues alone, in a term above the given one.
func TestRecover(t *testing.T) {
	const term = 1 << 20
	claims := make(chan Claim, 8)
	nodes, opts := three(t, claims)
	wait(t, claims)
	for _, m := range nodes {
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
	o := opts[0]
	for range 2 { // it can be repeated
		if err := Recover(o.Dir, o.Self, term); err != nil {
			t.Fatal(err)
		}
	}
	for len(claims) > 0 {
		<-claims
	}
	o.BootNonce, o.Listener = 99, listenLoopback(t)
	m := open(t, o)
	defer m.Close()
	if c := wait(t, claims); c.BootNonce != 99 || c.Term <= term {
		t.Errorf("claim %+v", c)
	}
	if got := m.Members(); len(got) != 1 || got[0].DiskID != o.Self.DiskID {
		t.Errorf("members %+v", got)
	}
}
