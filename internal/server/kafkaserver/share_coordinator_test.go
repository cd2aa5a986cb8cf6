package kafkaserver

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Only a permitted request of version 6 creates the topic of share state.
func TestFindingAShareCoordinatorNeedsClusterAction(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	s.allow(t, metadata.Anonymous, metadata.OpAll, metadata.ACLGroup, "*")
	c := s.dial(t)
	find := func(version int16) int16 {
		req := &kmsg.FindCoordinatorRequest{CoordinatorType: coordinatorShare, CoordinatorKeys: []string{"g:AQAAAAAAAAAAAAAAAAAAAA:0"}}
		return c.ask(version, req).(*kmsg.FindCoordinatorResponse).Coordinators[0].ErrorCode
	}
	wantCode(t, "without permission", find(6), kerr.ClusterAuthorizationFailed)
	wantCode(t, "version 5", find(5), kerr.InvalidRequest)
	if s.image().Topic(metadata.ShareStateTopic) != nil {
		t.Error("the topic was created")
	}
	s.allow(t, metadata.Anonymous, metadata.OpClusterAction, metadata.ACLCluster, metadata.ClusterResource)
	wantCode(t, "with permission", find(6), nil)
}
