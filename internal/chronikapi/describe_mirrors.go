package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// DescribeMirrorsRequest asks the controller for the state of the mirrors. The answer never waits for a source.
type DescribeMirrorsRequest struct {
	versioned
	// Mirror is empty for all mirrors.
	Mirror string
	// Topics is empty for all topics.
	Topics []string
	// Partitions asks for every partition. Otherwise only halted ones are listed.
	Partitions bool
	// Groups asks for every group. Otherwise only those are listed whose offsets are not overwritten (X10).
	Groups bool
}

func (r *DescribeMirrorsRequest) fields(w *wire) {
	w.string(&r.Mirror)
	list(w, &r.Topics, (*wire).string)
	w.bool(&r.Partitions)
	w.bool(&r.Groups)
}

// DescribeMirrorsResponse lists the mirrors in order of their names.
type DescribeMirrorsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Mirrors      []MirrorStatus
}

func (r *DescribeMirrorsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Mirrors, mirrorStatusFields)
}

// Key returns DescribeMirrors.
func (*DescribeMirrorsRequest) Key() int16 { return DescribeMirrors }

// ResponseKind returns an empty response.
func (r *DescribeMirrorsRequest) ResponseKind() kmsg.Response {
	return &DescribeMirrorsResponse{versioned: r.versioned}
}

// AppendTo appends the encoded request to b.
func (r *DescribeMirrorsRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *DescribeMirrorsRequest) ReadFrom(b []byte) error {
	return readMessage("DescribeMirrors request", b, r.Version, r)
}

// Key returns DescribeMirrors.
func (*DescribeMirrorsResponse) Key() int16 { return DescribeMirrors }

// RequestKind returns an empty request.
func (r *DescribeMirrorsResponse) RequestKind() kmsg.Request {
	return &DescribeMirrorsRequest{versioned: r.versioned}
}

// AppendTo appends the encoded response to b.
func (r *DescribeMirrorsResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *DescribeMirrorsResponse) ReadFrom(b []byte) error {
	return readMessage("DescribeMirrors response", b, r.Version, r)
}
