package membership

import (
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/allocs"
	"github.com/chronik-io/chronik/internal/testkit/variants"
)

// replayed is a connection that delivers its input and discards what is written.
type replayed struct {
	net.Conn
	in *bytes.Reader
}

func (r replayed) Read(b []byte) (int, error) { return r.in.Read(b) }
func (replayed) Write(b []byte) (int, error)  { return len(b), nil }
func (replayed) SetDeadline(time.Time) error  { return nil }

// FuzzHandshake checks that a handshake takes little memory, and succeeds only for this cluster and server.
func FuzzHandshake(f *testing.F) {
	s := &streamLayer{cluster: "cluster", self: Member{NodeID: 1}, bans: newBans()}
	request := func(from string) []byte {
		b := append([]byte(handshakeMagic), handshakeVersion)
		return appendText(appendText(appendText(b, s.cluster), from), string(s.self.serverID()))
	}
	f.Add(request("2:disk"))
	f.Fuzz(func(t *testing.T, in []byte) {
		variants.Each(t, func() {
			allocs.AtMost(t, 64<<10, func() {
				if from, err := s.answer(replayed{in: bytes.NewReader(in)}); err == nil && !bytes.HasPrefix(in, request(from)) {
					t.Fatalf("accepted %q", from)
				}
			})
		}, &in)
	})
}
