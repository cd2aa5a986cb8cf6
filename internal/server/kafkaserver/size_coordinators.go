package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file sizes the responses that describe groups, transactions and producers; see size_table.go.

// The memory of one item: the coordinator's copy, and the struct and encoded form in the response.
const (
	listedSize      = 384
	memberSize      = 768
	assignedSize    = 256 // a topic or a partition in an assignment
	offsetSize      = 384
	shareOffsetSize = 384
	endOffsetSize   = 64
	producerSize    = 256
	txnPartSize     = 128
)

func (t *tally) groupList(*kmsg.ListGroupsRequest) {
	e := t.s.group.groups.Extents().List()
	t.add(e.Items, listedSize, e.Bytes)
}

// groups adds the members of groups. The handlers answer a name at most maxMentions times.
func (t *tally) groups(ids []string) {
	seen := mentions{}
	for _, id := range ids {
		if seen.exceeded(id) {
			continue
		}
		t.mention(partKey{name: id}, func() {
			members, assigned := t.s.group.groups.Extents().Members(id)
			t.add(members.Items, memberSize, members.Bytes)
			t.add(assigned.Items, assignedSize, assigned.Bytes)
		})
	}
}

func (t *tally) classicGroups(req *kmsg.DescribeGroupsRequest) { t.groups(req.Groups) }

func (t *tally) consumerGroups(req *kmsg.ConsumerGroupDescribeRequest) {
	t.groups(distinct(req.Groups))
}

func (t *tally) shareGroups(req *kmsg.ShareGroupDescribeRequest) {
	if code, _ := t.s.group.shareGroupsOff(); code == 0 {
		t.groups(req.GroupIDs)
	}
}

func (t *tally) offsets(req *kmsg.OffsetFetchRequest) {
	if req.Version < 8 {
		g := kmsg.OffsetFetchRequestGroup{Group: req.Group}
		if req.Topics != nil {
			g.Topics = make([]kmsg.OffsetFetchRequestGroupTopic, len(req.Topics))
		}
		for i, topic := range req.Topics {
			g.Topics[i] = kmsg.OffsetFetchRequestGroupTopic{Topic: topic.Topic, Partitions: topic.Partitions}
		}
		req.Groups = []kmsg.OffsetFetchRequestGroup{g}
	}
	seen := mentions{}
	for i := range req.Groups {
		g := &req.Groups[i]
		switch {
		case g.Topics != nil:
			t.namedOffsets(g)
		case !seen.exceeded(g.Group):
			t.mention(partKey{name: g.Group}, func() {
				e := t.s.group.groups.Extents().Offsets(g.Group, nil)
				t.add(e.Items, offsetSize, e.Bytes)
			})
		}
	}
}

// namedOffsets adds the offsets of the partitions that a request names for a group.
func (t *tally) namedOffsets(g *kmsg.OffsetFetchRequestGroup) {
	asked := make([]group.TopicPartitions, len(g.Topics))
	for i, topic := range g.Topics {
		asked[i] = group.TopicPartitions{Topic: topic.Topic, Partitions: topic.Partitions}
		if known := t.im.ClientTopicByID(topic.TopicID); known != nil {
			asked[i].Topic = known.Name
		}
	}
	e := t.s.group.groups.Extents().Offsets(g.Group, asked)
	t.add(e.Items, offsetSize, e.Bytes)
	// A partition that is named again and again repeats its metadata. Without repetitions, the
	// metadata of all groups is within their budget.
	t.surplus += int64(e.Bytes)
}

func (t *tally) shareOffsets(req *kmsg.DescribeShareGroupOffsetsRequest) {
	if code, _ := t.s.group.shareGroupsOff(); code != 0 {
		return
	}
	if req.Version >= 1 { // the lag needs the end offsets of all partitions
		t.add(t.im.PartitionCount(), endOffsetSize, 0)
	}
	seen := mentions{}
	for i := range req.Groups {
		g := &req.Groups[i]
		if seen.exceeded(g.GroupID) {
			continue
		}
		t.mention(partKey{name: g.GroupID}, func() {
			e := t.s.group.groups.Extents().ShareOffsets(g.GroupID)
			t.add(e.Items, shareOffsetSize, e.Bytes)
		})
	}
}

func (t *tally) transactionList(req *kmsg.ListTransactionsRequest) {
	if listFilter(req, 0, 0).OpenOnly { // as status and chronik-top ask, whatever the number of idle ids
		n, idBytes := t.s.txn.txns.CountOpen()
		t.add(n, listedSize, idBytes)
		return
	}
	t.add(t.s.txn.txns.Count(), listedSize, 0)
	if b := t.s.deps.Budgets.Of(budget.TransactionalIDs); b != nil {
		t.bytes += b.Used() // a bound for the length of the ids
	}
}

func (t *tally) transactions(req *kmsg.DescribeTransactionsRequest) {
	seen := mentions{}
	for _, id := range req.TransactionalIDs {
		if !seen.exceeded(id) {
			t.mention(partKey{name: id}, func() { t.add(t.s.txn.txns.CountPartitions(id), txnPartSize, 0) })
		}
	}
}

func (t *tally) producers(req *kmsg.DescribeProducersRequest) {
	for i := range req.Topics {
		named := &req.Topics[i]
		t.add(len(named.Partitions), partitionRowSize, 0)
		topic := t.im.ClientTopic(named.Topic)
		if topic == nil {
			continue
		}
		for _, n := range named.Partitions {
			t.mention(partKey{id: topic.ID, index: n}, func() {
				if r := t.s.deps.Replicas.Get(topic.ID, n); r != nil && r.Log() != nil {
					t.add(partition.CountProducers(r.Log()), producerSize, 0)
				}
			})
		}
	}
}

// assignmentBytes returns the memory to encode the assignments or subscriptions in a response. The
// response shares them with the coordinator until then.
func assignmentBytes(resp kmsg.Response) int64 {
	var t tally
	const topicBytes, partitionBytes = 128, 4
	switch resp := resp.(type) {
	case *kmsg.JoinGroupResponse:
		for i := range resp.Members {
			m := &resp.Members[i]
			t.add(1, memberSize, len(m.MemberID)+len(m.ProtocolMetadata))
		}
	case *kmsg.SyncGroupResponse:
		t.add(0, 0, len(resp.MemberAssignment))
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if resp.Assignment != nil {
			for _, topic := range resp.Assignment.Topics {
				t.add(1, topicBytes, partitionBytes*len(topic.Partitions))
			}
		}
	case *kmsg.ShareGroupHeartbeatResponse:
		if resp.Assignment != nil {
			for _, topic := range resp.Assignment.TopicPartitions {
				t.add(1, topicBytes, partitionBytes*len(topic.Partitions))
			}
		}
	}
	return t.bytes
}
