package kafkaserver

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ShareAcknowledge, min: 1, max: 2, since: metadata.ShareGroupVersion}, (*Server).handleShareAcknowledge)
}

// handleShareAcknowledge acknowledges records in a share session, and may close it.
func (s *Server) handleShareAcknowledge(r *request, req *kmsg.ShareAcknowledgeRequest) kmsg.Response {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	ask, err := s.shareAcknowledgeRequest(r, req)
	if err == nil {
		r.detach()
		lock, failed := s.deps.Shares.Acknowledge(r.ctx, ask)
		resp.AcquisitionLockTimeoutMillis, err = milliseconds(lock), failed
	}
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), shareErrorText(err)
		return resp
	}
	hints := shareHints{s: s}
	for i := range ask.Acks {
		a := &ask.Acks[i]
		if i == 0 || a.Topic != ask.Acks[i-1].Topic {
			resp.Topics = append(resp.Topics, kmsg.ShareAcknowledgeResponseTopic{TopicID: a.Topic})
		}
		p := kmsg.ShareAcknowledgeResponseTopicPartition{Partition: a.Partition, ErrorCode: errorCode(a.Err), ErrorMessage: shareErrorText(a.Err)}
		p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch = hints.leader(a.TopicPartition, p.ErrorCode)
		t := &resp.Topics[len(resp.Topics)-1]
		t.Partitions = append(t.Partitions, p)
	}
	for _, e := range hints.endpoints(r) {
		resp.NodeEndpoints = append(resp.NodeEndpoints, kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: e.id, Host: e.host, Port: e.port, Rack: e.rack})
	}
	return resp
}

func (s *Server) shareAcknowledgeRequest(r *request, req *kmsg.ShareAcknowledgeRequest) (*share.AcknowledgeRequest, error) {
	caller, err := s.shareCaller(r, req.GroupID, req.MemberID, req.ShareSessionEpoch)
	if err != nil {
		return nil, err
	}
	ask := &share.AcknowledgeRequest{Caller: caller, Renew: req.IsRenewAck}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			a := share.Acknowledgement{TopicPartition: share.TopicPartition{Topic: t.TopicID, Partition: p.Partition}}
			for _, b := range p.AcknowledgementBatches {
				a.Batches = append(a.Batches, queue.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
			if ask.Acks = append(ask.Acks, a); len(ask.Acks) > share.MaxSessionPartitions {
				return nil, errTooManyAcks
			}
		}
	}
	ask.Acks = mergeAcks(ask.Acks)
	return ask, nil
}

var errTooManyAcks = fmt.Errorf("%w: acknowledgements for more than %d partitions", share.ErrInvalidRequest, share.MaxSessionPartitions)

// shareCaller describes the client of a request in a share session. It returns an error unless the client may read the group.
func (s *Server) shareCaller(r *request, group, member *string, epoch int32) (share.Caller, error) {
	if !s.finalized(metadata.ShareGroupVersion) {
		return share.Caller{}, kerr.UnsupportedVersion
	}
	if group == nil || member == nil {
		return share.Caller{}, fmt.Errorf("%w: the group id or the member id is null", share.ErrInvalidRequest)
	}
	if err := r.access(s.guard).refuse(metadata.OpRead, metadata.ACLGroup, *group); err != nil {
		return share.Caller{}, err
	}
	return share.Caller{
		Group:     *group,
		Member:    *member,
		Principal: r.principal(),
		ClientID:  r.clientName(),
		Epoch:     epoch,
		Conn:      r.ctx,
		Refuse:    s.topicRefuser(r),
	}, nil
}

// topicRefuser returns a function that checks the client's right to read a topic, with the ACLs at the time of the call.
func (s *Server) topicRefuser(r *request) func(uuid.UUID) error {
	var (
		im      *metadata.Image
		topic   uuid.UUID
		refusal error
	)
	return func(id uuid.UUID) error {
		if now := s.image(); now != im || id != topic {
			im, topic, refusal = now, id, nil
			if x := r.access(s.guard); x != nil {
				refusal = x.refuseFetch(&fetchPart{fetchWant: fetchWant{partKey: partKey{id: id}}})
			}
		}
		return refusal
	}
}
