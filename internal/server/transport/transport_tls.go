package transport

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
)

const (
	handshakeTimeout = 10 * time.Second
	refusalLinger    = time.Second
	// encryptAtOnce is how many bytes of responses one write encrypts before it sends them.
	encryptAtOnce = 64 << 10
	// maxRecords bounds the encrypted bytes that wait to be sent. They exceed encryptAtOnce only if a client makes the server send TLS
	// protocol messages, such as key updates, and does not read them.
	maxRecords = 4 * encryptAtOnce
)

// recordBuffers holds the buffers for encrypted bytes, so that a connection has one only while it has something to send. The size leaves room
// for the headers and tags of the records.
var recordBuffers = sync.Pool{New: func() any { return bytes.NewBuffer(make([]byte, 0, encryptAtOnce+encryptAtOnce/16)) }}

var errTooManyRecords = errors.New("client requests TLS messages and does not read them")

// Encrypted is the transport of connections with TLS. tls.Conn runs in memory: its records are exchanged with the socket by the methods of
// tcp, so that an idle connection holds no read buffer of the server, and a response that waits for the socket can be interrupted.
type Encrypted struct {
	Transport // without encryption
	nc        net.Conn
	tls       *tls.Conn
	owner     Owner
	principal string                     // by the client's certificate; "" if it has none; written before the first request
	aliases   []string                   // like principal
	client    atomic.Pointer[certs.Peer] // nil before the handshake, and if it has none
	shaking   bool                       // during the handshake, tls.Conn reads and writes the socket directly

	writer  sync.Mutex    // held while WriteOnce runs; Close only tries it
	sending *bytes.Buffer // nil if empty; guarded by writer, like iovec
	iovec   [1][]byte

	mu      sync.Mutex    // guards records
	records *bytes.Buffer // encrypted, not yet taken by WriteOnce; nil if there are none
}

// newEncrypted returns the transport for an accepted connection. The handshake follows in Serve, on the goroutine of the connection.
func newEncrypted(nc net.Conn, config *tls.Config, owner Owner) (*Encrypted, error) {
	plain, err := newPlain(nc)
	if err != nil {
		return nil, err
	}
	t := &Encrypted{Transport: plain, nc: nc, owner: owner}
	t.tls = tls.Server(&recordLayer{nc, t}, config)
	return t, nc.SetDeadline(time.Now().Add(handshakeTimeout)) // before anybody can end the connection, which sets deadlines too
}

// Principal returns the principal of the client's certificate, or "" if it has none. It is valid from the first request on.
func (t *Encrypted) Principal() string { return t.principal }

// Aliases returns the other principals of the client's certificate. They are valid from the first request on.
func (t *Encrypted) Aliases() []string { return t.aliases }

// Client returns the client with its certificates; nil before the handshake, and if it has none. Any goroutine may call it.
func (t *Encrypted) Client() *certs.Peer { return t.client.Load() }

// recordLayer is the connection below tls.Conn.
type recordLayer struct {
	net.Conn
	t *Encrypted
}

// SetWriteDeadline does nothing. tls.Conn sets it for its last message, which is written to memory.
func (r *recordLayer) SetWriteDeadline(time.Time) error { return nil }

func (r *recordLayer) Read(b []byte) (int, error) {
	if r.t.shaking {
		defer r.t.owner.Spoke()
		return r.Conn.Read(b)
	}
	n, err := r.t.Transport.ReadAvailable(b)
	if n == 0 && err == nil {
		err = io.EOF
	}
	return max(n, 0), err // tls.Conn can continue after EAGAIN, because it is a temporary error
}

func (r *recordLayer) Write(b []byte) (int, error) {
	if r.t.shaking {
		return r.Conn.Write(b)
	}
	r.t.mu.Lock()
	defer r.t.mu.Unlock()
	if r.t.records == nil {
		r.t.records = recordBuffers.Get().(*bytes.Buffer)
	}
	if r.t.records.Len()+len(b) > maxRecords {
		return 0, errTooManyRecords
	}
	return r.t.records.Write(b)
}

// Serve performs the handshake, then serves like tcp.
func (t *Encrypted) Serve(readable func() bool) error {
	if !t.tls.ConnectionState().HandshakeComplete {
		t.shaking = true
		err := t.tls.Handshake()
		t.shaking = false
		if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) { // it only probed the port
			return err
		}
		if err != nil {
			t.explainTLS(err)
			t.lingerUnread()
			return &HandshakeError{err}
		}
		if state := t.tls.ConnectionState(); len(state.PeerCertificates) > 0 {
			t.client.Store(certs.ClientOf(state))
			names, err := t.owner.PrincipalsOf(state.PeerCertificates[0])
			if err != nil {
				return &HandshakeError{err}
			}
			t.principal, t.aliases = names[0], names[1:]
		}
		// If the connection has been ended meanwhile, readable notices.
		if err := t.nc.SetDeadline(time.Time{}); err != nil {
			return err
		}
	}
	return t.Transport.Serve(readable)
}

// ReadAvailable fills b from all records that have arrived, because data buffered in tls.Conn triggers no further socket event.
func (t *Encrypted) ReadAvailable(b []byte) (n int, err error) {
	for n < len(b) {
		var more int
		if more, err = t.tls.Read(b[n:]); err != nil {
			break
		}
		n += more
	}
	if n > 0 {
		return n, nil
	}
	return 0, err
}

// WriteOnce encrypts the beginning of bufs after all earlier records have been sent, and sends it in the next call.
func (t *Encrypted) WriteOnce(bufs [][]byte, wait bool) (int, error) {
	t.writer.Lock()
	defer t.writer.Unlock()
	if err := t.send(wait); err != nil {
		return 0, err
	}
	n := 0
	for _, b := range bufs {
		more, err := t.tls.Write(b[:min(len(b), encryptAtOnce-n)])
		if n += more; err != nil {
			return n, err
		}
		if n == encryptAtOnce {
			break
		}
	}
	return n, nil
}

// send sends the pending records. The caller holds writer.
func (t *Encrypted) send(wait bool) error {
	for {
		if t.sending == nil {
			t.mu.Lock()
			t.sending, t.records = t.records, nil
			t.mu.Unlock()
		}
		if t.sending == nil {
			return nil
		}
		t.iovec[0] = t.sending.Bytes()
		n, err := t.Transport.WriteOnce(t.iovec[:], wait)
		t.iovec[0] = nil
		if err != nil {
			return err
		}
		if t.sending.Next(n); t.sending.Len() == 0 {
			t.sending.Reset()
			recordBuffers.Put(t.sending)
			t.sending = nil
		}
	}
}

// Buffered implements Transport.
func (t *Encrypted) Buffered() bool {
	t.writer.Lock()
	defer t.writer.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sending != nil || t.records != nil
}

// Close notifies the client of the end of the stream, if that is possible without blocking.
func (t *Encrypted) Close() error {
	t.sayEnd()
	return t.Transport.Close()
}

// HangUp implements Transport.
func (t *Encrypted) HangUp() {
	t.sayEnd()
	t.Transport.HangUp()
}

func (t *Encrypted) sayEnd() {
	if t.writer.TryLock() {
		defer t.writer.Unlock()
		if t.tls.CloseWrite() == nil {
			_ = t.send(false) // the connection is closed in any case
		}
	}
}

// explainTLS sends a TLS alert to a plaintext client, so that it can report the cause. crypto/tls sends none in this case.
func (t *Encrypted) explainTLS(err error) {
	var record tls.RecordHeaderError
	if errors.As(err, &record) && record.Conn != nil {
		_, _ = t.nc.Write([]byte{21, 3, 1, 0, 2, 2, 10}) // a fatal alert: unexpected message. The connection is closed in any case
	}
}

// lingerUnread lets the client read why the handshake failed. Closing the connection with unread data would reset it, and lose the message.
func (t *Encrypted) lingerUnread() {
	nc, ok := t.nc.(interface{ CloseWrite() error })
	if !ok || nc.CloseWrite() != nil || t.SetReadDeadline(time.Now().Add(refusalLinger)) != nil {
		return
	}
	if t.owner.Context.Err() != nil { // must follow the change of the deadline: see Owner
		return
	}
	_, _ = io.CopyN(io.Discard, t.nc, encryptAtOnce) // until the client closes its side
}

// HandshakeError is the reason why a client's TLS handshake failed.
type HandshakeError struct{ err error }

func (e *HandshakeError) Error() string {
	var record tls.RecordHeaderError
	if errors.As(e.err, &record) {
		return "client does not use TLS, which this listener requires"
	}
	return "TLS handshake failed: " + e.err.Error()
}
