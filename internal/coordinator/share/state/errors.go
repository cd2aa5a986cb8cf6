package state

import "errors"

// Errors of the share coordinator. Results may also hold statelog.ErrStateFull, and an error that is statelog.Retriable: the request may then
// still take effect.
var (
	// ErrInvalid is returned for a request that cannot be stored.
	ErrInvalid = errors.New("invalid request for share state")
	// ErrNotInitialized is returned for a share partition without state.
	ErrNotInitialized = errors.New("share partition is not initialized")
	// ErrStateEpoch is returned when the state was initialized, reset or deleted with another state epoch.
	ErrStateEpoch = errors.New("state epoch is fenced")
	// ErrLeaderEpoch is returned when a later leader has read the state, or this one has not.
	ErrLeaderEpoch = errors.New("leader epoch is fenced")
	// ErrUnknownTopic is returned when the topic to be initialized does not exist, not even in the trash.
	ErrUnknownTopic = errors.New("unknown topic id")
	// ErrForeignTopic is returned, together with statelog.ErrNotAvailable, while a user's topic has the name TopicName (D13).
	ErrForeignTopic = errors.New("share groups keep their state in " + TopicName + ", but a user has created a topic of that name. " +
		"Delete it: chronikctl topic delete " + TopicName)
)

// Fenced reports whether the error of a write means that the leader must drop what it has read.
func Fenced(err error) bool {
	return errors.Is(err, ErrStateEpoch) || errors.Is(err, ErrLeaderEpoch) || errors.Is(err, ErrNotInitialized)
}
