package chronikapi

// NodeStatsRequest asks a node for its counters and gauges.
type NodeStatsRequest struct{ versioned }

func (r *NodeStatsRequest) fields(*wire) {}

// KeyCount is the number of requests with an API key since the node started. The key is -1 for all unsupported keys together.
type KeyCount struct {
	Key   int16
	Count int64
}

// NodeStatsResponse contains gauges, and counters since the start of the node. To compute a rate, divide the difference of two responses by
// the difference of their UptimeMs.
type NodeStatsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string

	NodeID   int32
	UptimeMs int64

	Connections int64
	BytesIn     int64 // counter
	BytesOut    int64 // counter
	FrameBytes  int64 // currently held by requests
	FetchBytes  int64 // currently held by fetch responses
	Requests    []KeyCount

	WALCommits   int64 // counter: durable commits, one sync each
	WALRecords   int64 // counter
	WALUsedBytes int64
	WALMaxBytes  int64
	PendingBytes int64 // appended but not yet durable
	RingBytes    int64 // memory of recent commits, outside the heap
	// SyncP50Us and SyncP99Us are upper bounds of the sync times of the node WAL in microseconds, None before the first sync.
	SyncP50Us  int64
	SyncP99Us  int64
	HeapBytes  int64
	Goroutines int32

	Latencies []Latency // a tagged field; empty if the node is older
}

func (r *NodeStatsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i32(&r.NodeID)
	w.i64(&r.UptimeMs)
	w.i64(&r.Connections)
	w.i64(&r.BytesIn)
	w.i64(&r.BytesOut)
	w.i64(&r.FrameBytes)
	w.i64(&r.FetchBytes)
	list(w, &r.Requests, func(w *wire, c *KeyCount) {
		w.i16(&c.Key)
		w.i64(&c.Count)
	})
	w.i64(&r.WALCommits)
	w.i64(&r.WALRecords)
	w.i64(&r.WALUsedBytes)
	w.i64(&r.WALMaxBytes)
	w.i64(&r.PendingBytes)
	w.i64(&r.RingBytes)
	w.i64(&r.SyncP50Us)
	w.i64(&r.SyncP99Us)
	w.i64(&r.HeapBytes)
	w.i32(&r.Goroutines)
	w.tagged(func(w *wire) { list(w, &r.Latencies, func(w *wire, l *Latency) { l.fields(w) }) })
}
