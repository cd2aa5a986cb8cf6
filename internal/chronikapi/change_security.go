package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// ChangeSecurityRequest asks the controller to change the authorization mode and the super users.
type ChangeSecurityRequest struct {
	versioned
	// Mode is enabled, audit (denials are only logged), disabled, or "" to keep it.
	Mode string
	// Add and Remove are principals, such as User:anna.
	Add, Remove []string
}

// Key returns ChangeSecurity.
func (*ChangeSecurityRequest) Key() int16 { return ChangeSecurity }

// ResponseKind returns an empty response.
func (r *ChangeSecurityRequest) ResponseKind() kmsg.Response {
	return &ChangeSecurityResponse{versioned: r.versioned}
}

func (r *ChangeSecurityRequest) fields(w *wire) {
	w.string(&r.Mode)
	list(w, &r.Add, (*wire).string)
	list(w, &r.Remove, (*wire).string)
}

// AppendTo appends the encoded request to b.
func (r *ChangeSecurityRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *ChangeSecurityRequest) ReadFrom(b []byte) error {
	return readMessage("ChangeSecurity request", b, r.Version, r)
}

// ChangeSecurityResponse is the outcome of a ChangeSecurityRequest.
type ChangeSecurityResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
}

// Key returns ChangeSecurity.
func (*ChangeSecurityResponse) Key() int16 { return ChangeSecurity }

// RequestKind returns an empty request.
func (r *ChangeSecurityResponse) RequestKind() kmsg.Request {
	return &ChangeSecurityRequest{versioned: r.versioned}
}

func (r *ChangeSecurityResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
}

// AppendTo appends the encoded response to b.
func (r *ChangeSecurityResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *ChangeSecurityResponse) ReadFrom(b []byte) error {
	return readMessage("ChangeSecurity response", b, r.Version, r)
}
