package kafkaserver

import (
	"errors"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/storage/readcache"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Stats is a snapshot of the server's counters.
type Stats struct {
	Connections   int
	Accepted      int64
	Refused       int64 // connections refused because of a limit
	Evicted       int64 // idle connections closed to make room for new ones
	Closed        int64 // connections closed by the server: malformed input, timeouts, limits
	Throttled     int64 // requests and connections after which clients had to wait because of a quota
	FailedSASL    int64 // logins that failed, and connections that did without one
	FailedTLS     int64 // handshakes that failed
	BytesIn       int64
	BytesOut      int64
	FrameBytes    int64 // currently held by read buffers
	FetchBytes    int64 // currently held by decoded requests and responses
	FetchSessions int
	FetchCache    readcache.Stats // of the records that consumers share
	Requests      map[int16]int64 // by API key; -1: keys that are not served
}

// counters are the server's counters.
type counters struct {
	accepted, refused, evicted, closed atomic.Int64
	throttled, bytesIn, bytesOut       atomic.Int64
	failedSASL, failedTLS              atomic.Int64
	requests                           [apiPlaces + 1]atomic.Int64 // the last one: keys that are not served
	errors                             errorCounts
}

func (c *counters) countRequest(key int16) {
	place := apiPlace(key)
	if place < 0 || apis[place] == nil {
		place = apiPlaces
	}
	c.requests[place].Add(1)
}

// countRefusal counts a connection that has ended with err before its client could try to authenticate. A login that fails is counted at once
// instead, so that it counts even if the client does not wait for the answer.
func (c *counters) countRefusal(err error) {
	var handshake *transport.HandshakeError
	switch {
	case errors.As(err, &handshake):
		c.failedTLS.Add(1)
	case errors.Is(err, errLoginSize):
		c.failedSASL.Add(1)
	}
}

// countFetch counts the errors and the records in the response to a fetch.
func (c *counters) countFetch(from *conn, parts []fetchPart) {
	for i := range parts {
		switch p := &parts[i]; {
		case !p.include:
		case p.code != 0:
			c.errors.count(from, int16(kmsg.Fetch), p.code)
		case p.sent > 0 && p.replica != nil:
			p.replica.Traffic().Out.Add(int64(p.sent), p.sentRecords)
			from.meter.Records(p.replica.Topic(), 0, p.sent)
		case p.sent > 0: // the metadata log
			from.meter.Records("", 0, p.sent)
		}
	}
}

// countProduce counts the errors of a produce request, even if it gets no response.
func (c *counters) countProduce(from *conn, parts []producePart) {
	for i := range parts {
		c.errors.count(from, int16(kmsg.Produce), parts[i].code)
	}
}

// Stats returns the current counters.
func (s *Server) Stats() Stats {
	s.mu.Lock()
	n := len(s.conns)
	s.mu.Unlock()
	shared := s.shared.Stats()
	st := Stats{
		Connections: n,
		Accepted:    s.stats.accepted.Load(), Refused: s.stats.refused.Load(), Evicted: s.stats.evicted.Load(), Closed: s.stats.closed.Load(), Throttled: s.stats.throttled.Load(),
		BytesIn: s.stats.bytesIn.Load(), BytesOut: s.stats.bytesOut.Load(), FrameBytes: s.chunkBudget.inUse() + s.frameBudget.inUse() + s.largeBudget.inUse(),
		FetchBytes: max(s.fetchBudget.inUse()-shared.Memory, 0), FetchSessions: s.sessions.count(), FetchCache: shared,
		FailedSASL: s.stats.failedSASL.Load(), FailedTLS: s.stats.failedTLS.Load(), Requests: map[int16]int64{},
	}
	for k := range s.stats.requests {
		if v := s.stats.requests[k].Load(); v > 0 {
			key := int16(-1)
			if k < apiPlaces {
				key = int16(apis[k].key)
			}
			st.Requests[key] = v
		}
	}
	return st
}

// logGate allows one log line per second, so that an error on every request does not flood the log.
type logGate struct{ last atomic.Int64 }

func (g *logGate) allow(now int64) bool {
	last := g.last.Load()
	return now-last >= int64(janitorPeriod) && g.last.CompareAndSwap(last, now)
}
