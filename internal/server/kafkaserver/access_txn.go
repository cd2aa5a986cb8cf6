package kafkaserver

import (
	"reflect"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checkInitProducerID requires the permission to write with the transactional ID. Without one, a client may get a producer ID if it may write to
// any topic, or has the permission for idempotent writes, which older versions of Kafka required.
func checkInitProducerID(x *access, req *kmsg.InitProducerIDRequest) verdict {
	var err error
	switch {
	case req.TransactionalID != nil:
		err = x.refuse(metadata.OpWrite, metadata.ACLTransactionalID, *req.TransactionalID)
	case !x.authorizer.DecideAny(x.im, x.client, metadata.OpWrite, metadata.ACLTopic):
		err = x.refuse(metadata.OpIdempotentWrite, metadata.ACLCluster, metadata.ClusterResource)
	}
	if err == nil {
		return verdict{}
	}
	return verdict{none: true, amend: func(r kmsg.Response) {
		resp := r.(*kmsg.InitProducerIDResponse)
		resp.ErrorCode, resp.ProducerID, resp.ProducerEpoch = errorCode(err), -1, -1
	}}
}

// checkAddPartitionsToTxn requires the permission to write with the transactional ID and to all topics. If one topic is refused, no partition is
// added to the transaction. Versions from 4 on are for brokers, and require the ClusterAction permission instead.
func checkAddPartitionsToTxn(x *access, req *kmsg.AddPartitionsToTxnRequest) verdict {
	if req.Version >= 4 {
		return onCluster(metadata.OpClusterAction)(x, req)
	}
	whole := x.refuse(metadata.OpWrite, metadata.ACLTransactionalID, req.TransactionalID)
	refused := whole != nil
	var topics []kmsg.AddPartitionsToTxnResponseTopic
	for _, topic := range req.Topics {
		err := whole
		if err == nil {
			err = x.refuse(metadata.OpWrite, metadata.ACLTopic, topic.Topic)
		}
		if err == nil {
			err = kerr.OperationNotAttempted
		} else {
			refused = true
		}
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
		for _, n := range topic.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: n, ErrorCode: errorCode(err)})
		}
		topics = append(topics, out)
	}
	if !refused {
		return verdict{}
	}
	return verdict{none: true, amend: func(r kmsg.Response) { r.(*kmsg.AddPartitionsToTxnResponse).Topics = topics }}
}

// checkWriteTxnMarkers requires the ClusterAction or the Alter permission on the cluster.
func checkWriteTxnMarkers(x *access, req *kmsg.WriteTxnMarkersRequest) verdict {
	if x.allows(metadata.OpClusterAction, metadata.ACLCluster, metadata.ClusterResource) {
		return verdict{}
	}
	err := x.refuse(metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
	if err == nil {
		return verdict{}
	}
	return verdict{none: true, amend: func(r kmsg.Response) {
		resp := r.(*kmsg.WriteTxnMarkersResponse)
		for _, m := range req.Markers {
			out := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
			addRefused(reflect.ValueOf(&out).Elem().FieldByName("Topics"), "Topic", reflect.ValueOf(m.Topics), err)
			resp.Markers = append(resp.Markers, out)
		}
	}}
}

// checkDescribeTransactions requires the permission to describe the transactional IDs. Topics that the client may not describe are left out.
func checkDescribeTransactions(x *access, req *kmsg.DescribeTransactionsRequest) verdict {
	v := each(metadata.OpDescribe, metadata.ACLTransactionalID, items{"TransactionalIDs", "TransactionStates", "TransactionalID"})(x, req)
	addRefused := v.amend
	v.amend = func(r kmsg.Response) {
		resp := r.(*kmsg.DescribeTransactionsResponse)
		for i := range resp.TransactionStates {
			t := &resp.TransactionStates[i]
			t.Topics = slices.DeleteFunc(t.Topics, func(topic kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !x.sees(metadata.OpDescribe, metadata.ACLTopic, topic.Topic)
			})
		}
		if addRefused != nil {
			addRefused(resp)
		}
	}
	return v
}
