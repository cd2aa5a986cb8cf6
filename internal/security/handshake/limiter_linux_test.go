package handshake

import (
	"net"
	"slices"
	"sync"
	"testing"
	"unicode"
)

// inbound wraps a socket as TLS does, and has any remote address.
type inbound struct {
	net.Conn
	host    byte
	onClose func()
}

func (c inbound) NetConn() net.Conn    { return c.Conn }
func (c inbound) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 0, 0, c.host)} }
func (c inbound) Close() error         { c.onClose(); return nil }

// connect returns the accepted side of a connection, which has received a byte if speaks is set.
func connect(t *testing.T, speaks bool) net.Conn {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	check(err)
	server, err := l.Accept()
	check(err)
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	if speaks {
		_, err = client.Write([]byte{1})
		check(err)
		_, err = server.Read(make([]byte, 1))
		check(err)
	}
	return server
}

func TestLimiter(t *testing.T) {
	// A letter is a connection from that address; a capital one has sent data. A dot completes the previous handshake.
	for _, tc := range []struct {
		name, arrivals string
		closed         []int
	}{
		{"within the limit", "aaaaaa", nil},
		{"completed handshakes do not count", "a.aaaaaaa", []int{2}},
		{"silent ones first", "Aaaaaaaa", []int{1, 2}},
		{"else the oldest", "ABCDEFGH", []int{0, 1}},
		{"the busiest address first", "aBBBBBBB", []int{1, 2}},
		{"a node keeps its share", "AAAAbcde", []int{4, 5}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l := NewLimiter(6)
			var closed []int
			done := map[int]func(){}
			for i, r := range tc.arrivals {
				if r == '.' {
					done[i-1]()
					continue
				}
				done[i] = sync.OnceFunc(l.Begin(inbound{connect(t, unicode.IsUpper(r)), byte(unicode.ToLower(r)), func() {
					closed = append(closed, i)
					go done[i]()
				}}))
			}
			if !slices.Equal(closed, tc.closed) {
				t.Errorf("closed %v, want %v", closed, tc.closed)
			}
			for _, f := range done {
				f()
			}
			if len(l.pending)+len(l.perHost) > 0 {
				t.Errorf("%d handshakes and %d addresses remain", len(l.pending), len(l.perHost))
			}
		})
	}
}
