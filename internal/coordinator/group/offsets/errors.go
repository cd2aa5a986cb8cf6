package offsets

import "errors"

// Errors for single offsets.
var (
	// ErrSubscribed is returned when a member is subscribed to the topic whose offset is to be deleted.
	ErrSubscribed = errors.New("group is subscribed to the topic")
	// ErrUnknownTopic is returned for an offset of a topic that was deleted, or has another name, since the request arrived.
	ErrUnknownTopic = errors.New("unknown topic")
	// ErrMetadataTooLarge is returned when the commit metadata exceeds offset.metadata.max.bytes.
	ErrMetadataTooLarge = errors.New("offset metadata too large")
)
