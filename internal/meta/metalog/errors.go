package metalog

import "errors"

// Errors of this package. Methods also return those of the protocol; see protocol.go.
var (
	// ErrUnknownOutcome is returned when a proposal was appended and this node cannot tell whether it is or will be committed.
	ErrUnknownOutcome = errors.New("outcome unknown")
	// ErrClosed is returned when the log was closed or halted before the call.
	ErrClosed = errors.New("metadata log is closed")
	// ErrOffsetOutOfRange is returned for an offset below the log start offset or above the commit.
	ErrOffsetOutOfRange = errors.New("metadata offset out of range")
	// ErrTooLarge is returned when an event or a proposal exceeds MaxEntryBytes or MaxGroupBytes.
	ErrTooLarge = errors.New("metadata entry too large")
)
