package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// DescribeStoreRequest asks any node for the state of the object store. That node asks the others, so it needs no controller.
type DescribeStoreRequest struct {
	versioned
	// AllTopics also lists the topics that are not tiered.
	AllTopics bool
	// Probe makes each node try the store now, which takes a few seconds if it hangs. Otherwise a recent result may be used.
	Probe bool
}

func (r *DescribeStoreRequest) fields(w *wire) {
	w.bool(&r.AllTopics)
	w.bool(&r.Probe)
}

// DescribeStoreResponse is the state of the object store.
type DescribeStoreResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Store        StoreStatus
}

func (r *DescribeStoreResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	r.Store.fields(w)
}

// Key returns DescribeStore.
func (*DescribeStoreRequest) Key() int16 { return DescribeStore }

// ResponseKind returns an empty response.
func (r *DescribeStoreRequest) ResponseKind() kmsg.Response {
	return &DescribeStoreResponse{versioned: r.versioned}
}

// AppendTo appends the encoded request to b.
func (r *DescribeStoreRequest) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a request.
func (r *DescribeStoreRequest) ReadFrom(b []byte) error {
	return readMessage("DescribeStore request", b, r.Version, r)
}

// Key returns DescribeStore.
func (*DescribeStoreResponse) Key() int16 { return DescribeStore }

// RequestKind returns an empty request.
func (r *DescribeStoreResponse) RequestKind() kmsg.Request {
	return &DescribeStoreRequest{versioned: r.versioned}
}

// AppendTo appends the encoded response to b.
func (r *DescribeStoreResponse) AppendTo(b []byte) []byte { return appendMessage(b, r.Version, r) }

// ReadFrom decodes a response.
func (r *DescribeStoreResponse) ReadFrom(b []byte) error {
	return readMessage("DescribeStore response", b, r.Version, r)
}

// storeTag is the tagged field of Kafka's DescribeLogDirs that asks whether there is a store, and says so. Other brokers ignore it.
const storeTag = 20023

// SetStoreTag asks the question in the tags of a request, or affirms it in those of a directory.
func SetStoreTag(tags *kmsg.Tags) { tags.Set(storeTag, []byte{}) }

// HasStoreTag reports whether SetStoreTag was called.
func HasStoreTag(tags *kmsg.Tags) (has bool) {
	tags.Each(func(tag uint32, _ []byte) { has = has || tag == storeTag })
	return has
}
