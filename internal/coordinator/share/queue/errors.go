package queue

import "errors"

var (
	// ErrInvalidAck is returned for a malformed acknowledgement, and for one beyond the end
	// offset. Kafka answers INVALID_REQUEST.
	ErrInvalidAck = errors.New("invalid acknowledgement")
	// ErrRecordState is returned if the member has not locked a record that it acknowledges, or
	// may not renew locks. Kafka answers INVALID_RECORD_STATE.
	ErrRecordState = errors.New("invalid record state")
	// ErrFenced is returned after a fenced write.
	ErrFenced = errors.New("share partition is fenced")
	// ErrStored is returned by New for a state that no leader can have written.
	ErrStored = errors.New("invalid stored state of a share partition")
)
