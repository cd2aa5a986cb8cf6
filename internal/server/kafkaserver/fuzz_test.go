package kafkaserver

import (
	"math/rand/v2"
	"testing"

	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/chronik-io/chronik/internal/server/wire/wiretest"
	"github.com/chronik-io/chronik/internal/testkit/variants"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FuzzFrame checks that a frame's size is within the bounds or rejected, whatever its first bytes are.
func FuzzFrame(f *testing.F) {
	s := &Server{limits: defaultLimits}
	f.Add([]byte{0, 0, 0, 20, 0, 3, 0, 9})
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0, 0})
	f.Add([]byte{0x06, 0x40, 0, 1, 0, 0})
	f.Add([]byte("GET / HTTP/1.1\r\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		variants.Each(t, func() {
			n, err := s.frameSize(b)
			if err != nil || n == 0 {
				return
			}
			if n < minFrameBytes || n > s.limits.RequestMaxBytes {
				t.Fatalf("size %d accepted", n)
			}
		}, &b)
	})
}

// FuzzHeader checks that an accepted header lies within its frame and that the body follows it.
func FuzzHeader(f *testing.F) {
	f.Add([]byte{0, 3, 0, 9, 0, 0, 0, 1, 0, 1, 'c', 0, 1, 0})
	f.Add([]byte{0, 18, 0, 3, 0, 0, 0, 1, 0xff, 0xff, 1, 5, 3, 'a', 'b', 'c', 0})
	f.Add([]byte{0, 18, 0, 3, 0, 0, 0, 1, 0x7f, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		variants.Each(t, func() {
			h, body, err := parseHeader(b, flexibleHeader)
			if err != nil {
				return
			}
			if len(body)+len(h.clientID)+10 > len(b) {
				t.Fatalf("header and body of %d bytes in a frame of %d", len(body)+len(h.clientID)+10, len(b))
			}
		}, &b)
	})
}

// FuzzRequest checks for every key and version that kmsg decodes every body that the walker accepts, and that the parsers of Produce and
// Fetch accept it too.
func FuzzRequest(f *testing.F) {
	r := rand.New(rand.NewPCG(5, 6))
	schemas := map[[2]int16]*wire.WalkFields{}
	for _, k := range wiretest.AllRequests {
		for v := k[1]; v <= k[2]; v++ {
			s, err := wire.CompileSchema(k[0], v)
			if err != nil {
				f.Fatal(err)
			}
			schemas[[2]int16{k[0], v}] = s
			f.Add(k[0], v, wiretest.RandomRequest(r, wire.RequestForKey(k[0]), v, true).AppendTo(nil))
		}
	}
	f.Fuzz(func(t *testing.T, key, version int16, body []byte) {
		if schemas[[2]int16{key, version}] == nil { // use a known request, so that no input is wasted
			k := wiretest.AllRequests[int(uint16(key))%len(wiretest.AllRequests)]
			key, version = k[0], k[1]+int16(uint16(version)%uint16(k[2]-k[1]+1))
		}
		s := schemas[[2]int16{key, version}]
		variants.Each(t, func() {
			if _, _, err := wire.WalkRequest(s, body); err != nil {
				return
			}
			req := wire.RequestForKey(key)
			req.SetVersion(version)
			if err := wire.DecodeRequest(req, body); err != nil {
				t.Fatalf("walked, but kmsg says %v", err)
			}
			switch kmsg.Key(key) {
			case kmsg.Produce:
				p := produceCall{version: version}
				if !p.parse(body) {
					t.Fatal("walked, but the produce reader refuses it")
				}
				want := req.(*kmsg.ProduceRequest)
				if p.acks != want.Acks || p.timeout != want.TimeoutMillis || len(p.topics) != len(want.Topics) {
					t.Fatalf("read as %d %d %d, kmsg has %+v", p.acks, p.timeout, len(p.topics), want)
				}
			case kmsg.Fetch:
				var q fetchQuery
				if !q.parse(version, body) {
					t.Fatal("walked, but the fetch reader refuses it")
				}
				want := req.(*kmsg.FetchRequest)
				if q.maxBytes != want.MaxBytes || q.sessionID != want.SessionID && version >= 7 {
					t.Fatalf("read as %+v, kmsg has %+v", q, want)
				}
			}
		}, &body)
	})
}
