package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// MaxImageBytes bounds an image in a response. It is below the response size that clients accept (100 MiB in franz-go).
const MaxImageBytes = 64 << 20

// GetImageRequest asks for the node's latest metadata image at or below an offset. Any later image can be built from it and the entries
// that follow.
type GetImageRequest struct {
	versioned
	// Offset is the highest offset that the image may include. -1 requests the image before the first entry.
	Offset int64
}

// Key returns GetImage.
func (*GetImageRequest) Key() int16 { return GetImage }

// ResponseKind returns an empty response.
func (r *GetImageRequest) ResponseKind() kmsg.Response {
	return &GetImageResponse{versioned: r.versioned}
}

func (r *GetImageRequest) fields(w *wire) { w.i64(&r.Offset) }

// AppendTo appends the encoded request to b.
func (r *GetImageRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *GetImageRequest) ReadFrom(b []byte) error {
	return readMessage("GetImage request", b, r.Version, r)
}

// GetImageResponse contains an image as a snapshot in the format of internal/meta/metadata.
type GetImageResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Offset is that of the last entry in the image. Hash is the hash of the original image on the node.
	Offset int64
	Hash   [16]byte
	// Redacted is the number of secrets that were replaced. If it is not 0, the hash of Image differs from Hash.
	Redacted int32
	Image    []byte
}

// Key returns GetImage.
func (*GetImageResponse) Key() int16 { return GetImage }

// RequestKind returns an empty request.
func (r *GetImageResponse) RequestKind() kmsg.Request {
	return &GetImageRequest{versioned: r.versioned}
}

func (r *GetImageResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.Offset)
	w.id(&r.Hash)
	w.i32(&r.Redacted)
	w.bytes(&r.Image)
}

// AppendTo appends the encoded response to b.
func (r *GetImageResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response. Image shares memory with b.
func (r *GetImageResponse) ReadFrom(b []byte) error {
	return readMessage("GetImage response", b, r.Version, r)
}
