package kafkaserver

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/twmb/franz-go/pkg/kerr"
)

// A reader gets the plan, with the steps marked. Only a user with the right of the single request can take them.
func TestApplyNeedsTheRightsOfItsSteps(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	s.createFor(t, "hidden")
	type request = chronikapi.ApplyRequest
	topic := func(name string, partitions int32, settings ...chronikapi.ApplyValue) request {
		return request{Topics: []chronikapi.ApplyTopic{{Name: name, Partitions: partitions, ReplicationFactor: 1, Settings: settings}}}
	}
	for _, tt := range []struct {
		req                   request
		reader, short, enough string
	}{
		{topic("a", 1), "describe,describe-configs a", "alter,delete a", "create a"},
		{topic("b", 1), "describe,describe-configs b", "alter cluster", "create cluster"},
		{topic("a", 2), "describe,describe-configs a", "create,alter-configs a", "alter a"},
		{topic("a", 2, chronikapi.ApplyValue{Name: "segment.ms", Value: "70000"}), "describe,describe-configs a", "alter a; alter-configs cluster", "alter-configs a"},
		{request{Prune: []chronikapi.ApplyScope{{Kind: "topics"}}}, "describe a", "alter a", "delete a"},
		{request{Settings: []chronikapi.ApplyResource{{Type: "quota", Name: "users/x", Settings: []chronikapi.ApplyValue{{Name: "producer_byte_rate", Value: "5"}}}}},
			"describe-configs cluster", "alter cluster", "alter-configs cluster"},
		{request{ACLs: []chronikapi.ApplyACL{{Resource: "group", Pattern: "literal", Name: "g", Principal: "User:x", Host: "*", Operation: "read", Permission: "allow"}}},
			"describe cluster", "alter-configs cluster", "alter cluster"},
	} {
		short, enough := clientContext(t, s.grant(t, tt.reader+"; "+tt.short)), clientContext(t, s.grant(t, tt.reader+"; "+tt.enough))
		req := &tt.req
		req.ValidateOnly, req.AllowLoss = true, true
		if plan, err := s.operator.apply(clientContext(t, "User:stranger"), req); !errors.As(err, new(*denial)) && (req.Prune == nil || err != nil || len(plan.Steps) > 0) {
			t.Errorf("%s: a stranger gets %+v, %v", tt.enough, plan, err)
		}
		plan, err := s.operator.apply(short, req)
		if err != nil || len(plan.Steps) != 1 || plan.Steps[0].Denied == "" {
			t.Fatalf("%s: plan %+v: %v", tt.short, plan, err)
		}
		req.ValidateOnly, req.Digest = false, plan.Digest
		hash := s.image().Hash()
		if _, err := s.operator.apply(short, req); !errors.As(err, new(*denial)) || s.image().Hash() != hash {
			t.Errorf("%s: %v", tt.short, err)
		}
		if _, err := s.operator.apply(enough, req); err != nil || s.image().Hash() == hash {
			t.Errorf("%s: %v", tt.enough, err)
		}
	}
	if s.image().ClientTopic("hidden") == nil {
		t.Error("a topic that the user cannot see was pruned")
	}
}

func TestApplyCountsMutationsAndLocatesErrors(t *testing.T) {
	s := adminServer(t, nil)
	s.upgrade(t)
	apply := func(req chronikapi.ApplyRequest) *chronikapi.ApplyResponse {
		req.ValidateOnly = true
		resp, err := s.operator.apply(clientContext(t, "User:x"), &req)
		if err == nil {
			req.ValidateOnly, req.Digest = false, resp.Digest
			resp, err = s.operator.apply(clientContext(t, "User:x"), &req)
		}
		return s.operator.applyResponse(&req, resp, err).(*chronikapi.ApplyResponse)
	}
	topic := func(name string) []chronikapi.ApplyTopic {
		return []chronikapi.ApplyTopic{{Name: name, Partitions: 20, ReplicationFactor: 1}}
	}
	r := apply(chronikapi.ApplyRequest{Topics: append(topic("a"), topic("a b")...)})
	if wantCode(t, "bad name", r.ErrorCode, kerr.InvalidTopicException); r.ErrorList != "topics" || r.ErrorIndex != 1 || r.First != -1 {
		t.Errorf("%+v", r)
	}
	r = apply(chronikapi.ApplyRequest{ACLs: []chronikapi.ApplyACL{{Resource: "group", Pattern: "literal", Name: "g", Principal: "User:x", Host: "*", Operation: "read", Permission: "allow"}}})
	wantCode(t, "ACL without an authorizer", r.ErrorCode, kerr.SecurityDisabled)
	apply(chronikapi.ApplyRequest{Settings: []chronikapi.ApplyResource{{Type: "quota", Name: "users/x", Settings: []chronikapi.ApplyValue{{Name: metadata.QuotaMutations, Value: "0.01"}}}}})
	if r = apply(chronikapi.ApplyRequest{Topics: topic("a")}); r.ErrorCode != 0 {
		t.Fatalf("%+v", r)
	}
	wantCode(t, "over the quota", apply(chronikapi.ApplyRequest{Topics: topic("b")}).ErrorCode, kerr.ThrottlingQuotaExceeded)
}

func TestApplyHonorsDenialsOfAliases(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	s.upgrade(t)
	for _, denied := range []string{"User:other", "User:alias", "User:main"} {
		acl := metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "a"},
			ACLEntry: metadata.ACLEntry{Principal: denied, Host: "*", Operation: metadata.OpDelete, Permission: metadata.PermissionDeny}}
		if _, err := s.deps.Controller.CreateACLs(t.Context(), []metadata.ACL{acl}); err != nil {
			t.Fatal(err)
		}
		v := s.guard.accessFor(chronikapi.Apply, authz.Client{Principal: "User:main", Aliases: []string{"User:alias"}}).verdictOn(&chronikapi.ApplyRequest{})
		if errors.As(v.err, new(*denial)) != (denied == "User:alias") {
			t.Errorf("after denying %s: %v", denied, v.err)
		}
	}
}
