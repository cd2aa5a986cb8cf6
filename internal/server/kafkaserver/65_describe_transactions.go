package kafkaserver

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeTransactions, min: 0, max: 0}, (*txnAPIs).handleDescribeTransactions)
}

// handleDescribeTransactions returns the state of transactional ids that this node coordinates.
func (h *txnAPIs) handleDescribeTransactions(r *request, req *kmsg.DescribeTransactionsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeTransactionsResponse()
	seen := mentions{}
	for _, id := range req.TransactionalIDs {
		out := kmsg.NewDescribeTransactionsResponseTransactionState()
		out.TransactionalID = id
		if seen.exceeded(id) {
			out.ErrorCode = kerr.InvalidRequest.Code
			resp.TransactionStates = append(resp.TransactionStates, out)
			continue
		}
		d, err := h.txns.Describe(r.ctx, id)
		if err != nil {
			out.ErrorCode = txnCode(err, fencedSince)
			resp.TransactionStates = append(resp.TransactionStates, out)
			continue
		}
		out.State, out.TimeoutMillis, out.StartTimestamp = d.State.String(), int32(d.Timeout.Milliseconds()), d.StartedMs
		out.ProducerID, out.ProducerEpoch = d.Producer.ID, d.Producer.Epoch
		for _, p := range d.Partitions { // sorted by topic
			if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != p.Topic {
				out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic})
			}
			t := &out.Topics[len(out.Topics)-1]
			t.Partitions = append(t.Partitions, p.Partition)
		}
		resp.TransactionStates = append(resp.TransactionStates, out)
	}
	return resp
}
