package kafkaserver

import (
	"net"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// At the limit of connections, a new client takes the place of the connection that has been idle for longest. Connections with a request in
// flight stay, as do those that had one a moment ago.
func TestIdleConnectionsMakeRoom(t *testing.T) { virtual(t, testIdleConnectionsMakeRoom) }

func testIdleConnectionsMakeRoom(t *testing.T) {
	s := newStack(t, Limits{MaxConnections: 4})
	s.topic(t, "t", 1)
	idle, idler, polling, sending := s.dial(t), s.dial(t), s.dial(t), s.dial(t)
	for _, c := range []*client{idle, idler, polling, sending} {
		c.ask(3, apiVersionsRequest())
	}
	conns := map[string]*conn{}
	for _, c := range s.connections(nil) {
		conns[c.nc.(net.Conn).RemoteAddr().String()] = c
	}
	of := func(c *client) *conn { return conns[c.c.LocalAddr().String()] }
	s.dial(t).closed(5 * time.Second) // none has been idle for long enough

	fetch := fetchRequest("t", 600_000, map[int32]int64{0: 0})
	polling.send(polling.frame(12, fetch))
	produce := sending.frame(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 1000)}))
	sending.send(produce[:500])
	poll.True(t, 10*time.Second, "the requests", func() bool { return of(polling).busy() && of(sending).busy() })
	age := func(c *client, by time.Duration) { of(c).lastActive.Store(s.now.Load() - int64(by)) }
	age(idle, time.Minute)
	age(idler, 2*time.Minute)
	age(polling, 3*time.Minute)
	age(sending, 3*time.Minute)
	poll.True(t, 10*time.Second, "the long poll to be noticed", func() bool { return of(polling).lastBusy.Load() != 0 })

	s.dial(t).ask(3, apiVersionsRequest())
	idler.closed(5 * time.Second)
	idle.ask(3, apiVersionsRequest())

	sending.send(produce[500:])
	sending.answer(9, produceRequest("t", -1, nil), sending.corr)
	polling.answer(12, fetch, polling.corr)
	age(polling, 3*time.Minute)
	s.dial(t).closed(5 * time.Second)
	if st := s.Stats(); st.Evicted != 1 || st.Refused != 2 || st.Connections != 4 {
		t.Errorf("%d closed for others, %d refused, %d open; want 1, 2 and 4", st.Evicted, st.Refused, st.Connections)
	}
}
