package kafkaserver

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Key(chronikapi.DescribeStore), private: true}, (*nodeAPIs).handleDescribeStore)
}

// StoreStatus describes the object store; see status.Monitor.
type StoreStatus interface {
	Configured() bool
	Describe(context.Context, *chronikapi.DescribeStoreRequest) chronikapi.StoreStatus
}

// handleDescribeStore describes the object store, also without a controller.
func (h *nodeAPIs) handleDescribeStore(r *request, req *chronikapi.DescribeStoreRequest) kmsg.Response {
	return h.describeStore(r.ctx, req)
}

func (h *nodeAPIs) describeStore(ctx context.Context, req *chronikapi.DescribeStoreRequest) *chronikapi.DescribeStoreResponse {
	if h.storeStatus == nil {
		return &chronikapi.DescribeStoreResponse{Store: chronikapi.StoreStatus{State: chronikapi.StoreNone}}
	}
	return &chronikapi.DescribeStoreResponse{Store: h.storeStatus.Describe(ctx, req)}
}

func (h *nodeAPIs) storeConfigured() bool {
	return h.storeStatus != nil && h.storeStatus.Configured()
}

// checkDescribeStore leaves out the topics that the client may not describe. Their problems stay, without names and details.
func checkDescribeStore(x *access, _ *chronikapi.DescribeStoreRequest) verdict {
	return verdict{amend: func(r kmsg.Response) { x.hideInStore(&r.(*chronikapi.DescribeStoreResponse).Store) }}
}

func (x *access) hideInStore(s *chronikapi.StoreStatus) {
	hidden := func(topic string) bool { return x.hides(metadata.ACLTopic, topic) }
	all := len(s.Topics)
	s.Topics = slices.DeleteFunc(s.Topics, func(t chronikapi.StoreTopic) bool { return hidden(t.Topic) })
	s.HiddenTopics = int32(all - len(s.Topics))
	for i, b := range s.Blocked {
		if hidden(b.Topic) {
			s.Blocked[i] = chronikapi.StoreBlocked{Partition: -1, ProducerID: chronikapi.None, Offset: chronikapi.None, ForMs: b.ForMs}
		}
	}
	for i, l := range s.Lost {
		if hidden(l.Topic) {
			s.Lost[i] = chronikapi.StoreLoss{Partition: -1, FirstOffset: chronikapi.None, LastOffset: chronikapi.None, Missing: l.Missing}
		}
	}
	for _, failures := range [][]chronikapi.StoreFailure{s.Failing, s.Backups.Gaps, s.Restore.Failures} {
		for i, f := range failures {
			if hidden(f.Topic) {
				failures[i] = chronikapi.StoreFailure{Partition: -1, Error: hiddenText, ForMs: f.ForMs}
			}
		}
	}
	if x.seesEveryName(metadata.ACLTopic) && x.seesEveryName(metadata.ACLGroup) {
		return
	}
	for _, text := range []*string{&s.Backups.Error, &s.Backups.Damage, &s.Sweep.Error, &s.Sweep.Reason, &s.Restore.Error} { // they can name any topic or group
		if *text != "" {
			*text = hiddenText
		}
	}
}
