package classic

import (
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Config holds the settings that all groups share; see group.Config.
type Config struct {
	InitialRebalanceDelay time.Duration
	NewMemberTimeout      time.Duration
	MaxGroupSize          int
	MaxPending            int
	Logger                *slog.Logger
}

// Host is what a Group needs from the coordinator.
type Host interface {
	// Write appends records, unless it returns an error. then, which may be nil, is called when they are durable or have failed. Both errors
	// can be returned to clients.
	Write(records []statelog.Record, then func(error)) error
	// Account reports a change of the number of live records, of their size, and of the memory in use.
	Account(records, bytes, memory int64)
	// Admit returns an error unless the group may take more memory. AdmitMember does so for a new member.
	Admit(bytes int64) error
	AdmitMember(bytes int64) error
	// NewID returns the random part of a member id.
	NewID() string
	// Rebalancing reports that a rebalance begins.
	Rebalancing()
	// Idle reports that a timer may have left the group unused.
	Idle()
}
