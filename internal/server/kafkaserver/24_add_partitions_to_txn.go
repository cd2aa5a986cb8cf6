package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.AddPartitionsToTxn, min: 0, max: 5}, (*txnAPIs).handleAddPartitionsToTxn)
}

// handleAddPartitionsToTxn adds partitions to transactions. Clients send a single transaction; from version 4 on, the request holds a list.
func (h *txnAPIs) handleAddPartitionsToTxn(r *request, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if r.version < 4 {
		t := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
		for _, topic := range req.Topics {
			t.Topics = append(t.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic{Topic: topic.Topic, Partitions: topic.Partitions})
		}
		for _, topic := range h.addToTxn(r, &t).Topics {
			out := kmsg.NewAddPartitionsToTxnResponseTopic()
			out.Topic = topic.Topic
			for _, p := range topic.Partitions {
				out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p.Partition, ErrorCode: p.ErrorCode})
			}
			resp.Topics = append(resp.Topics, out)
		}
		return resp
	}
	for i := range req.Transactions {
		resp.Transactions = append(resp.Transactions, h.addToTxn(r, &req.Transactions[i]))
	}
	return resp
}

// addToTxn adds partitions to one transaction, all or none of them, or verifies them.
func (h *txnAPIs) addToTxn(r *request, req *kmsg.AddPartitionsToTxnRequestTransaction) kmsg.AddPartitionsToTxnResponseTransaction {
	resp := kmsg.NewAddPartitionsToTxnResponseTransaction()
	resp.TransactionalID = req.TransactionalID
	im := h.image()
	add := txn.AddRequest{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}, Connection: r.conn.number}
	refused, closing := false, false
	for _, t := range req.Topics {
		topic := im.ClientTopic(t.Topic)
		out := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
		out.Topic = t.Topic
		for _, n := range t.Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
			p.Partition = n
			if err := refuseInTransaction(topic, n); err != nil {
				p.ErrorCode, refused, closing = err.Code, true, closing || err == kerr.ConcurrentTransactions
			}
			out.Partitions = append(out.Partitions, p)
			add.Partitions = append(add.Partitions, txn.Partition{Topic: t.Topic, Partition: n})
		}
		resp.Topics = append(resp.Topics, out)
	}
	one := func(int) error { return kerr.OperationNotAttempted }
	if closing { // clients repeat the request only if no partition has another error
		one = func(int) error { return kerr.ConcurrentTransactions }
	}
	if !refused {
		one = h.addOrVerify(r.ctx, &add, req.VerifyOnly)
	}
	i := 0
	for t := range resp.Topics {
		for k := range resp.Topics[t].Partitions {
			if p := &resp.Topics[t].Partitions[k]; p.ErrorCode == 0 {
				p.ErrorCode = txnCode(one(i), r.version)
			}
			i++
		}
	}
	return resp
}

// addOrVerify returns a function that gives the outcome for each partition of the request.
func (h *txnAPIs) addOrVerify(ctx context.Context, add *txn.AddRequest, verifyOnly bool) func(i int) error {
	if verifyOnly {
		return func(i int) error {
			_, err := h.txns.Verify(ctx, add.ID, add.Producer, add.Partitions[i])
			return err
		}
	}
	_, err := h.txns.Add(ctx, *add)
	return func(int) error { return err }
}
