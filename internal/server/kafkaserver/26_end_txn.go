package kafkaserver

import (
	"errors"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.EndTxn, min: 0, max: 5}, (*txnAPIs).handleEndTxn)
}

// endTxnV2 is the first version of clients that get a new epoch for each transaction (KIP-890).
const endTxnV2 = 5

// handleEndTxn commits or aborts a transaction.
func (h *txnAPIs) handleEndTxn(r *request, req *kmsg.EndTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrEndTxnResponse()
	resp.ProducerID, resp.ProducerEpoch = -1, -1
	next, err := h.txns.End(r.ctx, txn.EndRequest{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Commit: req.Commit, V2: r.version >= endTxnV2, Connection: r.conn.number})
	switch {
	case errors.Is(err, txn.ErrStaleConnection): // the request may belong to an earlier transaction; a live client tries again on a new connection
		r.conn.end(err)
		return nil
	case err == nil:
		resp.ProducerID, resp.ProducerEpoch = next.ID, next.Epoch
	}
	resp.ErrorCode = txnCode(err, r.version)
	return resp
}
