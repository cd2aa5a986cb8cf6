//go:build deploy

package floods

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// wideTopic is what the floods read, write and commit. It has widePartitions.
	wideTopic      = "wide"
	widePartitions = 500
)

// flood is a careless application.
type flood struct {
	kind budget.Kind
	// clients is the number of its connections, and inFlight that of the requests on each.
	clients, inFlight int
	// request returns its nth request.
	request func(n int, wideID [16]byte) kmsg.Request
	// advice is part of what status must name when the budget is full; empty for a kind that is evicted.
	advice string
}

var floods = []flood{
	{budget.Groups, 4, 50, commitOfNewGroup, "group delete 'cache-*'"},
	{budget.TransactionalIDs, 16, 10, newTransactionalID, "txn delete 'sink-*'"},
	{budget.ShareState, 2, 2, newShareGroup, "group delete 'queue-*'"},
	{budget.ProducerIDs, 2, 4, batchesOfNewProducers, ""},
	{budget.FetchSessions, 4, 1, newFetchSession, ""},
	{budget.Partitions, 1, 1, newTopics, "topic delete"},
	{budget.ACLs, 1, 1, newACLs, "acl list"},
}

// metadataStorm keeps no state, but its responses are as large as the cluster.
var metadataStorm = flood{clients: 200, inFlight: 1, request: func(int, [16]byte) kmsg.Request { return kmsg.NewPtrMetadataRequest() }}

func commitOfNewGroup(n int, wideID [16]byte) kmsg.Request {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = fmt.Sprintf("cache-%036d", n)
	req.Generation = -1
	topic := kmsg.OffsetCommitRequestTopic{Topic: wideTopic, TopicID: wideID}
	for p := range int32(1 + n%8) {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, LeaderEpoch: -1})
	}
	req.Topics = append(req.Topics, topic)
	return req
}

func newTransactionalID(n int, _ [16]byte) kmsg.Request {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID = new(fmt.Sprintf("sink-%d-%01000d", n%32, n)) // as large as four usual ids, to save time
	req.TransactionTimeoutMillis = 60_000
	return req
}

func newShareGroup(n int, _ [16]byte) kmsg.Request {
	req := kmsg.NewPtrShareGroupHeartbeatRequest()
	req.GroupID = fmt.Sprint("queue-", n)
	req.MemberID = "only-member"
	req.SubscribedTopicNames = []string{wideTopic}
	return req
}

func batchesOfNewProducers(n int, wideID [16]byte) kmsg.Request {
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = 30_000
	topic := kmsg.ProduceRequestTopic{Topic: wideTopic, TopicID: wideID}
	for p := range int32(widePartitions) {
		b := recordbatch.NewBuilder()
		b.SetProducer(1<<40+int64(n), 0, 0)
		b.Append(recordbatch.NoTimestamp, nil, []byte("x"))
		batch, err := b.Build(recordbatch.None)
		if err != nil {
			panic(err)
		}
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	req.Topics = append(req.Topics, topic)
	return req
}

func newFetchSession(_ int, wideID [16]byte) kmsg.Request {
	req := kmsg.NewPtrFetchRequest()
	req.MaxBytes = 1
	req.SessionEpoch = 0
	topic := kmsg.FetchRequestTopic{Topic: wideTopic, TopicID: wideID}
	for p := range int32(widePartitions) {
		partition := kmsg.NewFetchRequestTopicPartition()
		partition.Partition = p
		topic.Partitions = append(topic.Partitions, partition)
	}
	req.Topics = append(req.Topics, topic)
	return req
}

func newTopics(n int, _ [16]byte) kmsg.Request {
	req := kmsg.NewPtrCreateTopicsRequest()
	for i := range 10 {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
			Topic:             fmt.Sprintf("tenant-%d-%d", n, i),
			NumPartitions:     int32(1 + i*i),
			ReplicationFactor: 1,
		})
	}
	return req
}

func newACLs(n int, _ [16]byte) kmsg.Request {
	req := kmsg.NewPtrCreateACLsRequest()
	for i := range 200 {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType:        kmsg.ACLResourceTypeTopic,
			ResourceName:        fmt.Sprintf("tenant-%d-%d", n, i),
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal:           fmt.Sprintf("User:tenant-%d", i),
			Host:                "*",
			Operation:           kmsg.ACLOperationRead,
			PermissionType:      kmsg.ACLPermissionTypeAllow,
		})
	}
	return req
}
