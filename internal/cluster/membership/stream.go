package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/security/handshake"
)

// Before any Raft message, a connection carries one request and one response, big endian:
//
//	request:  "CHRF" | version 1 | three strings: cluster id, id of the caller, id of the target server
//	response: code 1 | one string: id of the responding server
//
// A string is one byte of length, followed by its bytes. A refused connection is closed after the response.
const (
	handshakeMagic   = "CHRF"
	handshakeVersion = 1
	handshakeTimeout = 3 * time.Second
	maxHandshakes    = 32 // concurrent inbound handshakes
)

// Response codes.
const (
	handshakeOK byte = iota
	handshakeWrongVersion
	handshakeWrongCluster
	handshakeWrongServer
	handshakeBanned
)

// streamLayer creates connections for Raft and refuses those meant for another server or cluster. Raft itself attributes votes
// and acknowledgements to the configured address, whichever server answers there.
type streamLayer struct {
	listener  net.Listener
	dial      func(ctx context.Context, address string) (net.Conn, error) // nil: without encryption
	addresses func(Member) []string                                       // nil: the address in the configuration
	cluster   string
	self      Member
	bans      *bans
	accepted  chan net.Conn
	closing   context.Context // done once Close was called
	close     context.CancelFunc
	once      sync.Once
	done      sync.WaitGroup
}

var _ raft.StreamLayer = (*streamLayer)(nil)

func newStreamLayer(o Options) *streamLayer {
	s := &streamLayer{
		listener: o.Listener, dial: o.Dial, addresses: o.Addresses, cluster: o.ClusterID, self: o.Self, bans: o.bans,
		accepted: make(chan net.Conn),
	}
	if s.bans == nil {
		s.bans = newBans()
	}
	s.closing, s.close = context.WithCancel(context.Background())
	s.done.Go(s.acceptAll)
	return s
}

// acceptAll runs each handshake on its own goroutine, so that a silent caller does not block others.
func (s *streamLayer) acceptAll() {
	handshakes := handshake.NewLimiter(maxHandshakes)
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			if pause.For(s.closing, 10*time.Millisecond) != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			continue // most likely out of file descriptors
		}
		release := handshakes.Begin(conn)
		s.done.Go(func() {
			defer context.AfterFunc(s.closing, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
			from, err := s.answer(conn)
			release()
			if err != nil {
				_ = conn.Close()
				return
			}
			known := s.bans.watch(from, conn)
			if known == nil {
				_ = conn.Close()
				return
			}
			select {
			case s.accepted <- known:
			case <-s.closing.Done():
				_ = known.Close()
			}
		})
	}
}

// answer reads the request of a caller, responds, and returns the caller's id.
func (s *streamLayer) answer(conn net.Conn) (from string, err error) {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return "", err
	}
	head := make([]byte, len(handshakeMagic)+1)
	if _, err := io.ReadFull(conn, head); err != nil {
		return "", err
	}
	code := handshakeOK
	switch {
	case string(head[:len(handshakeMagic)]) != handshakeMagic:
		return "", ErrHandshake // not a Chronik node: do not respond
	case head[len(handshakeMagic)] != handshakeVersion:
		code = handshakeWrongVersion
	default:
		texts, err := readTexts(conn, 3)
		if err != nil {
			return "", err
		}
		from = texts[1]
		if err := verifyServer(conn, from); err != nil {
			return "", err
		}
		switch {
		case texts[0] != s.cluster:
			code = handshakeWrongCluster
		case texts[2] != string(s.self.serverID()):
			code = handshakeWrongServer
		case s.bans.has(from):
			code = handshakeBanned
		}
	}
	if _, err := conn.Write(appendText([]byte{code}, string(s.self.serverID()))); err != nil {
		return "", err
	}
	if code != handshakeOK {
		return "", ErrHandshake
	}
	return from, conn.SetDeadline(time.Time{})
}

// Dial connects to a server and verifies its identity. Its addresses share the timeout, because one that it has left may stay silent (H2).
func (s *streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	address, id := decodeAddress(to)
	if s.bans.has(id) {
		return nil, fmt.Errorf("dial raft server %s: %w", id, ErrBanned)
	}
	all := []string{address}
	if m, err := parseMember(raft.Server{ID: raft.ServerID(id), Address: to}); err == nil && s.addresses != nil {
		all = s.addresses(m)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("dial raft server %s: %w: it has no address, or refuses this process", id, ErrHandshake)
	}
	var first error
	for _, address := range all {
		conn, err := s.dialAt(address, id, timeout/time.Duration(len(all)))
		if err == nil {
			return conn, nil
		}
		if first == nil {
			first = err
		}
	}
	return nil, first
}

// dialAt is Dial for one address.
func (s *streamLayer) dialAt(address, id string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(s.closing, timeout)
	defer cancel()
	dial := s.dial
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", address)
		}
	}
	conn, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(s.closing, func() { _ = conn.Close() })() // a connection that is watched is closed by Close
	if err := s.ask(conn, id); err != nil {
		return nil, errors.Join(fmt.Errorf("dial raft server %s at %s: %w", id, address, err), conn.Close())
	}
	known := s.bans.watch(id, conn)
	if known == nil {
		return nil, errors.Join(fmt.Errorf("dial raft server %s: %w", id, ErrBanned), conn.Close())
	}
	return known, nil
}

func (s *streamLayer) ask(conn net.Conn, id string) error {
	if err := conn.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	question := append([]byte(handshakeMagic), handshakeVersion)
	for _, text := range []string{s.cluster, string(s.self.serverID()), id} {
		question = appendText(question, text)
	}
	if _, err := conn.Write(question); err != nil {
		return err
	}
	var code [1]byte
	if _, err := io.ReadFull(conn, code[:]); err != nil {
		return err
	}
	texts, err := readTexts(conn, 1)
	if err != nil {
		return err
	}
	if err := verifyServer(conn, texts[0]); err != nil {
		return fmt.Errorf("%w: %w", ErrHandshake, err)
	}
	switch code[0] {
	case handshakeOK:
	case handshakeWrongVersion:
		return fmt.Errorf("%w: it uses another protocol version", ErrHandshake)
	case handshakeWrongCluster:
		return fmt.Errorf("%w: it belongs to another cluster", ErrHandshake)
	case handshakeBanned:
		return fmt.Errorf("%w: it refuses this disk", ErrHandshake)
	default:
		return fmt.Errorf("%w: it is %q", ErrHandshake, texts[0])
	}
	if texts[0] != id {
		return fmt.Errorf("%w: it is %q", ErrHandshake, texts[0])
	}
	return conn.SetDeadline(time.Time{})
}

// verifyServer checks that the other side of an encrypted connection has the certificate of the node that its server id names.
func verifyServer(conn net.Conn, id string) error {
	text, _, _ := strings.Cut(id, ":")
	node, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		node = -1 // no node has this certificate
	}
	return certs.VerifyNode(conn, int32(node))
}

func appendText(b []byte, text string) []byte {
	text = text[:min(len(text), 255)]
	return append(append(b, byte(len(text))), text...)
}

func readTexts(r io.Reader, n int) ([]string, error) {
	texts := make([]string, n)
	for i := range texts {
		var size [1]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return nil, err
		}
		b := make([]byte, size[0])
		if _, err := io.ReadFull(r, b); err != nil {
			return nil, err
		}
		texts[i] = string(b)
	}
	return texts, nil
}

// Accept returns the next connection that has completed the handshake.
func (s *streamLayer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.accepted:
		return conn, nil
	case <-s.closing.Done():
		return nil, net.ErrClosed
	}
}

// Addr returns the address as stored in the configuration.
func (s *streamLayer) Addr() net.Addr { return memberAddr(encodeAddress(s.self)) }

// Close stops listening, closes all connections, so that no request waits for a server that does not answer, and waits for handshakes in
// progress.
func (s *streamLayer) Close() error {
	var err error
	s.once.Do(func() {
		s.close()
		err = s.listener.Close()
		s.bans.closeAll()
		s.done.Wait()
	})
	return err
}

// memberAddr is an encoded address that implements net.Addr.
type memberAddr raft.ServerAddress

// Network returns "tcp".
func (memberAddr) Network() string { return "tcp" }

// String returns host:port#nodeId:diskId.
func (a memberAddr) String() string { return string(a) }
