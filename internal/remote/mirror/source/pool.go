package source

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Spec identifies the source of a mirror. It contains no secret.
type Spec struct {
	// Name is the mirror's. If the node has a login file with this name, its addresses replace Bootstrap (X16).
	Name      string
	Bootstrap []string
	// ClusterID is pinned (X7). If it is empty, the client pins the first one that it sees.
	ClusterID string
	// Login says that the login file must exist.
	Login bool
}

// SpecOf returns the Spec of a mirror.
func SpecOf(m *metadata.Mirror) Spec {
	return Spec{Name: m.Name, Bootstrap: m.Bootstrap, ClusterID: m.SourceClusterID, Login: m.Login}
}

// Options configure clients. The zero value is valid.
type Options struct {
	// Dir has the login files. Empty: there are none.
	Dir string
	// AnyMode accepts a login file with a secret that every user of the machine can read.
	AnyMode bool
	Logger  *slog.Logger
	// Timeout bounds one request to one broker, including the wait of a fetch. Default: 15 s; at least 1 s.
	Timeout time.Duration
	// Reload is how long a login file is used before it is read again. Default: 2 s.
	Reload time.Duration
	// Dial replaces the network, for tests. TLS is added to its connections.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
}

func (o Options) withDefaults() Options {
	o.Timeout, o.Reload = max(cmp.Or(o.Timeout, 15*time.Second), time.Second), cmp.Or(o.Reload, 2*time.Second)
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	return o
}

// Pool has a node's client for each mirror. An unused pool costs nothing.
type Pool struct {
	opts Options

	mu      sync.Mutex
	clients map[string]*Client // by the name of the mirror
	closed  bool
}

// NewPool returns an empty pool.
func NewPool(opts Options) *Pool {
	return &Pool{opts: opts.withDefaults(), clients: map[string]*Client{}}
}

// Resolve returns the Spec of a new mirror, without a cluster id. from may be empty if the mirror has a login file, and must otherwise be
// among the file's addresses (X16). It does not connect.
func (p *Pool) Resolve(name string, from []string) (Spec, error) {
	file, err := newLoginFile(p.opts, name)
	if err != nil {
		return Spec{}, err
	}
	if len(from) > 0 {
		if from, err = addresses(from); err != nil {
			return Spec{}, errorf(Failed, "%v", err)
		}
	}
	switch err := file.load(); {
	case errors.Is(err, errNoFile) && len(from) > 0:
		return Spec{Name: name, Bootstrap: from}, nil
	case errors.Is(err, errNoFile):
		return Spec{}, errorf(Login, "the source has no address: give --from HOST:PORT, or put bootstrap.servers on every node into %s", file.origin())
	case err != nil:
		return Spec{}, file.problem(err)
	}
	for _, a := range from {
		if !slices.Contains(file.good.bootstrap, a) {
			return Spec{}, errorf(Differs, "%s is for %s, not for %s: leave out --from, or choose another --name", file.path,
				strings.Join(file.good.bootstrap, ","), a)
		}
	}
	return Spec{Name: name, Bootstrap: file.good.bootstrap, Login: true}, nil
}

// Client returns the shared client of a mirror; do not close it. It replaces and closes one with another Spec. It does no I/O: a
// problem with the login file is the error of the first request.
func (p *Pool) Client(spec Spec) *Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.clients[spec.Name]
	if old != nil && old.spec.ClusterID == spec.ClusterID && old.spec.Login == spec.Login && slices.Equal(old.spec.Bootstrap, spec.Bootstrap) {
		return old
	}
	if old != nil {
		old.Close()
	}
	c := p.Open(spec)
	if p.closed {
		c.Close()
	} else {
		p.clients[spec.Name] = c
	}
	return c
}

// Open returns a client that is not shared, for a mirror that does not exist yet. The caller closes it.
func (p *Pool) Open(spec Spec) *Client {
	c := newClient(spec, p.opts)
	c.file, c.problem = newLoginFile(p.opts, spec.Name)
	return c
}

// Retain closes the clients of the mirrors for which keep returns false.
func (p *Pool) Retain(keep func(name string) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name, c := range p.clients {
		if !keep(name) {
			c.Close()
			delete(p.clients, name)
		}
	}
}

// Close closes all shared clients.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.Retain(func(string) bool { return false })
}

// Connect returns a client for a tool, which has its own login: settings with the names of -X. It does not connect yet. The caller
// closes the client.
func Connect(spec Spec, settings map[string]string, opts Options) (*Client, error) {
	l, err := newLogin("the settings for this cluster", spec.Bootstrap, settings)
	if err != nil {
		return nil, errorf(Login, "%v", err)
	}
	c := newClient(spec, opts.withDefaults())
	c.login = l
	return c, nil
}
