package kafkaserver

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.DescribeQuorum, min: 0, max: 2, patience: quorumWait}, (*adminAPIs).quorum, (*adminAPIs).describeQuorumResponse)
}

// kafkaMetadataTopic is the name that Kafka's tools use for the metadata log.
const kafkaMetadataTopic = "__cluster_metadata"

// quorumWait bounds the wait for the leader's view, because the view of this node is useful too.
const quorumWait = time.Second

// quorum returns the leader's view of the metadata log.
func (h *adminAPIs) quorum(context.Context, *kmsg.DescribeQuorumRequest) (metalog.Status, error) {
	return h.meta.Status(), nil
}

// describeQuorumResponse reports the voters and observers of the metadata log from the view of its leader. If that is not reachable, it
// reports what this node knows, so that an operator sees which voters are missing.
func (h *adminAPIs) describeQuorumResponse(req *kmsg.DescribeQuorumRequest, status metalog.Status, err error) kmsg.Response {
	var denied *denial
	switch {
	case errors.As(err, &denied):
		return refusal(req, err)
	case err != nil:
		status = h.meta.Status()
	}
	resp := kmsg.NewPtrDescribeQuorumResponse()
	none := ""
	resp.ErrorMessage = &none
	for i := range req.Topics {
		t := kmsg.NewDescribeQuorumResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, p := range req.Topics[i].Partitions {
			answer := kmsg.NewDescribeQuorumResponseTopicPartition()
			answer.Partition, answer.ErrorMessage = p.Partition, &none
			if p.Partition != 0 || t.Topic != kafkaMetadataTopic && t.Topic != metadata.MetadataTopic {
				answer.ErrorCode, answer.ErrorMessage = kerr.UnknownTopicOrPartition.Code, errorText(kerr.UnknownTopicOrPartition)
			} else {
				describeLog(&answer, &status)
				resp.Nodes = h.quorumNodes(&status)
			}
			t.Partitions = append(t.Partitions, answer)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func describeLog(p *kmsg.DescribeQuorumResponseTopicPartition, st *metalog.Status) {
	p.LeaderID, p.LeaderEpoch, p.HighWatermark = -1, int32(st.Epoch), st.Commit
	if !st.Leader.DiskID.IsZero() {
		p.LeaderID = st.Leader.NodeID
	}
	known := make(map[metalog.Member]metalog.FollowerStatus, len(st.Followers))
	for _, f := range st.Followers {
		known[f.Member] = f
	}
	replica := func(m metalog.Member) kmsg.DescribeQuorumResponseTopicPartitionReplicaState {
		r := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		r.ReplicaID, r.LogEndOffset, r.LastFetchTimestamp, r.LastCaughtUpTimestamp = m.NodeID, -1, -1, -1
		r.ReplicaDirectoryID = m.DiskID
		if f, ok := known[m]; ok {
			r.LastFetchTimestamp, r.LastCaughtUpTimestamp = orUnknown(f.LastAckMs), orUnknown(f.CaughtUpMs)
			if f.LastAckMs > 0 { // before its first ack in this epoch, its log end is unknown
				r.LogEndOffset = f.Match
			}
		}
		if m == st.Self {
			r.LogEndOffset = st.End
		}
		if m == st.Self && m == st.Leader {
			now := time.Now().UnixMilli()
			r.LastFetchTimestamp, r.LastCaughtUpTimestamp = now, now
		}
		return r
	}
	for _, m := range st.Voters.Members {
		p.CurrentVoters = append(p.CurrentVoters, replica(m))
	}
	for _, f := range st.Followers {
		if !st.Voters.Has(f.Member) {
			p.Observers = append(p.Observers, replica(f.Member))
		}
	}
}

// orUnknown converts 0, which means never, to Kafka's -1.
func orUnknown(ms int64) int64 {
	if ms == 0 {
		return -1
	}
	return ms
}

// quorumNodes returns the addresses of the metadata log's members.
func (h *adminAPIs) quorumNodes(st *metalog.Status) []kmsg.DescribeQuorumResponseNode {
	im := h.image()
	var nodes []kmsg.DescribeQuorumResponseNode
	add := func(m metalog.Member) {
		b := im.Broker(m.NodeID)
		if b == nil {
			return
		}
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = m.NodeID
		for _, e := range b.Endpoints {
			l := kmsg.NewDescribeQuorumResponseNodeListener()
			l.Name, l.Host, l.Port = strings.ToUpper(e.Listener), e.Host, uint16(e.Port) // the Java client rejects lowercase names
			n.Listeners = append(n.Listeners, l)
		}
		nodes = append(nodes, n)
	}
	for _, m := range st.Voters.Members {
		add(m)
	}
	for _, f := range st.Followers {
		if !st.Voters.Has(f.Member) {
			add(f.Member)
		}
	}
	return nodes
}
