package statelog

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
)

// Options configure a Host. Zero means the default in brackets.
type Options[M Machine] struct {
	Log Log
	// New returns the empty machine of a term.
	New func(partition int32, j *Journal) M
	// Started is called without the lock when a term is loaded. It must return soon after the term ends. [nothing]
	Started func(*Term[M])
	// Stopped is the error of requests that wait when Run ends. [ErrNotCoordinator]
	Stopped error
	// Clock guards stamps and expiry. If it is nil, the machine's clock is trusted.
	Clock *clock.Clock

	LoadWait      time.Duration // how long a request waits for a partition that is loading [1 s]
	MaxBatchBytes int           // [4 MiB]
	// A partition is cleaned when its log exceeds twice the live state by one of these.
	CleanBytes   int64 // [8 MiB]
	CleanRecords int64 // [100,000]

	Logger   *slog.Logger // [none]
	Messages Messages
}

func (o Options[M]) withDefaults() Options[M] {
	o.Stopped = cmp.Or(o.Stopped, ErrNotCoordinator)
	o.LoadWait = cmp.Or(o.LoadWait, time.Second)
	o.MaxBatchBytes = cmp.Or(o.MaxBatchBytes, 4<<20)
	o.CleanBytes = cmp.Or(o.CleanBytes, 8<<20)
	o.CleanRecords = cmp.Or(o.CleanRecords, 100_000)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return o
}

// Messages are the lines that a Host writes to the node's log.
type Messages struct {
	Loaded, CannotLoad, Deposed, Reloading, Cleaned, CannotClean string
	// IDs is the key of the attribute with Machine.Len.
	IDs string
}

// MessagesAbout returns the messages about a subject such as "group partition", whose ids are such as "groups".
func MessagesAbout(subject, ids string) Messages {
	return Messages{
		Loaded:      subject + " loaded",
		CannotLoad:  "cannot load " + subject,
		Deposed:     subject + " lost its leadership: an append was not committed",
		Reloading:   "reloading " + subject + ": an accepted append failed",
		Cleaned:     subject + " cleaned",
		CannotClean: "cannot clean " + subject,
		IDs:         ids,
	}
}
