package share

import "errors"

// Errors of a share group. internal/server/kafkaserver maps each of them to Kafka's error code.
var (
	// ErrInvalidRequest is returned when a heartbeat lacks a required field, or has one that cannot be stored.
	ErrInvalidRequest = errors.New("invalid share group request")
	// ErrUnknownMember is returned when the group has no such member. The client rejoins.
	ErrUnknownMember = errors.New("unknown member of the share group")
	// ErrFencedEpoch is returned when the member cannot have the epoch that it sent. The client rejoins.
	ErrFencedEpoch = errors.New("member epoch is fenced")
	// ErrGroupFull is returned when the group already has group.share.max.size members.
	ErrGroupFull = errors.New("share group is at its maximum size")
	// ErrNotEmpty is returned when the group has members, so that its offsets cannot be changed.
	ErrNotEmpty = errors.New("share group is not empty")
	// ErrBusy is returned while offsets of the group are being reset or deleted. The client retries.
	ErrBusy = errors.New("offsets of the share group are being changed")
	// ErrTooLarge is returned when the group would exceed MaxTopics or MaxPartitions.
	ErrTooLarge = errors.New("share group has too many topics or partitions")
	// ErrNoOffsets is returned for a topic in which the group has no offsets to delete.
	ErrNoOffsets = errors.New("there is no offset information to delete")
)
