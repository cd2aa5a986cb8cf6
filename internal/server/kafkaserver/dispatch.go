package kafkaserver

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxAPIKey bounds Kafka's part of the dispatch table; Kafka 4.3's highest key is 92. Chronik's own keys follow it.
const (
	maxAPIKey  = 127
	apiPlaces  = maxAPIKey + 1 + ownAPIKeys
	ownAPIKeys = int(chronikapi.LastKey-chronikapi.FirstKey) + 1
)

// apiPlace returns the index of a key in the dispatch table, or -1 if the key is out of range.
func apiPlace(key int16) int {
	switch {
	case key >= 0 && key <= maxAPIKey:
		return int(key)
	case chronikapi.IsKey(key):
		return maxAPIKey + 1 + int(key-chronikapi.FirstKey)
	}
	return -1
}

// api describes one API key: the versions that ApiVersions advertises and the handler.
type api struct {
	key      kmsg.Key
	min, max int16 // advertised, both inclusive
	// serveMin is the lowest version served, where Kafka advertises lower versions than it serves (Produce). 0 means min.
	serveMin int16
	// private keys are served and listed only to clients whose software name starts with "chronik"; for others they are unknown keys.
	private bool
	// since is the first metadata.version in which the key is advertised. Before, its handler refuses requests: see clusterView.finalized.
	since int32
	// patience bounds requests to the controller without a timeout of their own. 0 means controllerWait.
	patience time.Duration
	// raw handlers read the body, write the response and complete the request's slot themselves, possibly later (Produce, Fetch). An error
	// closes the connection.
	raw func(s *Server, r *request, body []byte) error

	// handle decodes body, which has been validated, and runs the handler; set by register.
	handle func(s *Server, r *request, body []byte) (kmsg.Response, error)
	// admin decodes body, which has been validated, for an API that the controller answers; set by registerAdmin instead of handle.
	admin func(s *Server, version int16, body []byte) (*adminCall, error)

	// Set by add.
	schemas  []*wire.WalkFields // by version, starting at serveMin
	flexFrom int16              // first flexible version
	lastSize atomic.Int64       // size of the last response, used to size the next buffer
}

// apis is filled by init functions and not modified afterwards.
var apis [apiPlaces]*api

// register makes a method of one of the types in handlers.go the handler of an API. It is called from the init function of the API's file:
//
//	func init() { register(&api{key: kmsg.Heartbeat, min: 0, max: 4}, (*groupAPIs).handleHeartbeat) }
//
// The handler owns the decoded request. Byte slices in it alias the frame and are invalid after the handler returns; strings are copies.
// The handler returns the response, whose version the caller sets, or nil to send nothing. It runs in the connection's goroutine and may
// block, but must return soon after r.ctx is done.
func register[Q any, P interface {
	*Q
	kmsg.Request
}, H any](a *api, handle func(h H, r *request, req P) kmsg.Response) {
	a.handle = func(s *Server, r *request, body []byte) (kmsg.Response, error) {
		req := P(new(Q))
		req.SetVersion(r.version)
		if err := wire.DecodeRequest(req, body); err != nil {
			return nil, err
		}
		v := r.access(s.guard).verdictOn(req)
		if resp := v.response(req); resp != nil {
			return resp, nil
		}
		return v.complete(handle(handlers[H](s), r, req)), nil
	}
	add(a)
}

// add compiles the schemas of an API and adds it to the table. It runs during package initialization, so any test detects its panics.
func add(a *api) {
	k := apiPlace(int16(a.key))
	if k < 0 || apis[k] != nil {
		panic(fmt.Sprintf("kafkaserver: API key %d registered twice or out of range", a.key))
	}
	if a.serveMin == 0 {
		a.serveMin = a.min
	}
	a.flexFrom = math.MaxInt16
	for v := a.max; v >= a.serveMin; v-- {
		f, err := wire.CompileSchema(int16(a.key), v)
		if err != nil {
			panic("kafkaserver: " + err.Error())
		}
		a.schemas = append(a.schemas, f)
		if f.Flexible() {
			a.flexFrom = v
		}
	}
	slices.Reverse(a.schemas)
	apis[k] = a
}

// lookup returns the API that serves a key and version, or nil.
func lookup(key, version int16) *api {
	place := apiPlace(key)
	if place < 0 {
		return nil
	}
	a := apis[place]
	if a == nil || version < a.serveMin || version > a.max {
		return nil
	}
	return a
}

// flexibleHeader reports whether a request's header ends with tagged fields.
func flexibleHeader(key, version int16) bool {
	a := lookup(key, version)
	return a != nil && version >= a.flexFrom
}

// request is one request being served, with its context and client. It is valid until the handler returns.
type request struct {
	ctx      context.Context // done when the connection ends, the peer disconnects, or the server stops
	key      int16
	version  int16
	corrID   int32
	clientID *string // as sent; nil when null
	host     string  // the peer's address without the port
	conn     *conn
	slot     uint64      // number of the response's slot in the connection
	lane     *byteBudget // of a change: the lane that its response is charged to; nil for none
	expected int64       // the memory that the request and its response are expected to need
	placed   func()      // called once the request's change has its position in its log; nil for most requests: see changes.go
}

// listener returns the name of the listener that the client uses, whose addresses it gets.
func (r *request) listener() string {
	if r.conn == nil {
		return metadata.ListenerKafka
	}
	return r.conn.listener
}

// principal returns the authenticated user by Kafka's name, such as User:anna or User:CN=anna, or metadata.Anonymous.
func (r *request) principal() string {
	if r.conn == nil {
		return metadata.Anonymous
	}
	return r.conn.principal()
}

// detach releases the request's frame and decoding memory. A handler calls it before it waits for other clients, and must not use anything
// that aliases the frame afterwards.
func (r *request) detach() {
	if r.conn != nil {
		r.conn.dropIfEmpty()
		r.conn.unreserve()
		r.expected = 0
	}
}

// clientName returns the client ID for logs and group members, or "" if it is null.
func (r *request) clientName() string {
	if r.clientID == nil {
		return ""
	}
	return *r.clientID
}
