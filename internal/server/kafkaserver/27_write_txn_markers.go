package kafkaserver

import (
	"cmp"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.WriteTxnMarkers, min: 1, max: 2}, (*txnAPIs).handleWriteTxnMarkers)
}

// handleWriteTxnMarkers ends transactions in partitions that this node leads. Brokers do this over another port; tools use this request to
// abort a hanging transaction that its coordinator no longer tracks. Unlike Kafka, it refuses to end any other (T20).
func (h *txnAPIs) handleWriteTxnMarkers(r *request, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for i := range req.Markers {
		resp.Markers = append(resp.Markers, h.writeMarker(r, &req.Markers[i]))
	}
	return resp
}

func (h *txnAPIs) writeMarker(r *request, req *kmsg.WriteTxnMarkersRequestMarker) kmsg.WriteTxnMarkersResponseMarker {
	resp := kmsg.NewWriteTxnMarkersResponseMarker()
	resp.ProducerID = req.ProducerID
	m := txn.Markers{Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Marker: recordbatch.Marker{Commit: req.Committed, CoordinatorEpoch: req.CoordinatorEpoch, Started: -1}}
	type place struct{ topic, partition int }
	var where []place
	im := h.image()
	for i, t := range req.Topics {
		out := kmsg.NewWriteTxnMarkersResponseMarkerTopic()
		out.Topic = t.Topic
		topic := im.ClientTopic(t.Topic)
		for k, n := range t.Partitions {
			p := kmsg.NewWriteTxnMarkersResponseMarkerTopicPartition()
			p.Partition = n
			switch {
			case topic == nil || topic.Partition(n) == nil:
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			case h.replicas.Get(topic.ID, n) == nil:
				p.ErrorCode = errorCode(replica.ErrNotLeader)
			case topic.Closes(n):
				p.ErrorCode = errorCode(replica.ErrClosing)
			case topic.Partition(n).ReadOnly(): // X3
				p.ErrorCode = kerr.PolicyViolation.Code
			default:
				where = append(where, place{i, k})
				m.Partitions = append(m.Partitions, txn.MarkerPartition{Topic: topic.ID, Partition: n})
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	producers := func(p txn.MarkerPartition) (txn.Producers, error) {
		r, err := h.leaderOf(im.ClientTopicByID(p.Topic).Name, p.Partition, -1)
		if err != nil {
			return nil, err
		}
		return r.Log(), nil
	}
	var refused error
	change := auditedChange{action: "abort-transaction", kind: "producer", name: strconv.FormatInt(req.ProducerID, 10)}
	if req.Committed {
		change.action = "commit-transaction"
	}
	for i, err := range h.txnClient.EndHanging(r.ctx, h.txnEnds, &m, producers) {
		resp.Topics[where[i].topic].Partitions[where[i].partition].ErrorCode = errorCode(err)
		refused = cmp.Or(refused, err)
		change.add(errorCode(err), resp.Topics[where[i].topic].Topic, m.Partitions[i].Partition, -1)
	}
	h.guard.logChange(r, &change)
	if refused != nil { // the response has no field for the reason
		h.log.Warn("transaction marker of a client refused", "principal", printable(r.principal()), "producer", req.ProducerID, "error", printable(refused.Error()))
	}
	return resp
}
