package kafkaserver

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
)

func init() {
	register(&api{key: kmsg.TxnOffsetCommit, min: 0, max: 5}, (*txnAPIs).handleTxnOffsetCommit)
}

const (
	txnCommitBegins    = 5 // first version that adds the group's offsets to the transaction itself
	txnCommitAbortable = 4 // first version whose clients know TRANSACTION_ABORTABLE
)

// handleTxnOffsetCommit stores offsets that take effect when a transaction is committed.
func (h *txnAPIs) handleTxnOffsetCommit(r *request, req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	instance, err := instanceOf(req.InstanceID)
	commit := group.CommitRequest{Group: req.Group, MemberID: req.MemberID, InstanceID: instance, Generation: req.Generation, Retention: -1}
	if r.version < 3 {
		commit.Generation = -1
	}
	type place struct{ topic, partition int }
	var where []place
	im := h.image()
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := im.ClientTopic(t.Topic)
		out := kmsg.NewTxnOffsetCommitResponseTopic()
		out.Topic = t.Topic
		for k := range t.Partitions {
			p := &t.Partitions[k]
			outp := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			outp.Partition = p.Partition
			if topic == nil || topic.Partition(p.Partition) == nil {
				outp.ErrorCode = kerr.UnknownTopicOrPartition.Code
			} else {
				where = append(where, place{i, k})
				o := group.CommitOffset{Topic: topic.Name, TopicID: topic.ID, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch}
				if p.Metadata != nil {
					o.Metadata = *p.Metadata
				}
				commit.Offsets = append(commit.Offsets, o)
			}
			out.Partitions = append(out.Partitions, outp)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(where) == 0 {
		return resp
	}
	var results []error
	if err == nil {
		results, err = h.commitInTransaction(r, req, commit)
	}
	if errors.Is(err, group.ErrStaleConnection) { // as for EndTxn
		r.conn.end(err)
		return nil
	}
	for i, w := range where {
		code := txnCommitCode(err, r.version)
		if err == nil {
			code = groupCode(results[i])
		}
		resp.Topics[w.topic].Partitions[w.partition].ErrorCode = code
	}
	return resp
}

func (h *txnAPIs) commitInTransaction(r *request, req *kmsg.TxnOffsetCommitRequest, commit group.CommitRequest) ([]error, error) {
	p := txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	at := txn.Partition{Topic: group.TopicName, Partition: h.groups.PartitionOf(req.Group)}
	started, err := h.txnClient.Begin(r.ctx, req.TransactionalID, p, at, r.version >= txnCommitBegins)
	if err != nil {
		return nil, err
	}
	return h.groups.CommitInTransaction(r.ctx, group.Transaction{ProducerID: p.ID, Epoch: p.Epoch, Started: started, Connection: r.conn.number}, commit)
}

func txnCommitCode(err error, version int16) int16 {
	switch {
	case errors.Is(err, txn.ErrFenced):
		return kerr.InvalidProducerEpoch.Code // T6
	case errors.Is(err, txn.ErrNotAdded) && version < txnCommitAbortable:
		return kerr.InvalidTxnState.Code
	}
	return groupCode(err)
}
