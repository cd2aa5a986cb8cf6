package statelog

import (
	"errors"
	"fmt"
)

// Errors that all coordinators return. internal/server/kafkaserver maps each of them to Kafka's error code.
var (
	// ErrStateFull is returned when the node has reached its limit on groups, on transactional ids or on bytes of group state.
	ErrStateFull = errors.New("group state has reached its size limit")
	// ErrLoading is returned while the partition of a group or transactional id is being loaded. The client retries.
	ErrLoading = errors.New("coordinator is loading")
	// ErrNotCoordinator is returned when this node does not lead the partition of a group or transactional id.
	ErrNotCoordinator = errors.New("not the coordinator")
	// ErrNotAvailable is returned when a change cannot be stored now, or its outcome is not known in time. The client retries.
	ErrNotAvailable = errors.New("coordinator not available")
	// ErrCorruptRecord is returned when a stored record of a known kind cannot be decoded. Its partition is not served.
	ErrCorruptRecord = errors.New("corrupt group record")
)

// Retriable reports whether err says nothing about the request, which may succeed later or at another coordinator.
func Retriable(err error) bool {
	return errors.Is(err, ErrNotCoordinator) || errors.Is(err, ErrNotAvailable) || errors.Is(err, ErrLoading)
}

// Unavailable converts the error of a failed append into one that clients retry. It returns nil for nil.
func Unavailable(err error) error {
	if err == nil || Retriable(err) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrNotAvailable, err)
}
