package kafkaserver

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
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

func TestApplyCreatesWithTheRightToCreate(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	s.createFor(t, "hidden")
	plan := func(rights, name string) (*chronikapi.ApplyResponse, error) {
		req := &chronikapi.ApplyRequest{Topics: []chronikapi.ApplyTopic{{Name: name}}, ValidateOnly: true}
		return s.operator.apply(clientContext(t, s.grant(t, rights)), req)
	}
	for rights, want := range map[string]string{
		"create new":                  "default partitions, default replication factor",
		"create cluster":              "default partitions, default replication factor",
		"create,describe-configs new": "1 partition, replication factor 1",
	} {
		if r, err := plan(rights, "new"); err != nil || r.Steps[0].Denied != "" || r.Steps[0].After.Text != want {
			t.Errorf("%s: %+v, %v", rights, r, err)
		}
	}
	for _, tt := range []struct {
		rights, name string
		missing      metadata.ACLOperation
	}{
		{"create hidden", "hidden", metadata.OpDescribe},
		{"create,write hidden", "hidden", metadata.OpDescribeConfigs},
		{"write new", "new", metadata.OpCreate},
		{"create other", "hidden", metadata.OpDescribe},
		{"create other", "new", metadata.OpDescribe},
	} {
		var denied *denial
		if _, err := plan(tt.rights, tt.name); !errors.As(err, &denied) || denied.op != tt.missing {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestUnansweredDryRunsHaveChangedNothing(t *testing.T) {
	s := adminServer(t, nil)
	for req, want := range map[kmsg.Request]string{
		&chronikapi.ApplyRequest{ValidateOnly: true}:                           "Nothing was changed",
		&chronikapi.RollbackRequest{ValidateOnly: true}:                        "Nothing was changed",
		&chronikapi.RestoreBackupRequest{Action: chronikapi.RestorePlanTopics}: "Nothing was changed",
		&chronikapi.ApplyRequest{}:                                             "may have been made",
	} {
		call, err := lookup(req.Key(), 0).admin(s, 0, req.AppendTo(nil))
		if err != nil {
			t.Fatal(err)
		}
		resp := reflect.ValueOf(call.render(metalog.ErrUnknownOutcome)).Elem()
		wantCode(t, want, int16(resp.FieldByName("ErrorCode").Int()), kerr.RequestTimedOut)
		if message := resp.FieldByName("ErrorMessage").String(); !strings.Contains(message, want) {
			t.Errorf("%+v: %s", req, message)
		}
	}
}
