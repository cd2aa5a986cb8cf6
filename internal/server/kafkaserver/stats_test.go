package kafkaserver

import (
	"crypto/tls"
	"maps"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// occurred returns the errors that a server has counted.
func occurred(s *Server) map[RequestError]int64 {
	all := s.Errors()
	maps.DeleteFunc(all, func(_ RequestError, n int64) bool { return n == 0 })
	return all
}

func TestErrorsAreCountedByAPIAndCode(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	if n, ok := s.Errors()[RequestError{int16(kmsg.Produce), "NOT_ENOUGH_REPLICAS"}]; !ok || n != 0 {
		t.Errorf("before the first error: %v", s.Errors())
	}
	c := s.dial(t)
	c.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 10), 5: records(1, 10), 6: records(1, 10)}))
	c.ask(12, fetchRequest("t", 0, map[int32]int64{0: 99}))
	c.ask(9, metadataRequest(false, "t", "missing"))
	c.ask(5, createRequest("t", 1, 1))
	c.send(c.frame(9, produceRequest("t", 0, map[int32][]byte{5: records(1, 10)})))
	c.closed(hangGuard)
	want := map[RequestError]int64{
		{int16(kmsg.Produce), "UNKNOWN_TOPIC_OR_PARTITION"}:  3,
		{int16(kmsg.Fetch), "OFFSET_OUT_OF_RANGE"}:           1,
		{int16(kmsg.Metadata), "UNKNOWN_TOPIC_OR_PARTITION"}: 1,
		{int16(kmsg.CreateTopics), "TOPIC_ALREADY_EXISTS"}:   1,
	}
	if got := occurred(s.Server); !maps.Equal(got, want) {
		t.Errorf("counted %v, want %v", got, want)
	}
}

// An error of a forwarded request counts once, on the node of its client.
func TestForwardedErrorsAreCounted(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := newTrio(t)
		tr.lead(1, 1)
		tr.dial(2).ask(5, createRequest("t", 1, 9))
		want := map[RequestError]int64{{int16(kmsg.CreateTopics), "INVALID_REPLICATION_FACTOR"}: 1}
		if here, there := occurred(tr.nodes[1].Server), occurred(tr.nodes[0].Server); !maps.Equal(here, want) || len(there) > 0 {
			t.Errorf("counted %v, and %v on the controller", here, there)
		}
	})
}

func TestErrorNames(t *testing.T) {
	var s Server
	for _, code := range []int16{-1, -7, codePlaces - 1, codePlaces, kerr.NotLeaderForPartition.Code} {
		s.stats.errors.count(nil, int16(kmsg.Metadata), code)
	}
	want := map[RequestError]int64{{int16(kmsg.Metadata), "UNKNOWN_SERVER_ERROR"}: 4, {int16(kmsg.Metadata), "NOT_LEADER_OR_FOLLOWER"}: 1}
	if got := occurred(&s); !maps.Equal(got, want) {
		t.Errorf("counted %v", got)
	}
}

func TestEveryResponseHasErrorCodes(t *testing.T) {
	for _, a := range apis[:maxAPIKey+1] {
		if a != nil && codeFieldsOf(reflect.TypeOf(a.key.Response()).Elem()) == nil {
			t.Errorf("found no error code in the response of %s", a.key.Name())
		}
	}
}

func TestTrafficIsCounted(t *testing.T) {
	for name, size := range map[string]int{"small": 10, "streamed": 100_000} {
		t.Run(name, func(t *testing.T) {
			s := newStack(t, Limits{})
			s.topic(t, "t", 2)
			c, batch := s.dial(t), records(7, size)
			for range 3 {
				c.ask(9, produceRequest("t", -1, map[int32][]byte{0: batch, 1: batch, 2: batch}))
			}
			req := fetchRequest("t", 0, map[int32]int64{0: 0, 1: 7})
			req.MaxBytes = 64 << 20
			for i := range req.Topics[0].Partitions {
				req.Topics[0].Partitions[i].PartitionMaxBytes = req.MaxBytes
			}
			c.ask(12, req)
			c.ask(9, metadataRequest(false, "t")) // the fetch has ended
			traffic := s.replica("t", 0).Traffic()
			if bytes, n := traffic.In.Load(); bytes != 6*int64(len(batch)) || n != 6*7 {
				t.Errorf("in: %d bytes, %d records", bytes, n)
			}
			if bytes, n := traffic.Out.Load(); bytes != 5*int64(len(batch)) || n != 5*7 {
				t.Errorf("out: %d bytes, %d records", bytes, n)
			}
		})
	}
}

func TestFailedLoginsAreCounted(t *testing.T) { virtual(t, testFailedLoginsAreCounted) }

func testFailedLoginsAreCounted(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	s.setPassword(t, "anna", "x")
	addr := s.listenSASL(t, a.server(tls.NoClientCert))
	expect := func(what string, sasl, handshakes int64) {
		t.Helper()
		time.Sleep(2 * loginTimeout) // until the connection is gone
		if st := s.Stats(); st.FailedSASL != sasl || st.FailedTLS != handshakes {
			t.Fatalf("%s: %d logins and %d handshakes failed", what, st.FailedSASL, st.FailedTLS)
		}
	}
	dialTo(t, addr, a.client("")).login("anna", "x")
	_ = dialTo(t, addr, nil).c.Close()
	expect("a login and a probe of the port", 0, 0)
	dialTo(t, addr, a.client("")).login("anna", "wrong")
	expect("wrong password", 1, 0)
	dialTo(t, addr, a.client("")).ask(1, handshake("GSSAPI"))
	expect("wrong mechanism", 2, 0)
	c := dialTo(t, addr, a.client(""))
	c.send(c.frame(9, kmsg.NewPtrMetadataRequest()))
	expect("no login", 3, 0)
	c = dialTo(t, addr, nil)
	c.send(c.frame(9, kmsg.NewPtrMetadataRequest()))
	expect("no TLS", 3, 1)
}
