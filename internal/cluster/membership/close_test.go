package membership

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
)

// Close must not wait for the answer of a voter that does not respond: a graceful stop has five seconds for everything.
func TestCloseDoesNotWaitForASilentVoter(t *testing.T) {
	o, silent := options(t, 1, 1, make(chan Claim, 1)), options(t, 2, 2, nil)
	o.Founders = []Member{o.Self, silent.Self}
	s := newStreamLayer(silent)
	defer s.Close()
	asked := make(chan struct{})
	go func() {
		conn, err := s.Accept()
		if err == nil {
			_, _ = conn.Read(make([]byte, 1)) // it asks for a vote
		}
		close(asked)
	}()
	m := open(t, o)
	<-asked
	took := stopwatch.Time(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	stopwatch.Limit(t, "Close", took, rpcTimeout/2)
}
