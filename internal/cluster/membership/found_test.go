package membership

import (
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

func TestFoundingIsOneTransaction(t *testing.T) {
	s, _ := testStore(t)
	_, transport := raft.NewInmemTransport("")
	before := transactions(t, s)
	if err := s.found(raftConfig("1"), transport, raft.Configuration{Servers: []raft.Server{{ID: "1", Address: "a"}}}); err != nil {
		t.Fatal(err)
	}
	term, err := s.GetUint64(keyCurrentTerm)
	founded, _ := s.founded(raft.NewInmemSnapshotStore())
	if n := transactions(t, s) - before; n != 1 || term != 1 || !founded || err != nil {
		t.Errorf("%d transactions, term %d, founded %t, %v", n, term, founded, err)
	}
}

// An earlier build that was killed while it founded the cluster has left a term without a configuration.
func TestTermWithoutConfiguration(t *testing.T) {
	for _, recovered := range []bool{false, true} {
		const term = 7
		claims := make(chan Claim, 8)
		o := options(t, 1, 1, claims)
		s, err := openStore(filepath.Join(o.Dir, "raft.db"), noFatal(t))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.SetUint64(keyCurrentTerm, term); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if recovered {
			if err := Recover(o.Dir, o.Self, 2); err != nil {
				t.Fatal(err)
			}
		}
		m := open(t, o)
		if c := wait(t, claims); c.Term <= term {
			t.Errorf("the term went back to %d", c.Term)
		}
		if err := m.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
