package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// TopicID identifies a topic in a list.
type TopicID struct{ ID [16]byte }

// PurgeTopicsRequest asks the controller to delete topics permanently, whether or not they are in the trash.
type PurgeTopicsRequest struct {
	versioned
	Topics []TopicID
}

// Key returns PurgeTopics.
func (*PurgeTopicsRequest) Key() int16 { return PurgeTopics }

// ResponseKind returns an empty response.
func (r *PurgeTopicsRequest) ResponseKind() kmsg.Response {
	return &PurgeTopicsResponse{versioned: r.versioned}
}

func (r *PurgeTopicsRequest) fields(w *wire) {
	list(w, &r.Topics, func(w *wire, t *TopicID) { w.id(&t.ID) })
}

// AppendTo appends the encoded request to b.
func (r *PurgeTopicsRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *PurgeTopicsRequest) ReadFrom(b []byte) error {
	return readMessage("PurgeTopics request", b, r.Version, r)
}

// PurgedTopic is the outcome for one topic.
type PurgedTopic struct {
	TopicID      [16]byte
	Name         string
	ErrorCode    int16
	ErrorMessage string
}

// PurgeTopicsResponse contains one outcome for each topic of the request, in the same order.
type PurgeTopicsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Topics       []PurgedTopic
}

// Key returns PurgeTopics.
func (*PurgeTopicsResponse) Key() int16 { return PurgeTopics }

// RequestKind returns an empty request.
func (r *PurgeTopicsResponse) RequestKind() kmsg.Request {
	return &PurgeTopicsRequest{versioned: r.versioned}
}

func (r *PurgeTopicsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	list(w, &r.Topics, func(w *wire, t *PurgedTopic) {
		w.id(&t.TopicID)
		w.string(&t.Name)
		w.i16(&t.ErrorCode)
		w.string(&t.ErrorMessage)
	})
}

// AppendTo appends the encoded response to b.
func (r *PurgeTopicsResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *PurgeTopicsResponse) ReadFrom(b []byte) error {
	return readMessage("PurgeTopics response", b, r.Version, r)
}
