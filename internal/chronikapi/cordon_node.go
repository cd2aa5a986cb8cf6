package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// CordonNodeRequest asks the controller to stop or resume placing new replicas on a node.
type CordonNodeRequest struct {
	versioned
	NodeID   int32
	Cordoned bool
}

// Key returns CordonNode.
func (*CordonNodeRequest) Key() int16 { return CordonNode }

// ResponseKind returns an empty response.
func (r *CordonNodeRequest) ResponseKind() kmsg.Response {
	return &CordonNodeResponse{versioned: r.versioned}
}

func (r *CordonNodeRequest) fields(w *wire) {
	w.i32(&r.NodeID)
	w.bool(&r.Cordoned)
}

// AppendTo appends the encoded request to b.
func (r *CordonNodeRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *CordonNodeRequest) ReadFrom(b []byte) error {
	return readMessage("CordonNode request", b, r.Version, r)
}

// CordonNodeResponse is the outcome of a CordonNodeRequest.
type CordonNodeResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
}

// Key returns CordonNode.
func (*CordonNodeResponse) Key() int16 { return CordonNode }

// RequestKind returns an empty request.
func (r *CordonNodeResponse) RequestKind() kmsg.Request {
	return &CordonNodeRequest{versioned: r.versioned}
}

func (r *CordonNodeResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
}

// AppendTo appends the encoded response to b.
func (r *CordonNodeResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *CordonNodeResponse) ReadFrom(b []byte) error {
	return readMessage("CordonNode response", b, r.Version, r)
}
