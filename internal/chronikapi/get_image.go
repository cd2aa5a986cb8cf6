package chronikapi

// MaxImageBytes bounds an image in a response. It is below the response size that clients accept (100 MiB in franz-go).
const MaxImageBytes = 64 << 20

// GetImageRequest asks for the node's latest metadata image at or below an offset. Any later image can be built from it and the entries
// that follow.
type GetImageRequest struct {
	versioned
	// Offset is the highest offset that the image may include. -1 requests the image before the first entry.
	Offset int64
}

func (r *GetImageRequest) fields(w *wire) { w.i64(&r.Offset) }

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
	Image    []byte // after decoding, it shares memory with the input
}

func (r *GetImageResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i64(&r.Offset)
	w.id(&r.Hash)
	w.i32(&r.Redacted)
	w.bytes(&r.Image)
}
