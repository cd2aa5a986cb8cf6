package kafkaserver

import (
	"maps"
	"runtime"
	"runtime/metrics"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.NodeStats), private: true}, (*nodeAPIs).handleNodeStats)
}

// handleNodeStats returns this node's load and resource usage.
func (h *nodeAPIs) handleNodeStats(_ *request, req *chronikapi.NodeStatsRequest) kmsg.Response {
	resp := req.ResponseKind().(*chronikapi.NodeStatsResponse)
	st, wal := h.stats(), h.store.Usage()
	resp.NodeID, resp.UptimeMs = h.nodeID, h.uptime().Milliseconds()
	resp.Connections, resp.BytesIn, resp.BytesOut = int64(st.Connections), st.BytesIn, st.BytesOut
	resp.FrameBytes, resp.FetchBytes = st.FrameBytes, st.FetchBytes
	for _, key := range slices.Sorted(maps.Keys(st.Requests)) {
		resp.Requests = append(resp.Requests, chronikapi.KeyCount{Key: key, Count: st.Requests[key]})
	}
	resp.WALCommits, resp.WALRecords, resp.WALUsedBytes, resp.WALMaxBytes = int64(wal.Commits), int64(wal.Records), wal.UsedBytes, wal.MaxBytes
	resp.PendingBytes, resp.RingBytes = wal.Pending, wal.RingBytes
	resp.SyncP50Us, resp.SyncP99Us = chronikapi.None, chronikapi.None
	resp.Latencies = h.latencies()
	if h.syncLatency != nil {
		l := h.syncLatency()
		if p50, ok := l.Percentile(0.50); ok {
			p99, _ := l.Percentile(0.99)
			resp.SyncP50Us, resp.SyncP99Us = p50.Microseconds(), p99.Microseconds()
		}
		resp.Latencies = append(resp.Latencies, l)
	}
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}} // unlike ReadMemStats, this does not stop the world
	metrics.Read(heap)
	if heap[0].Value.Kind() == metrics.KindUint64 {
		resp.HeapBytes = int64(heap[0].Value.Uint64())
	}
	resp.Goroutines = int32(runtime.NumGoroutine())
	return resp
}
