package kafkaserver

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/testkit/allocs"
	"github.com/chronik-io/chronik/internal/testkit/variants"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// replayed is a transport that delivers its input in pieces and discards the responses.
type replayed struct {
	transport.Transport
	in    []byte
	piece int
}

func (r *replayed) Serve(readable func() bool) error {
	for !readable() {
	}
	return nil
}

func (r *replayed) ReadAvailable(b []byte) (int, error) {
	n := copy(b, r.in[:min(r.piece, len(r.in))])
	r.in = r.in[n:]
	return n, nil
}

func (*replayed) WriteOnce(bufs [][]byte, _ bool) (n int, err error) {
	for _, b := range bufs {
		n += len(b)
	}
	return n, nil
}

func (*replayed) Buffered() bool                   { return false }
func (*replayed) SetReadDeadline(time.Time) error  { return nil }
func (*replayed) SetWriteDeadline(time.Time) error { return nil }
func (*replayed) Close() error                     { return nil }

// FuzzBeforeLogin sends a stream of bytes to a listener with SASL. No stream logs in, reaches the handler of another API, or takes memory
// out of proportion to its length.
func FuzzBeforeLogin(f *testing.F) {
	s := newStack(f, Limits{LoginFailureDelay: time.Nanosecond})
	var c client
	const first, final = "n,,n=anna,r=abc", "c=biws,r=abc,p=AAAA"
	for v := range int16(6) {
		f.Add(c.frame(v, apiVersionsRequest()), uint8(v))
		f.Add(slices.Concat(c.frame(1, handshake(metadata.ScramSHA256)), c.frame(v%3, message(first)), c.frame(v%3, message(final))), uint8(v))
	}
	raw := func(text string) []byte { return finishFrame(append(make([]byte, 4), text...)) }
	f.Add(slices.Concat(c.frame(0, handshake(metadata.ScramSHA512)), raw(first), raw(final)), uint8(0))
	f.Add(c.frame(9, kmsg.NewPtrMetadataRequest()), uint8(0))
	f.Add([]byte{0x06, 0, 0, 0, 0, 36, 0, 2}, uint8(0))
	f.Fuzz(func(t *testing.T, in []byte, cuts uint8) {
		variants.Each(t, func() {
			allocs.AtMost(t, 1<<20+1024*len(in), func() { // 14 bytes request the list of all APIs
				c := &conn{s: s.Server, nc: &replayed{in: in, piece: len(in)/(1+int(cuts%8)) + 1}, login: &login{}}
				c.req.key = int16(kmsg.ApiVersions)
				c.ctx, c.cancel = context.WithCancel(s.ctx)
				c.out.init(c.nc, c.end)
				_ = c.run() // every stream ends with an error
				if !c.login.pending() || !slices.Contains([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate}, kmsg.Key(c.req.key)) {
					t.Fatalf("served key %d to %s", c.req.key, c.principal())
				}
			})
		}, &in)
	})
}
