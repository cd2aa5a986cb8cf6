package kafkaserver

import (
	"maps"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// checks contains the ACL operation and resource that each API requires if there is an authorizer, as in Kafka. A request without a check is refused.
var checks map[kmsg.Key]check

// init fills the table, because the functions in it refer to the table.
func init() {
	const (
		topic, group, txnID                  = metadata.ACLTopic, metadata.ACLGroup, metadata.ACLTransactionalID
		read, write, deletes, alter          = metadata.OpRead, metadata.OpWrite, metadata.OpDelete, metadata.OpAlter
		describe, describeConfigs, configure = metadata.OpDescribe, metadata.OpDescribeConfigs, metadata.OpAlterConfigs
	)
	topics := items{"Topics", "Topics", "Topic"}
	groups := items{"Groups", "Groups", "Group"}
	checks = map[kmsg.Key]check{
		kmsg.Produce: byHandler, // write on the topics and the transactional ID: 00_produce_access.go
		kmsg.Fetch:   byHandler, // read on the topics: resolveFetch

		kmsg.ShareFetch:       byHandler, // read on the group and the topics: shareCaller
		kmsg.ShareAcknowledge: byHandler,

		// Records.
		kmsg.ListOffsets:          each(describe, topic, topics),
		kmsg.OffsetForLeaderEpoch: on(checkOffsetForLeaderEpoch),
		kmsg.DeleteRecords:        each(deletes, topic, topics),
		kmsg.DescribeProducers:    each(read, topic, topics),
		kmsg.InitProducerID:       on(checkInitProducerID),
		kmsg.AddPartitionsToTxn:   on(checkAddPartitionsToTxn),
		kmsg.AddOffsetsToTxn:      all(whole(write, txnID, "TransactionalID"), whole(read, group, "Group")),
		kmsg.EndTxn:               whole(write, txnID, "TransactionalID"),
		kmsg.TxnOffsetCommit:      all(whole(write, txnID, "TransactionalID"), whole(read, group, "Group"), each(read, topic, topics)),
		kmsg.WriteTxnMarkers:      on(checkWriteTxnMarkers),
		kmsg.DescribeTransactions: on(checkDescribeTransactions),
		kmsg.ListTransactions:     visible(describe, txnID, items{to: "TransactionStates", key: "TransactionalID"}),

		kmsg.Key(chronikapi.RecordTimes): on(checkRecordTimes),

		// Groups.
		kmsg.FindCoordinator: on(checkFindCoordinator),
		kmsg.JoinGroup:       whole(read, group, "Group"),
		kmsg.SyncGroup:       whole(read, group, "Group"),
		kmsg.Heartbeat:       whole(read, group, "Group"),
		kmsg.LeaveGroup:      whole(read, group, "Group"),
		kmsg.OffsetCommit:    all(whole(read, group, "Group"), each(read, topic, topics)),
		kmsg.OffsetFetch:     on(checkOffsetFetch),
		kmsg.OffsetDelete:    all(whole(deletes, group, "Group"), each(read, topic, topics)),
		kmsg.DescribeGroups:  each(describe, group, groups),
		kmsg.DeleteGroups:    each(deletes, group, groups),
		kmsg.ListGroups:      on(checkListGroups),

		kmsg.Key(chronikapi.DeleteIdleGroups): open, // on each group: handleDeleteIdleGroups

		kmsg.ConsumerGroupHeartbeat: on(checkConsumerGroupHeartbeat),
		kmsg.ConsumerGroupDescribe:  each(describe, group, groups), // and the assigned topics: seesAssignments

		// Topics and settings.
		kmsg.Metadata:                on(checkMetadata),
		kmsg.DescribeTopicPartitions: each(describe, topic, topics), // without names, the handler lists what the client may describe
		kmsg.CreateTopics:            on(checkCreateTopics),
		kmsg.DeleteTopics:            on(checkDeleteTopics),
		kmsg.CreatePartitions:        each(alter, topic, topics),
		kmsg.DescribeConfigs:         eachConfig(describeConfigs),
		kmsg.AlterConfigs:            eachConfig(configure),
		kmsg.IncrementalAlterConfigs: eachConfig(configure),
		kmsg.ListConfigResources:     onCluster(describeConfigs),

		// The cluster.
		kmsg.ApiVersions:                  open,
		kmsg.SASLHandshake:                open,
		kmsg.SASLAuthenticate:             open,
		kmsg.DescribeCluster:              open,
		kmsg.DescribeLogDirs:              onCluster(describe),
		kmsg.DescribeQuorum:               onCluster(describe),
		kmsg.ListPartitionReassignments:   onClusterFor(describe, topics),
		kmsg.AlterPartitionAssignments:    onClusterFor(alter, topics),
		kmsg.AlterReplicaLogDirs:          on(checkAlterReplicaLogDirs),
		kmsg.ElectLeaders:                 onCluster(alter),
		kmsg.UpdateFeatures:               onCluster(alter),
		kmsg.UnregisterBroker:             onCluster(alter),
		kmsg.AddRaftVoter:                 onCluster(alter),
		kmsg.RemoveRaftVoter:              onCluster(alter),
		kmsg.DescribeACLs:                 onCluster(describe),
		kmsg.CreateACLs:                   onCluster(alter),
		kmsg.DeleteACLs:                   onCluster(alter),
		kmsg.DescribeClientQuotas:         onCluster(describeConfigs),
		kmsg.AlterClientQuotas:            onCluster(configure),
		kmsg.DescribeUserSCRAMCredentials: onClusterFor(describe, items{"Users", "Results", "User"}),
		kmsg.AlterUserSCRAMCredentials:    onCluster(alter),

		// Chronik's own.
		kmsg.Key(chronikapi.DescribeOperations): onCluster(describe),
		kmsg.Key(chronikapi.AddNode):            on(checkAddNode),
		kmsg.Key(chronikapi.CordonNode):         onCluster(alter),
		kmsg.Key(chronikapi.StartOperation):     onCluster(alter),
		kmsg.Key(chronikapi.CancelOperation):    onCluster(alter),
		kmsg.Key(chronikapi.Rollback):           all(onCluster(alter), checkMetadataLog), // and the rights of each step: refuseStep
		kmsg.Key(chronikapi.Apply):              checkApply,
		kmsg.Key(chronikapi.ChangeSecurity):     onCluster(alter),
		kmsg.Key(chronikapi.ElectUnclean):       onCluster(alter),
		kmsg.Key(chronikapi.DiscardDamage):      all(onCluster(alter), whole(metadata.OpDelete, metadata.ACLTopic, "Topic")),
	}
	maps.Copy(checks, deletionChecks())
	maps.Copy(checks, nodeChecks())
	maps.Copy(checks, shareGroupChecks())
	maps.Copy(checks, mirrorChecks())
	maps.Copy(checks, backupChecks())
}

func deletionChecks() map[kmsg.Key]check {
	return map[kmsg.Key]check{
		kmsg.Key(chronikapi.DescribeTrash):          on(checkDescribeTrash),
		kmsg.Key(chronikapi.RestoreTopic):           on(checkRestoreTopic),
		kmsg.Key(chronikapi.PurgeTopics):            on(checkPurgeTopics),
		kmsg.Key(chronikapi.DeleteTransactionalIDs): byHandler, // write on each id: deletableIDs
	}
}

func nodeChecks() map[kmsg.Key]check {
	return map[kmsg.Key]check{
		kmsg.Key(chronikapi.NodeInfo):          onCluster(metadata.OpDescribe),
		kmsg.Key(chronikapi.NodeStats):         onCluster(metadata.OpDescribe),
		kmsg.Key(chronikapi.ListClients):       onCluster(metadata.OpDescribe), // and on each topic: handleListClients
		kmsg.Key(chronikapi.GetImage):          checkMetadataLog,
		kmsg.Key(chronikapi.PartitionChecksum): on(checkPartitionChecksum),
	}
}

func shareGroupChecks() map[kmsg.Key]check {
	const (
		topic, group  = metadata.ACLTopic, metadata.ACLGroup
		read, deletes = metadata.OpRead, metadata.OpDelete
	)
	topics := items{"Topics", "Topics", "Topic"}
	return map[kmsg.Key]check{
		kmsg.ShareGroupHeartbeat:       on(checkShareGroupHeartbeat),
		kmsg.ShareGroupDescribe:        on(checkShareGroupDescribe),
		kmsg.DescribeShareGroupOffsets: on(checkDescribeShareGroupOffsets),
		kmsg.AlterShareGroupOffsets:    all(whole(read, group, "GroupID"), each(read, topic, topics)),
		kmsg.DeleteShareGroupOffsets:   all(whole(deletes, group, "GroupID"), each(read, topic, topics)),
	}
}

// open is the check of APIs that everyone may use.
func open(*access, kmsg.Request) verdict { return verdict{} }

// byHandler is the check of APIs whose handlers authorize requests themselves.
func byHandler(*access, kmsg.Request) verdict { return verdict{} }
