package kafkaserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// serverWithMirror has the mirror m with the topics orders and secret.
func serverWithMirror(t *testing.T) *Server {
	s := adminServer(t, secured("User:root"))
	s.upgrade(t)
	m, err := s.deps.Controller.Mirrors.CreateMirror(t.Context(), metadata.Mirror{Name: "m", Bootstrap: []string{"127.0.0.1:1"}}, false)
	if err != nil {
		t.Fatal(err)
	}
	topics := []controller.NewMirrorTopic{{Name: "orders", SourceEpochs: []int32{0}}, {Name: "secret", SourceEpochs: []int32{0}}}
	if _, err := s.deps.Controller.Mirrors.CreateMirrorTopics(t.Context(), m.ID, topics, false); err != nil {
		t.Fatal(err)
	}
	return s
}

func (s *Server) mirrorVerdict(principal string, req kmsg.Request) verdict {
	return s.guard.accessFor(req.Key(), authz.Client{Principal: principal, Host: "10.0.0.1"}).verdictOn(req)
}

func TestMirrorChangesNeedRightsOnTopics(t *testing.T) {
	s := serverWithMirror(t)
	orders := []chronikapi.MirrorTopicName{{Topic: "orders"}}
	requests := []kmsg.Request{
		&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorPause, Mirror: "m", Topics: orders},
		&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorResume, Mirror: "m", Topics: orders, Force: true},
		&chronikapi.CutOverMirrorRequest{Topics: []string{"orders"}, Failover: true},
		&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorRecopy, Mirror: "m", Topics: orders},
		&chronikapi.CutOverMirrorRequest{Mirror: "m"},
		&chronikapi.CreateMirrorRequest{ValidateOnly: true},
		&chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorAccept, Mirror: "m"},
	}
	for _, step := range []struct {
		op       metadata.ACLOperation
		resource metadata.ACLResource
		name     string
		allowed  int // the first requests
	}{
		{metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource, 0},
		{metadata.OpDescribe, metadata.ACLTopic, "orders", 1},
		{metadata.OpAlter, metadata.ACLTopic, "orders", 3},
		{metadata.OpDelete, metadata.ACLTopic, "orders", 4},
		{metadata.OpAll, metadata.ACLTopic, metadata.Wildcard, 5},
		{metadata.OpAll, metadata.ACLCluster, metadata.ClusterResource, 5},
	} {
		s.allow(t, "User:anna", step.op, step.resource, step.name)
		for i, req := range requests {
			if err := s.mirrorVerdict("User:anna", req).err; (err == nil) != (i < step.allowed) || strings.Contains(fmt.Sprint(err), "secret") {
				t.Errorf("after %v, %+v: %v", step, req, err)
			}
		}
	}
}

func TestMirrorStatusHidesTopicsAndGroups(t *testing.T) {
	s := serverWithMirror(t)
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLTopic, "orders")
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLGroup, "billing")
	describe := func(principal string) chronikapi.MirrorStatus {
		resp := &chronikapi.DescribeMirrorsResponse{Mirrors: []chronikapi.MirrorStatus{{
			Topics:  []chronikapi.MirrorTopic{{Topic: "orders"}, {Topic: "secret", Halted: 2}},
			Groups:  []chronikapi.MirrorGroup{{Group: "billing"}, {Group: "secret"}},
			Skipped: []chronikapi.MirrorSkip{{Topic: "secret"}}, Excluded: []string{"secret"}, TopicPatterns: []string{"secret"},
			RoundError: "secret", SettingsError: "secret", Warnings: []string{"secret"}}}}
		v := s.mirrorVerdict(principal, &chronikapi.DescribeMirrorsRequest{})
		v.complete(v.complete(resp)) // on the controller, and on the node that has forwarded the request
		return resp.Mirrors[0]
	}
	if m := describe("User:anna"); strings.Contains(fmt.Sprint(m), "secret") || len(m.Topics) != 1 || len(m.Groups) != 1 || m.HiddenTopics != 1 || m.HiddenHalted != 2 {
		t.Errorf("anna sees %+v", m)
	}
	if m := describe("User:root"); strings.Count(fmt.Sprint(m), "secret") != 8 {
		t.Errorf("root sees %+v", m)
	}
	if s.mirrorVerdict("User:anna", &chronikapi.DescribeMirrorsRequest{Topics: []string{"secret"}}).err == nil {
		t.Error("anna may ask about a hidden topic")
	}
}

func TestCutOverNamesOnlyWhatTheCallerMayDescribe(t *testing.T) {
	s := serverWithMirror(t)
	s.allow(t, "User:anna", metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
	s.allow(t, "User:anna", metadata.OpAlter, metadata.ACLTopic, "orders")
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLGroup, "billing")
	for principal, secrets := range map[string]int{"User:anna": 0, "User:root": 3} {
		resp := &chronikapi.CutOverMirrorResponse{Obstacles: []string{`group "secret\"" still commits`, "cannot copy the settings: secret is gone"},
			Warnings: []string{`group "billing" still has members`, "topic secret is not copied: denied", "topic orders still gets records"}}
		v := s.mirrorVerdict(principal, &chronikapi.CutOverMirrorRequest{Mirror: "m", Topics: []string{"orders"}})
		v.complete(v.complete(resp))
		if got := fmt.Sprint(resp); strings.Count(got, "secret") != secrets || !strings.Contains(got, "billing") || !strings.Contains(got, "orders") || len(resp.Obstacles) != 2 {
			t.Errorf("%s sees %s", principal, got)
		}
	}
}
