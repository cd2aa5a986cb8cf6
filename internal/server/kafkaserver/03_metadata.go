package kafkaserver

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Metadata, min: 0, max: 13}, (*Server).handleMetadata)
}

// metadataByID is the first version of Metadata that identifies topics by ID. Versions 10 and 11 have the field, but it has no meaning.
const metadataByID = 12

// autoCreateWait bounds how long a Metadata request waits for the topics that it creates.
const autoCreateWait = 5 * time.Second

// operationsOmitted is the value of the authorized operations if the client did not request them.
const operationsOmitted int32 = -1 << 31

// handleMetadata lists brokers and topics. The response includes topics that the request creates, with their leaders, so that clients need
// not retry.
func (s *Server) handleMetadata(r *request, req *kmsg.MetadataRequest) kmsg.Response {
	resp := kmsg.NewPtrMetadataResponse()
	req.Topics = distinctTopics(s.image(), r.version, req.Topics)
	created := s.autoCreate(r, req)
	size := tally{s: s, im: s.settledImage(r.ctx, req)}
	size.distinctMetadata(req)
	if !r.reserveLate(size.bytes) {
		return resp // the connection has ended
	}
	im := s.image() // the wait for memory may have been long
	for b := range im.Brokers() {
		if e, ok := s.brokerEndpoint(b, r.listener()); ok && !b.Fenced {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: e.id, Host: e.host, Port: e.port, Rack: e.rack})
		}
	}
	cluster := s.deps.ClusterID
	resp.ClusterID = &cluster
	resp.ControllerID = s.controllerFor(r)
	resp.AuthorizedOperations = operationsOmitted
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = r.access(s.guard).clusterOperations()
	}
	if req.Topics == nil || r.version == 0 && len(req.Topics) == 0 {
		for t := range im.ClientTopics() {
			resp.Topics = append(resp.Topics, s.describeTopic(r, im, t, req.IncludeTopicAuthorizedOperations))
		}
		resp.Topics = append(resp.Topics, s.describeMetadataTopic(r, req.IncludeTopicAuthorizedOperations))
	}
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, s.namedTopic(r, im, &req.Topics[i], req.IncludeTopicAuthorizedOperations, created))
	}
	if chronikapi.AsksForReplicationFactors(req) {
		addReplicationFactors(im, resp.Topics)
	}
	return resp
}

// addReplicationFactors adds how many replicas the topics have once their moves have ended.
func addReplicationFactors(im *metadata.Image, topics []kmsg.MetadataResponseTopic) {
	for i := range topics {
		if topics[i].ErrorCode != 0 || topics[i].Topic == nil {
			continue
		}
		if t := im.ClientTopic(*topics[i].Topic); t != nil {
			var f chronikapi.ReplicationFactor
			for _, p := range t.Partitions {
				f.Include(len(p.TargetReplicas()))
			}
			chronikapi.SetReplicationFactor(&topics[i], f)
		}
	}
}

// autoCreate creates the named topics that do not exist and may be created. It returns the outcome for each of them.
func (s *Server) autoCreate(r *request, req *kmsg.MetadataRequest) map[string]error {
	if !req.AllowAutoTopicCreation || !s.autoCreateEnabled() {
		return nil
	}
	im := s.image()
	var missing []string
	seen := map[string]bool{}
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if name == nil || !uuid.UUID(req.Topics[i].TopicID).IsZero() || seen[*name] || im.ClientTopic(*name) != nil {
			continue
		}
		if metadata.CheckTopicName(*name) != nil || reservedName(*name) && *name != metadata.OffsetsTopic {
			continue
		}
		seen[*name] = true
		missing = append(missing, *name)
	}
	if len(missing) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(r.ctx, autoCreateWait)
	defer cancel()
	outcome := make(map[string]error, len(missing))
	results, err := s.creator.createMissing(metalog.WithAuthor(ctx, authorOf(r, "")), missing)
	for _, name := range missing {
		outcome[name] = err
	}
	for i := range results {
		outcome[results[i].Name] = results[i].Err
	}
	return outcome
}

// autoCreateEnabled returns the broker's auto.create.topics.enable.
func (v *clusterView) autoCreateEnabled() bool {
	return config.BrokerBool(config.AutoCreateTopics, v.brokerLayers(v.image()))
}

// namedTopic describes one topic that the request identifies by name or by ID.
func (s *Server) namedTopic(r *request, im *metadata.Image, q *kmsg.MetadataRequestTopic, ops bool, created map[string]error) kmsg.MetadataResponseTopic {
	id := uuid.UUID(q.TopicID)
	fail := func(e *kerr.Error) kmsg.MetadataResponseTopic {
		t := kmsg.NewMetadataResponseTopic()
		t.ErrorCode, t.Topic, t.TopicID, t.AuthorizedOperations = e.Code, q.Topic, id, operationsOmitted
		if ops && e == kerr.UnknownTopicOrPartition {
			t.AuthorizedOperations = r.access(s.guard).operations(metadata.ACLTopic, *q.Topic)
		}
		return t
	}
	if r.version < metadataByID && (q.Topic == nil || !id.IsZero()) {
		return fail(kerr.InvalidRequest)
	}
	if q.Topic == nil && id.IsZero() {
		return fail(kerr.UnknownServerError) // as Kafka does
	}
	if !id.IsZero() {
		switch t := im.ClientTopicByID(id); {
		case id == metadata.MetadataTopicID:
			return s.describeMetadataTopic(r, ops)
		case t == nil:
			q.Topic = nil
			return fail(kerr.UnknownTopicID)
		default:
			return s.describeTopic(r, im, t, ops)
		}
	}
	name := *q.Topic
	if name == metadata.MetadataTopic {
		return s.describeMetadataTopic(r, ops)
	}
	if t := im.ClientTopic(name); t != nil {
		return s.describeTopic(r, im, t, ops)
	}
	if metadata.CheckTopicName(name) != nil {
		return fail(kerr.InvalidTopicException)
	}
	switch err := created[name]; {
	case err == nil, errorCode(err) == kerr.ThrottlingQuotaExceeded.Code: // the client asks again
		return fail(kerr.UnknownTopicOrPartition)
	case errorCode(err) == kerr.InvalidTopicException.Code:
		return fail(kerr.InvalidTopicException)
	case retryable(err):
		return fail(kerr.LeaderNotAvailable) // it may still be created
	case errorCode(err) == kerr.TopicAuthorizationFailed.Code:
		return fail(kerr.TopicAuthorizationFailed)
	default:
		s.log.Warn("cannot auto-create topic", "topic", name, "error", err)
		return fail(kerr.UnknownTopicOrPartition)
	}
}

// retryable reports whether a metadata change may succeed when retried, or may already have succeeded.
func retryable(err error) bool {
	code := errorCode(err)
	return code == kerr.RequestTimedOut.Code || code == kerr.NotController.Code
}

// describeTopic describes a topic with its partitions.
func (s *Server) describeTopic(r *request, im *metadata.Image, t *metadata.Topic, ops bool) kmsg.MetadataResponseTopic {
	rt := kmsg.NewMetadataResponseTopic()
	rt.Topic, rt.TopicID, rt.IsInternal, rt.AuthorizedOperations = &t.Name, t.ID, t.Internal, operationsOmitted
	if ops {
		rt.AuthorizedOperations = r.access(s.guard).operations(metadata.ACLTopic, t.Name)
	}
	rt.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, len(t.Partitions))
	leaderErrors := map[int32]int16{} // many partitions share a few leaders
	for n, p := range t.Partitions {
		rp := kmsg.NewMetadataResponseTopicPartition()
		rp.Partition, rp.Leader, rp.LeaderEpoch, rp.Replicas, rp.ISR = int32(n), p.Leader, p.LeaderEpoch, p.Replicas, p.ISR
		code, known := leaderErrors[p.Leader]
		if !known {
			code = s.leaderError(r, im, p.Leader)
			leaderErrors[p.Leader] = code
		}
		if code != 0 {
			rp.ErrorCode, rp.Leader = code, metadata.NoLeader
		}
		for _, b := range p.Replicas {
			if !live(im, b) {
				rp.OfflineReplicas = append(rp.OfflineReplicas, b)
			}
		}
		if r.version == 0 && len(rp.OfflineReplicas) > 0 {
			hideOffline(&rp)
		}
		rt.Partitions = append(rt.Partitions, rp)
	}
	return rt
}

// leaderError returns the error code of the partitions that a broker leads, 0 if the client may be directed to it.
func (s *Server) leaderError(r *request, im *metadata.Image, leader int32) int16 {
	if !s.leaderServes(im, leader) {
		return kerr.LeaderNotAvailable.Code
	}
	switch _, ok := s.brokerEndpoint(im.Broker(leader), r.listener()); {
	case ok:
		return 0
	case r.version < 6: // has no such error
		return kerr.LeaderNotAvailable.Code
	}
	return kerr.ListenerNotFound.Code
}

// hideOffline removes offline replicas from a response whose version has no field for them, as Kafka does.
func hideOffline(p *kmsg.MetadataResponseTopicPartition) {
	offline := func(id int32) bool { return slices.Contains(p.OfflineReplicas, id) }
	p.Replicas = slices.DeleteFunc(slices.Clone(p.Replicas), offline)
	p.ISR = slices.DeleteFunc(slices.Clone(p.ISR), offline)
	if p.ErrorCode == 0 {
		p.ErrorCode = kerr.ReplicaNotAvailable.Code
	}
}

// suspectWait bounds how long a response is delayed because a leader in it appears to have failed. A client that gets the old leader
// retries only after its minimum metadata age, which is seconds.
const (
	suspectWait = time.Second
	suspectPoll = 50 * time.Millisecond
)

// failoverWait is suspectWait for Metadata responses. It grows with the cluster, as a failover does: by 1 s for 20,000 partitions, and
// to at most 3 s.
func failoverWait(partitions int) time.Duration {
	return min(suspectWait+time.Duration(partitions)*50*time.Microsecond, 3*suspectWait)
}

// settledImage returns the image to answer from. It waits up to failoverWait for an image in which no leader of the requested topics appears
// to have failed, and, if this node was isolated, for current metadata. It probes the leaders, because a client may refresh its metadata
// after a broker failure before this node has detected the failure.
func (s *Server) settledImage(ctx context.Context, req *kmsg.MetadataRequest) *metadata.Image {
	im := s.image()
	if !s.forwards() {
		return im
	}
	deadline := time.Now().Add(failoverWait(im.PartitionCount()))
	lost := s.deps.Cluster.Lost(ctx, s.leadersOf(im, req))
	for {
		im = s.image()
		leaders := s.leadersOf(im, req)
		suspects := s.deps.Cluster.Suspects()
		suspected := func(id int32) bool { return slices.Contains(suspects, id) || slices.Contains(lost, id) }
		if !s.cutOff() && !slices.ContainsFunc(leaders, suspected) || time.Now().After(deadline) || ctx.Err() != nil {
			return im
		}
		wait, cancel := context.WithTimeout(ctx, suspectPoll)
		_ = s.deps.Meta.WaitApplied(wait, im.Offset()+1) // until the next image or the next check
		cancel()
		if still := s.deps.Cluster.Suspects(); len(still) == 0 && len(lost) > 0 {
			lost = s.deps.Cluster.Lost(ctx, lost) // only the connection may have failed
		}
	}
}

// leadersOf returns the other live brokers that lead a partition of the requested topics.
func (s *Server) leadersOf(im *metadata.Image, req *kmsg.MetadataRequest) (leaders []int32) {
	most := 0
	for b := range im.Brokers() {
		if b.ID != s.deps.NodeID && !b.Fenced {
			most++
		}
	}
	add := func(t *metadata.Topic) {
		if t == nil {
			return
		}
		for _, p := range t.Partitions {
			if len(leaders) == most {
				return
			}
			if p.Leader != s.deps.NodeID && live(im, p.Leader) && !slices.Contains(leaders, p.Leader) {
				leaders = append(leaders, p.Leader)
			}
		}
	}
	if req.Topics == nil {
		for t := range im.ClientTopics() {
			if add(t); len(leaders) == most {
				break
			}
		}
		return leaders
	}
	for _, q := range req.Topics {
		if len(leaders) == most {
			break
		}
		if q.Topic != nil {
			add(im.ClientTopic(*q.Topic))
		} else {
			add(im.ClientTopicByID(q.TopicID))
		}
	}
	return leaders
}

// live reports whether a broker is registered and not fenced.
func live(im *metadata.Image, id int32) bool {
	b := im.Broker(id)
	return b != nil && !b.Fenced
}

// describeMetadataTopic describes the metadata log. Each broker serves its own copy and names itself as the leader.
func (s *Server) describeMetadataTopic(r *request, ops bool) kmsg.MetadataResponseTopic {
	name := metadata.MetadataTopic
	rt := kmsg.NewMetadataResponseTopic()
	rt.Topic, rt.TopicID, rt.IsInternal, rt.AuthorizedOperations = &name, metadata.MetadataTopicID, true, operationsOmitted
	if ops {
		rt.AuthorizedOperations = r.access(s.guard).operations(metadata.ACLTopic, name)
	}
	rp := kmsg.NewMetadataResponseTopicPartition()
	rp.Leader, rp.LeaderEpoch = s.deps.NodeID, metadataTopicEpoch
	for _, v := range s.image().Voters() {
		rp.Replicas = append(rp.Replicas, v.NodeID)
	}
	rp.ISR = rp.Replicas
	rt.Partitions = append(rt.Partitions, rp)
	return rt
}
