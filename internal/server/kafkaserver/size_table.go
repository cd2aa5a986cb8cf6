package kafkaserver

import (
	"maps"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sizing declares how much memory the response of an API needs: its structs and its encoded bytes.
// TestResponsesFitTheirReservations compares each declaration with real responses.
type sizing struct {
	// items is the memory of the response's items as a multiple of that of the request's items.
	items int64
	// state adds the part that depends on the node's state; nil if there is none.
	state func(*tally, kmsg.Request)
	// late is set if the handler waits first, and the state is reserved afterwards: by reserveLate,
	// or by assignmentBytes.
	late bool
	// urgent is set for the requests that keep group members and transactions alive.
	urgent bool
	// own is set if the handler builds the response in place, and reserves the memory itself.
	own bool
}

// ofRequest returns the memory to decode a request, and to answer each of its items. A name in the
// request is copied when it is decoded, may be quoted in an error message, and is encoded again.
func (z *sizing) ofRequest(cost int64, bodyBytes int) int64 {
	const copiesOfNames = 8
	return (1+z.items)*cost + copiesOfNames*int64(bodyBytes)
}

var (
	// perItem is a response with fixed fields, and one result for each item of the request.
	perItem = &sizing{items: 12}
	// perItemWithText is perItem with an error message, for items as small as a partition's number.
	perItemWithText = &sizing{items: 64}
	// ofMember is perItem for a group member or a transactional producer.
	ofMember = &sizing{items: 6, urgent: true}
	// ofAssignment is ofMember with an assignment, or with the subscriptions of all members.
	ofAssignment = &sizing{items: 6, urgent: true, late: true}
	// inPlace is a response with records, or to a request with records.
	inPlace = &sizing{own: true}
)

// fromState is perItem, and what a function adds for the node's state.
func fromState[P kmsg.Request](add func(*tally, P)) *sizing {
	return &sizing{items: perItem.items, state: func(t *tally, req kmsg.Request) { add(t, req.(P)) }}
}

// afterWait marks a sizing as late.
func afterWait(z *sizing) *sizing {
	z.late = true
	return z
}

// sizes has the sizing of each API.
var sizes map[kmsg.Key]*sizing

func init() {
	nodes := fromState((*tally).nodes)
	sizes = map[kmsg.Key]*sizing{
		// Records.
		kmsg.Produce:              inPlace,
		kmsg.Fetch:                inPlace,
		kmsg.ShareFetch:           inPlace,
		kmsg.ShareAcknowledge:     ofMember,
		kmsg.ListOffsets:          perItem,
		kmsg.OffsetForLeaderEpoch: perItem,
		kmsg.DeleteRecords:        perItem,
		kmsg.DescribeProducers:    fromState((*tally).producers),

		// Transactions.
		kmsg.InitProducerID:       ofMember,
		kmsg.AddPartitionsToTxn:   ofMember,
		kmsg.AddOffsetsToTxn:      ofMember,
		kmsg.EndTxn:               ofMember,
		kmsg.TxnOffsetCommit:      ofMember,
		kmsg.WriteTxnMarkers:      perItem,
		kmsg.DescribeTransactions: fromState((*tally).transactions),
		kmsg.ListTransactions:     fromState((*tally).transactionList),

		// Groups.
		kmsg.FindCoordinator:           perItemWithText,
		kmsg.JoinGroup:                 ofAssignment,
		kmsg.SyncGroup:                 ofAssignment,
		kmsg.ConsumerGroupHeartbeat:    ofAssignment,
		kmsg.ShareGroupHeartbeat:       ofAssignment,
		kmsg.Heartbeat:                 ofMember,
		kmsg.LeaveGroup:                ofMember,
		kmsg.OffsetCommit:              ofMember,
		kmsg.OffsetFetch:               fromState((*tally).offsets),
		kmsg.OffsetDelete:              perItem,
		kmsg.DeleteGroups:              perItem,
		kmsg.ListGroups:                fromState((*tally).groupList),
		kmsg.DescribeGroups:            fromState((*tally).classicGroups),
		kmsg.ConsumerGroupDescribe:     fromState((*tally).consumerGroups),
		kmsg.ShareGroupDescribe:        fromState((*tally).shareGroups),
		kmsg.DescribeShareGroupOffsets: fromState((*tally).shareOffsets),
		kmsg.AlterShareGroupOffsets:    perItemWithText,
		kmsg.DeleteShareGroupOffsets:   perItem,

		// Topics and settings.
		kmsg.Metadata:                afterWait(fromState((*tally).metadata)),
		kmsg.DescribeTopicPartitions: fromState((*tally).topicPage),
		kmsg.CreateTopics:            fromState((*tally).createdTopics),
		kmsg.DeleteTopics:            perItem,
		kmsg.CreatePartitions:        perItem,
		kmsg.DescribeConfigs:         fromState((*tally).configs),
		kmsg.AlterConfigs:            perItem,
		kmsg.IncrementalAlterConfigs: perItem,
		kmsg.ListConfigResources:     fromState((*tally).configResources),

		// The cluster.
		kmsg.ApiVersions:                  perItem,
		kmsg.SASLHandshake:                perItem,
		kmsg.SASLAuthenticate:             ofMember,
		kmsg.DescribeCluster:              nodes,
		kmsg.DescribeQuorum:               nodes,
		kmsg.DescribeLogDirs:              fromState((*tally).logDirs),
		kmsg.ListPartitionReassignments:   fromState((*tally).reassignments),
		kmsg.AlterPartitionAssignments:    perItem,
		kmsg.AlterReplicaLogDirs:          perItem,
		kmsg.ElectLeaders:                 fromState((*tally).elections),
		kmsg.UpdateFeatures:               perItem,
		kmsg.UnregisterBroker:             perItem,
		kmsg.AddRaftVoter:                 perItem,
		kmsg.RemoveRaftVoter:              perItem,
		kmsg.DescribeACLs:                 fromState((*tally).describedACLs),
		kmsg.CreateACLs:                   perItem,
		kmsg.DeleteACLs:                   fromState((*tally).deletedACLs),
		kmsg.DescribeClientQuotas:         fromState((*tally).quotas),
		kmsg.AlterClientQuotas:            perItem,
		kmsg.DescribeUserSCRAMCredentials: fromState((*tally).users),
		kmsg.AlterUserSCRAMCredentials:    perItem,
	}
	maps.Copy(sizes, ownSizes())
}

// ownSizes returns the sizings of Chronik's own APIs.
func ownSizes() map[kmsg.Key]*sizing {
	plan := fromState((*tally).plan)
	mirrors := fromState((*tally).mirrors)
	trash := fromState((*tally).trash)
	return map[kmsg.Key]*sizing{
		kmsg.Key(chronikapi.NodeInfo):           fromState((*tally).nodeInfo),
		kmsg.Key(chronikapi.NodeStats):          perItem,
		kmsg.Key(chronikapi.ListClients):        fromState((*tally).clients),
		kmsg.Key(chronikapi.GetImage):           {late: true},
		kmsg.Key(chronikapi.PartitionChecksum):  perItem,
		kmsg.Key(chronikapi.DiscardDamage):      perItem,
		kmsg.Key(chronikapi.CordonNode):         perItem,
		kmsg.Key(chronikapi.CancelOperation):    perItem,
		kmsg.Key(chronikapi.ChangeSecurity):     perItem,
		kmsg.Key(chronikapi.DescribeOperations): fromState((*tally).operations),
		kmsg.Key(chronikapi.DescribeTrash):      trash,
		kmsg.Key(chronikapi.PurgeTopics):        trash,
		kmsg.Key(chronikapi.DescribeStore):      fromState((*tally).store),
		kmsg.Key(chronikapi.DescribeBackups):    fromState((*tally).store),
		kmsg.Key(chronikapi.ManageBackup):       fromState((*tally).store),
		kmsg.Key(chronikapi.DescribeMirrors):    mirrors,
		kmsg.Key(chronikapi.ChangeMirror):       mirrors,
		kmsg.Key(chronikapi.CutOverMirror):      mirrors,
		kmsg.Key(chronikapi.CreateMirror):       plan,
		kmsg.Key(chronikapi.AddNode):            plan,
		kmsg.Key(chronikapi.StartOperation):     plan,
		kmsg.Key(chronikapi.ElectUnclean):       plan,
		kmsg.Key(chronikapi.RestoreTopic):       plan,
		kmsg.Key(chronikapi.RestoreBackup):      plan,
		kmsg.Key(chronikapi.ClaimStore):         plan,
		kmsg.Key(chronikapi.Rollback):           plan,
		kmsg.Key(chronikapi.Apply):              plan,

		kmsg.Key(chronikapi.RecordTimes):            perItem,
		kmsg.Key(chronikapi.DeleteIdleGroups):       perItem,
		kmsg.Key(chronikapi.DeleteTransactionalIDs): perItem,
	}
}

// tally adds up the memory for the state in one response. The state may change before the response
// is built, so the result is an estimate.
type tally struct {
	s     *Server
	im    *metadata.Image
	bytes int64
	// surplus is the part of bytes for names that are repeated or do not exist. The node's state does
	// not bound it, so a request with too much of it is refused.
	surplus int64
	named   map[partKey]int64
}

// textCopies is how often a string of the state counts: a buffer may be twice as large as its content.
const textCopies = 2

// add adds n items that take each bytes as a struct and in encoded form, and the strings in them.
func (t *tally) add(n, each, textBytes int) {
	t.bytes += int64(n)*int64(each) + textCopies*int64(textBytes)
}

// addSurplus adds bytes that the node's state does not bound.
func (t *tally) addSurplus(bytes int64) {
	t.bytes += bytes
	t.surplus += bytes
}

// mention runs add for the first mention of a name. Each further one adds as much, as surplus.
func (t *tally) mention(name partKey, add func()) {
	if bytes, again := t.named[name]; again {
		t.addSurplus(bytes)
		return
	}
	before := t.bytes
	add()
	if t.bytes == before {
		return
	}
	if t.named == nil {
		t.named = map[partKey]int64{}
	}
	t.named[name] = t.bytes - before
}
