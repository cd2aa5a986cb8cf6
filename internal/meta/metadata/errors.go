package metadata

import "errors"

var (
	// ErrInvalid is returned when an event contradicts the image or itself. The image is unchanged. If the event is committed, this
	// node's state differs from the state of the node that wrote the event, and the node must stop.
	ErrInvalid = errors.New("invalid event")
	// ErrUnknownEvent is returned for an event type or version that this build does not support. The node must stop.
	ErrUnknownEvent = errors.New("unknown event type or version")
	// ErrVersion is returned for an event that the cluster's finalized metadata.version does not have yet; see VersionFinalized.
	ErrVersion = errors.New("the metadata.version of the cluster is too low")
	// ErrMalformed is returned when bytes are not a valid event.
	ErrMalformed = errors.New("malformed event")
	// ErrSnapshot is returned when bytes are not a complete, valid snapshot of an image.
	ErrSnapshot = errors.New("invalid image snapshot")
	// ErrTopicName is returned for an invalid topic name.
	ErrTopicName = errors.New("topic name is invalid")
)
