package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.AddOffsetsToTxn, min: 0, max: 4}, (*txnAPIs).handleAddOffsetsToTxn)
}

// handleAddOffsetsToTxn adds the partition with a group's offsets to a transaction.
func (h *txnAPIs) handleAddOffsetsToTxn(r *request, req *kmsg.AddOffsetsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddOffsetsToTxnResponse()
	_, err := h.creator.groupTopic(r.ctx)
	if err == nil {
		_, err = h.txns.Add(r.ctx, txn.AddRequest{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
			Partitions: []txn.Partition{{Topic: group.TopicName, Partition: h.groups.PartitionOf(req.Group)}}, Connection: r.conn.number})
	}
	resp.ErrorCode = txnCode(err, r.version)
	return resp
}
