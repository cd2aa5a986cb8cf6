package source

import (
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// noSession is the epoch of a fetch that creates no session. Epoch 0 creates one, and closes the one that it names.
	noSession = -1
	// maxThrottle bounds the delay that a source can ask for.
	maxThrottle = 5 * time.Minute
)

// session is the client's side of a fetch session (KIP-227).
type session struct {
	id, epoch int32
	byName    bool // the requests name topics instead of their ids
	round     uint64
	entries   map[named]*entry     // what the broker has in the session
	names     map[uuid.UUID]string // of the entries' topics
}

// entry is a partition in a session.
type entry struct {
	sent  FetchPartition
	round uint64  // of the last request that wanted it
	last  Fetched // without records, except while an answer is built
	known bool    // last answers for sent, or is unchanged since
}

// reset makes the next request a full one.
func (s *session) reset() { s.epoch = 0 }

func lostSession(code int16) bool {
	return code == kerr.FetchSessionIDNotFound.Code || code == kerr.InvalidFetchSessionEpoch.Code || code == kerr.FetchSessionTopicIDError.Code
}

// fetchByName is a fetch in the last version that names topics, for a source that has no topic ids.
type fetchByName struct{ *kmsg.FetchRequest }

func (fetchByName) MaxVersion() int16 { return 12 }

// request returns the request that makes the broker's session equal to want.
func (s *session) request(want FetchRequest) kmsg.Request {
	byName := slices.ContainsFunc(want.Partitions, func(p FetchPartition) bool { return p.TopicID.IsZero() })
	if s.epoch > 0 && (byName != s.byName || slices.ContainsFunc(want.Partitions, s.replaces)) {
		s.reset()
	}
	if s.epoch <= 0 {
		s.entries, s.names, s.byName = make(map[named]*entry, len(want.Partitions)), map[uuid.UUID]string{}, byName
	}
	s.round++
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.SessionID, req.SessionEpoch = -1, s.id, s.epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(want.MaxWait.Milliseconds()), 1, min(want.MaxBytes, MaxResponseBytes/2)
	for _, p := range want.Partitions {
		e := s.entries[named{p.Topic, p.Partition}]
		if e == nil {
			e = new(entry)
			s.entries[named{p.Topic, p.Partition}], s.names[p.TopicID] = e, p.Topic
		}
		if e.round == 0 || e.sent != p {
			addPartition(req, p)
		}
		e.sent, e.round = p, s.round
	}
	if len(s.entries) > len(want.Partitions) {
		s.forget(req)
	}
	if byName {
		return fetchByName{req}
	}
	return req
}

// replaces reports whether the session has the partition with another topic id.
func (s *session) replaces(p FetchPartition) bool {
	e := s.entries[named{p.Topic, p.Partition}]
	return e != nil && e.sent.TopicID != p.TopicID
}

// addPartition keeps the order of the partitions, in which a broker fills the response.
func addPartition(req *kmsg.FetchRequest, p FetchPartition) {
	if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.Topic {
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: p.Topic, TopicID: p.TopicID})
	}
	part := kmsg.NewFetchRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch, part.FetchOffset, part.PartitionMaxBytes = p.Partition, p.LeaderEpoch, p.Offset, p.MaxBytes
	t := &req.Topics[len(req.Topics)-1]
	t.Partitions = append(t.Partitions, part)
}

// forget removes the partitions that this round does not want.
func (s *session) forget(req *kmsg.FetchRequest) {
	clear(s.names)
	for key, e := range s.entries {
		if e.round == s.round {
			s.names[e.sent.TopicID] = key.topic
			continue
		}
		delete(s.entries, key)
		req.ForgottenTopics = append(req.ForgottenTopics,
			kmsg.FetchRequestForgottenTopic{Topic: key.topic, TopicID: e.sent.TopicID, Partitions: []int32{key.partition}})
	}
}

// answer takes the response to the last request. It drops what was not asked for.
func (s *session) answer(want []FetchPartition, resp *kmsg.FetchResponse) FetchResponse {
	out := FetchResponse{Throttle: min(time.Duration(max(resp.ThrottleMillis, 0))*time.Millisecond, maxThrottle)}
	if s.id = resp.SessionID; s.id == 0 {
		s.reset()
	} else {
		s.epoch = s.epoch%math.MaxInt32 + 1
	}
	if out.Throttle > 0 && len(resp.Topics) == 0 { // it says nothing, not even that nothing has changed
		return out
	}
	for _, t := range resp.Topics {
		if resp.Version >= 13 {
			t.Topic = s.names[t.TopicID]
		}
		for i := range t.Partitions {
			if e := s.entries[named{t.Topic, t.Partitions[i].Partition}]; e != nil {
				e.last, e.known = fetchedOf(t.Topic, &t.Partitions[i]), true
			}
		}
	}
	out.Partitions = make([]Fetched, 0, len(want))
	for _, p := range want {
		e := s.entries[named{p.Topic, p.Partition}]
		if !e.known {
			continue
		}
		e.last.Ref, e.last.Offset = p.Ref, p.Offset
		out.Partitions, out.Bytes = append(out.Partitions, e.last), out.Bytes+len(e.last.Records)
		e.last.Records, e.known = nil, e.last.Err == nil // an error is about one offset, and a broker repeats it while it holds
	}
	return out
}

func fetchedOf(topic string, p *kmsg.FetchResponseTopicPartition) Fetched {
	n := need{"Read", "topic", topic}
	err := n.errorFor(p.ErrorCode)
	if err == nil && p.HighWatermark < 0 {
		err = unanswered(need{resource: "the high watermark of topic", name: topic})
	}
	if err != nil {
		return Fetched{Err: err, LogStart: -1, HighWatermark: -1, LastStable: -1}
	}
	return Fetched{LogStart: p.LogStartOffset, HighWatermark: p.HighWatermark, LastStable: p.LastStableOffset, Records: slices.Clip(p.RecordBatches)}
}
