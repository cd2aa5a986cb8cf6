package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// RestoreTopicRequest asks the controller to restore a deleted topic.
type RestoreTopicRequest struct {
	versioned
	TopicID [16]byte
	// Name is the new name of the topic; "" to keep its former name.
	Name string
	// Replace puts the topic that has the name now in the trash.
	Replace bool
	// ValidateOnly only checks whether the topic can be restored.
	ValidateOnly bool
}

// Key returns RestoreTopic.
func (*RestoreTopicRequest) Key() int16 { return RestoreTopic }

// ResponseKind returns an empty response.
func (r *RestoreTopicRequest) ResponseKind() kmsg.Response {
	return &RestoreTopicResponse{versioned: r.versioned}
}

func (r *RestoreTopicRequest) fields(w *wire) {
	w.id(&r.TopicID)
	w.string(&r.Name)
	w.bool(&r.Replace)
	w.bool(&r.ValidateOnly)
}

// AppendTo appends the encoded request to b.
func (r *RestoreTopicRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *RestoreTopicRequest) ReadFrom(b []byte) error {
	return readMessage("RestoreTopic request", b, r.Version, r)
}

// RestoreTopicResponse is the outcome of a RestoreTopicRequest.
type RestoreTopicResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Name         string
	// ReplacedID is the topic that went to the trash; zero for none.
	ReplacedID [16]byte
}

// Key returns RestoreTopic.
func (*RestoreTopicResponse) Key() int16 { return RestoreTopic }

// RequestKind returns an empty request.
func (r *RestoreTopicResponse) RequestKind() kmsg.Request {
	return &RestoreTopicRequest{versioned: r.versioned}
}

func (r *RestoreTopicResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.Name)
	w.id(&r.ReplacedID)
}

// AppendTo appends the encoded response to b.
func (r *RestoreTopicResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *RestoreTopicResponse) ReadFrom(b []byte) error {
	return readMessage("RestoreTopic response", b, r.Version, r)
}
