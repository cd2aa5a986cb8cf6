package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// visibilityTag is the tagged field of Kafka's DescribeCluster that asks for a Visibility, and returns it. Every client may send that request.
// A group in OffsetFetch can have the field too. Brokers that do not know it ignore it.
const visibilityTag = 20010

// Visibility says what Kafka's lists may leave out for a client, which they do without an error. It depends only on the client's permissions
// and on the leaders of the coordinators' topics, so it does not reveal whether a hidden resource exists.
type Visibility struct {
	// These are set if there are names that the client may not see in a list.
	TopicsFiltered, GroupsFiltered, TransactionsFiltered bool
	// These are set while a partition of __consumer_offsets or __transaction_state has no leader. No node lists what it holds.
	GroupsOffline, TransactionsOffline bool
}

func (v *Visibility) fields(w *wire) {
	w.bool(&v.TopicsFiltered)
	w.bool(&v.GroupsFiltered)
	w.bool(&v.TransactionsFiltered)
	w.bool(&v.GroupsOffline)
	w.bool(&v.TransactionsOffline)
}

// NewVisibilityRequest returns a request for the Visibility of its sender.
func NewVisibilityRequest() kmsg.Request {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(visibilityTag, []byte{})
	return req
}

// AsksVisibility reports whether a request comes from NewVisibilityRequest.
func AsksVisibility(req *kmsg.DescribeClusterRequest) bool { return hasTag(&req.UnknownTags) }

// SetVisibility adds a Visibility to a response.
func SetVisibility(resp *kmsg.DescribeClusterResponse, v Visibility) {
	resp.UnknownTags.Set(visibilityTag, appendMessage(nil, 0, &v))
}

// VisibilityOf returns the Visibility in a response, and false if it has none.
func VisibilityOf(resp *kmsg.DescribeClusterResponse) (v Visibility, ok bool) {
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == visibilityTag {
			ok = readMessage("Visibility", value, 0, &v) == nil
		}
	})
	return v, ok
}

// AskForHiddenOffsets asks whether the answer for a group leaves out topics that the client may not describe.
func AskForHiddenOffsets(g *kmsg.OffsetFetchRequestGroup) { g.UnknownTags.Set(visibilityTag, []byte{}) }

// AsksForHiddenOffsets reports whether AskForHiddenOffsets was called for a group.
func AsksForHiddenOffsets(g *kmsg.OffsetFetchRequestGroup) bool { return hasTag(&g.UnknownTags) }

// SetNoHiddenOffsets answers that no topic was left out.
func SetNoHiddenOffsets(g *kmsg.OffsetFetchResponseGroup) { g.UnknownTags.Set(visibilityTag, []byte{}) }

// HasNoHiddenOffsets reports whether SetNoHiddenOffsets was called for a group.
func HasNoHiddenOffsets(g *kmsg.OffsetFetchResponseGroup) bool { return hasTag(&g.UnknownTags) }

func hasTag(tags *kmsg.Tags) (has bool) {
	tags.Each(func(tag uint32, _ []byte) { has = has || tag == visibilityTag })
	return has
}

// AskForHiddenShareOffsets asks whether the answer for a share group leaves out topics that the client may not describe.
func AskForHiddenShareOffsets(g *kmsg.DescribeShareGroupOffsetsRequestGroup) {
	g.UnknownTags.Set(visibilityTag, []byte{})
}

// AsksForHiddenShareOffsets reports whether AskForHiddenShareOffsets was called for a group.
func AsksForHiddenShareOffsets(g *kmsg.DescribeShareGroupOffsetsRequestGroup) bool {
	return hasTag(&g.UnknownTags)
}

// SetNoHiddenShareOffsets answers that no topic was left out.
func SetNoHiddenShareOffsets(g *kmsg.DescribeShareGroupOffsetsResponseGroup) {
	g.UnknownTags.Set(visibilityTag, []byte{})
}

// HasNoHiddenShareOffsets reports whether SetNoHiddenShareOffsets was called for a group.
func HasNoHiddenShareOffsets(g *kmsg.DescribeShareGroupOffsetsResponseGroup) bool {
	return hasTag(&g.UnknownTags)
}
