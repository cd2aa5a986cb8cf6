package kafkaserver

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	add(&api{key: kmsg.Key(chronikapi.GetImage), private: true, raw: (*Server).getImage})
}

func init() { mapErrors(errorMapping{errImageTooLarge, kerr.MessageTooLarge}) }

var errImageTooLarge = errors.New("image too large for one response")

// getImage sends the newest image at or below an offset. Images are encoded one at a time and within the budget for responses,
// so memory use stays bounded even if many clients request images and do not read them.
func (s *Server) getImage(r *request, body []byte) error {
	var req chronikapi.GetImageRequest
	req.SetVersion(r.version)
	if err := req.ReadFrom(body); err != nil {
		return wire.ErrBody
	}
	c := r.conn
	defer c.unreserve()
	c.serving.Store(true)
	buf, err := s.node.imageResponse(r, &req)
	c.serving.Store(false)
	c.lastActive.Store(s.now.Load())
	if err != nil {
		return err
	}
	c.respond(r.slot, buf)
	return nil
}

func (h *nodeAPIs) imageResponse(r *request, req *chronikapi.GetImageRequest) (*buffer, error) {
	select {
	case h.encodingImage <- struct{}{}:
		defer func() { <-h.encodingImage }()
	case <-r.ctx.Done():
		return nil, errPeerGone
	}
	a := apis[apiPlace(chronikapi.GetImage)]
	resp := req.ResponseKind().(*chronikapi.GetImageResponse)
	err := r.access(h.guard).verdictOn(req).err
	if err == nil {
		err = h.fillImage(r, resp, req.Offset)
	}
	if errors.Is(err, errNoMemory) {
		return nil, err
	}
	if err != nil {
		resp = req.ResponseKind().(*chronikapi.GetImageResponse)
		resp.Offset = chronikapi.None
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), err.Error()
		return encode(a, r, resp), nil
	}
	return encode(a, r, resp), nil
}

func (h *nodeAPIs) fillImage(r *request, resp *chronikapi.GetImageResponse, offset int64) error {
	im, err := h.meta.ImageAt(offset)
	if err != nil {
		return err
	}
	if !r.reserveLate(imageBytes(im)) {
		return errNoMemory
	}
	return h.describeImage(resp, im)
}

// describeImage fills a response with what clients may see of an image.
func (h *nodeAPIs) describeImage(resp *chronikapi.GetImageResponse, im *metadata.Image) error {
	if im.Offset() < h.image().Cluster().HiddenBefore {
		im = im.WithoutDigests()
	}
	shown, redacted := im.Redacted()
	var b bytes.Buffer
	if err := shown.Encode(&b); err != nil {
		return fmt.Errorf("encode image at %d: %w", im.Offset(), err)
	}
	if b.Len() > chronikapi.MaxImageBytes {
		return fmt.Errorf("image at %d: %w: %d bytes", im.Offset(), errImageTooLarge, b.Len())
	}
	resp.Offset, resp.Hash, resp.Redacted, resp.Image = im.Offset(), im.Hash().Bytes(), int32(redacted), b.Bytes()
	return nil
}
