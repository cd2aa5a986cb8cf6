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

// storeTag is the tagged field of Kafka's DescribeLogDirs that asks whether there is a store, and says so. Other brokers ignore it.
const storeTag = 20023

// SetStoreTag asks the question in the tags of a request, or affirms it in those of a directory.
func SetStoreTag(tags *kmsg.Tags) { tags.Set(storeTag, []byte{}) }

// HasStoreTag reports whether SetStoreTag was called.
func HasStoreTag(tags *kmsg.Tags) (has bool) {
	tags.Each(func(tag uint32, _ []byte) { has = has || tag == storeTag })
	return has
}
