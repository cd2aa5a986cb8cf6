package kafkaserver

import (
	"cmp"
	"time"
)

// Bounds that are not configurable.
const (
	minFrameBytes     = 8                      // API key, version, correlation ID
	minHeaderBytes    = 10                     // the same plus the length of the client ID
	firstRequestBytes = 1 << 20                // a larger first request must send its header within headerTimeout
	commonFrameBytes  = 2 << 20                // larger frames have their own budget; clients send up to 1 MiB by default
	readChunkBytes    = 64 << 10               // size of a connection's read buffer
	parkedBytes       = 4 << 10                // buffer for a frame of which only the beginning has arrived
	flushIovecs       = 64                     // responses in one write
	clockPeriod       = 100 * time.Millisecond // interval of the coarse clock and of checks for memory shortages
	janitorPeriod     = time.Second
	memoryWait        = 30 * time.Second // how long a connection waits for memory before it is closed
	headerTimeout     = time.Second
	keepBuffer        = 5 * time.Second // how long an idle connection keeps a large read buffer
	responseOverhead  = 64              // bytes charged for a queued response in addition to its body
)

// defaultLimits are the default limits. Limits that also exist in Kafka use Kafka's defaults.
var defaultLimits = Limits{
	RequestMaxBytes:   100 << 20,
	MaxConnections:    10_000,
	MaxPerIP:          10_000,
	IdleTimeout:       10 * time.Minute,
	FrameBytes:        192 << 20,
	LargeFrameBytes:   100 << 20,
	ChunkBytes:        64 << 20,
	FetchBytes:        192 << 20,
	MaxInFlight:       128,
	MaxResponseBytes:  4 << 20,
	LoginFailureDelay: 100 * time.Millisecond,
}

// scale returns the size on this node of a budget with the given full size.
func (l Limits) scale(full int64) int64 { return int64(float64(full) * l.MemoryShare) }

// withDefaults replaces zero fields by their defaults, reduced to MemoryShare. A request that exceeds its budget is still served, alone.
func (l Limits) withDefaults() Limits {
	l.MemoryShare = cmp.Or(l.MemoryShare, 1)
	d := defaultLimits
	d.MaxConnections = min(d.MaxConnections, int(l.scale(2*int64(d.MaxConnections)))) // an idle one takes little
	l.RequestMaxBytes = cmp.Or(l.RequestMaxBytes, d.RequestMaxBytes)
	l.MaxConnections = cmp.Or(l.MaxConnections, d.MaxConnections)
	if l.Descriptors > 0 {
		l.MaxConnections = min(l.MaxConnections, l.Descriptors)
	}
	l.MaxPerIP = cmp.Or(l.MaxPerIP, d.MaxPerIP)
	l.IdleTimeout = cmp.Or(l.IdleTimeout, d.IdleTimeout)
	l.FrameBytes = cmp.Or(l.FrameBytes, l.scale(d.FrameBytes))
	l.LargeFrameBytes = cmp.Or(l.LargeFrameBytes, l.scale(max(d.LargeFrameBytes, int64(l.RequestMaxBytes)+4)))
	l.ChunkBytes = cmp.Or(l.ChunkBytes, l.scale(d.ChunkBytes))
	l.FetchBytes = cmp.Or(l.FetchBytes, l.scale(d.FetchBytes))
	l.MaxInFlight = cmp.Or(l.MaxInFlight, d.MaxInFlight)
	l.LoginFailureDelay = cmp.Or(l.LoginFailureDelay, d.LoginFailureDelay)
	l.MaxResponseBytes = cmp.Or(l.MaxResponseBytes, d.MaxResponseBytes)
	return l
}
