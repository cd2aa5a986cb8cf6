package kafkaserver

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// grant gives a new user rights such as "read,delete payroll; alter cluster", and returns its principal.
func (s *Server) grant(t *testing.T, rights string) string {
	t.Helper()
	principal := "User:" + uuid.New().String()
	for right := range strings.SplitSeq(rights, "; ") {
		operations, name, _ := strings.Cut(right, " ")
		resource := metadata.ACLTopic
		if name == "cluster" {
			resource, name = metadata.ACLCluster, metadata.ClusterResource
		}
		for op := range strings.SplitSeq(operations, ",") {
			s.allow(t, principal, metadata.ACLOperation(op), resource, name)
		}
	}
	return principal
}

func (s *Server) verdictFor(principal string, req kmsg.Request) verdict {
	return s.guard.accessFor(req.Key(), authz.Client{Principal: principal, Host: "10.0.0.1"}).verdictOn(req)
}

func (s *Server) createFor(t *testing.T, name string) uuid.UUID {
	t.Helper()
	s.upgrade(t)
	made, err := s.deps.Controller.CreateTopics(t.Context(), []controller.NewTopic{{Name: name, Partitions: 1, ReplicationFactor: 1}}, false)
	if err != nil || made[0].Err != nil {
		t.Fatal(err, made)
	}
	return made[0].ID
}

func (s *Server) trash(t *testing.T, id uuid.UUID) {
	t.Helper()
	if gone, err := s.deps.Controller.DeleteTopics(t.Context(), []controller.TopicRef{{ID: id}}); err != nil || gone[0].Err != nil {
		t.Fatal(err, gone)
	}
}

func clientContext(t *testing.T, principal string) context.Context {
	return metalog.WithAuthor(t.Context(), metadata.Author{Principal: principal, Address: "10.0.0.1"})
}

func TestRestoreNeedsRightsOnBothNames(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	id := s.createFor(t, "payroll")
	s.trash(t, id)
	for _, tt := range []struct {
		rights, as string
		replace    bool
		missing    string
	}{
		{"create,describe payroll", "", false, ""},
		{"create,describe payroll", "payroll", false, ""},
		{"create,describe payroll", "", true, "delete on topic payroll"},
		{"describe payroll", "", false, "create on topic payroll"},
		{"create cluster", "", false, "describe on topic with the id"},
		{"all mine", "mine", false, "describe on topic with the id"},
		{"all mine; write,delete payroll", "mine", false, "read on topic payroll"},
		{"all mine; read payroll", "mine", false, "delete on topic payroll"},
		{"create mine; read,delete payroll", "mine", false, ""},
		{"create mine; read,delete payroll", "mine", true, "delete on topic mine"},
		{"create cluster; all payroll", "theirs", false, "write on topic theirs"},
		{"create,write mine; all payroll", "mine", false, ""},
	} {
		err := s.verdictFor(s.grant(t, tt.rights), &chronikapi.RestoreTopicRequest{TopicID: id, Name: tt.as, Replace: tt.replace}).err
		if (err == nil) != (tt.missing == "") || err != nil && !strings.Contains(err.Error(), tt.missing) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// A denial does not give away the name that belongs to an ID.
func TestDenialsByIDHideTheName(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	id := s.createFor(t, "payroll")
	purge := &chronikapi.PurgeTopicsRequest{Topics: []chronikapi.TopicID{{ID: id}}}
	if err := s.verdictFor("User:ben", purge).err; err == nil || strings.Contains(err.Error(), "payroll") {
		t.Errorf("purge: %v", err)
	}
	del := &kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: id}}}
	v := s.verdictFor("User:ben", del)
	if got := v.response(del).(*kmsg.DeleteTopicsResponse).Topics[0]; got.ErrorCode != kerr.TopicAuthorizationFailed.Code || strings.Contains(*got.ErrorMessage, "payroll") {
		t.Errorf("delete: %s", *got.ErrorMessage)
	}
}

func TestTrashShowsWhatTheClientMayDescribe(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	list := func(principal string) []chronikapi.TrashedTopic {
		v := s.verdictFor(principal, &chronikapi.DescribeTrashRequest{})
		return v.complete(&chronikapi.DescribeTrashResponse{Topics: []chronikapi.TrashedTopic{
			{Name: "a", Bytes: 5, DeletedBy: "User:root from ::1"}, {Name: "b", Bytes: 5, DeletedBy: principal + " from ::1"}, {Name: "c"}},
		}).(*chronikapi.DescribeTrashResponse).Topics
	}
	if got := list(s.grant(t, "describe a; describe b")); len(got) != 2 || got[0].Bytes != -1 || got[0].StoredBytes != -1 || got[0].DeletedBy != "" || got[1].DeletedBy == "" {
		t.Errorf("with rights on topics: %+v", got)
	}
	if got := list(s.grant(t, "describe a; describe cluster")); len(got) != 1 || got[0].Bytes != 5 || got[0].DeletedBy == "" {
		t.Errorf("with describe on the cluster: %+v", got)
	}
}

func TestForecastShowsWhatTheClientMayDescribe(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	req := &chronikapi.DescribeTrashRequest{Deleting: []chronikapi.TopicID{{ID: s.createFor(t, "a")}, {ID: s.createFor(t, "b")}}}
	v := s.verdictFor(s.grant(t, "describe a"), req)
	got := v.complete(&chronikapi.DescribeTrashResponse{Risks: []chronikapi.TrashRisk{{Name: "a"}, {Name: "c"}}}).(*chronikapi.DescribeTrashResponse).Risks
	if len(req.Deleting) != 1 || len(got) != 1 || got[0].Name != "a" {
		t.Errorf("asked for %v, got %+v", req.Deleting, got)
	}
}

func TestChecksumsNeedRead(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	id := s.createFor(t, "payroll")
	for _, tt := range []struct {
		rights string
		from   int64
		may    bool
	}{
		{"describe cluster", chronikapi.None, true},
		{"describe cluster; describe payroll", 0, false},
		{"read payroll", 0, false},
		{"describe cluster; read payroll", 0, true},
		{"describe,cluster-action cluster", 0, true},
	} {
		if err := s.verdictFor(s.grant(t, tt.rights), &chronikapi.PartitionChecksumRequest{TopicID: id, From: tt.from, To: 1}).err; (err == nil) != tt.may {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

// Denying the metadata log denies everything that shows its content, and leaves the state of nodes.
func TestDeniedMetadataLog(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	who := s.grant(t, "alter cluster")
	requests := []kmsg.Request{&chronikapi.GetImageRequest{}, &chronikapi.RollbackRequest{}}
	for _, req := range requests {
		if err := s.verdictFor(who, req).err; err != nil {
			t.Errorf("%T: %v", req, err)
		}
	}
	errs, err := s.deps.Controller.CreateACLs(t.Context(), []metadata.ACL{{
		ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: metadata.MetadataTopic},
		ACLEntry:   metadata.ACLEntry{Principal: who, Host: metadata.Wildcard, Operation: metadata.OpRead, Permission: metadata.PermissionDeny}}})
	if err != nil || errs[0] != nil {
		t.Fatal(err, errs)
	}
	for _, req := range requests {
		if s.verdictFor(who, req).err == nil {
			t.Errorf("%T is allowed", req)
		}
	}
	if s.guard.accessFor(int16(kmsg.Fetch), authz.Client{Principal: who}).refuse(metadata.OpRead, metadata.ACLTopic, metadata.MetadataTopic) == nil {
		t.Error("the fetch is allowed")
	}
	if err := s.verdictFor(who, chronikapi.NewNodeInfoRequest()).err; err != nil {
		t.Error(err)
	}
}

func TestRollbackNeedsTheRightsOfItsSteps(t *testing.T) {
	virtual(t, testRollbackNeedsTheRightsOfItsSteps)
}

func testRollbackNeedsTheRightsOfItsSteps(t *testing.T) {
	s := newTrioOf(t, [3]map[string]string{secured("User:root")}).nodes[0].Server
	c, id := s.deps.Controller, uuid.UUID{}
	s.upgrade(t)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set := func(r metadata.Resource, setting string) {
		value := "500000"
		must(c.IncrementalAlterConfigs(t.Context(), []controller.ResourceChanges{{Resource: r,
			Changes: []controller.ConfigChange{{Name: setting, Op: controller.OpSet, Value: &value}}}}, false))
	}
	for _, tt := range []struct {
		name           string
		before, change func()
		short, enough  string
	}{
		{"creation", nil, func() { s.createFor(t, "a") }, "create,read a", "delete a"},
		{"deletion", func() { id = s.createFor(t, "b") }, func() { s.trash(t, id) }, "delete b", "create,describe b"},
		{"setting of a topic", nil, func() { set(metadata.Resource{Type: metadata.ResourceTopic, Name: "b"}, "max.message.bytes") },
			"alter-configs cluster; alter b", "alter-configs b"},
		{"setting of brokers", nil, func() { set(metadata.Resource{Type: metadata.ResourceBroker}, "message.max.bytes") }, "all *", "alter-configs cluster"},
		{"other name", nil, func() {
			s.trash(t, id)
			must(c.RestoreTopic(t.Context(), controller.Restoration{ID: id, Name: "d"}, false))
		}, "all b; delete d", "all b; all d"},
		{"purge", func() { id = s.createFor(t, "e") }, func() { must(c.PurgeTopics(t.Context(), []uuid.UUID{id})) }, "delete e", "create e"},
	} {
		short, enough := s.grant(t, "alter cluster; "+tt.short), s.grant(t, "alter cluster; "+tt.enough)
		if tt.before != nil {
			tt.before()
		}
		req := &chronikapi.RollbackRequest{From: s.image().Offset() + 1, To: -1, AllowLoss: true, RecreateEmpty: true, ValidateOnly: true}
		tt.change()
		plan, err := s.operator.rollback(clientContext(t, enough), req)
		if err != nil || len(plan.Steps) != 1 || plan.Steps[0].Kind == metadata.UndoNothing {
			t.Fatalf("%s: plan %+v: %v", tt.name, plan, err)
		}
		req.Digest, req.At = plan.Digest, plan.At
		hash := s.image().Hash()
		for _, req.ValidateOnly = range []bool{true, false} {
			if _, err := s.operator.rollback(clientContext(t, short), req); !errors.As(err, new(*denial)) || s.image().Hash() != hash {
				t.Errorf("%s, only the plan: %v: %v", tt.name, req.ValidateOnly, err)
			}
		}
		if _, err := s.operator.rollback(clientContext(t, enough), req); err != nil || s.image().Hash() == hash {
			t.Errorf("%s with %s: %v", tt.name, tt.enough, err)
		}
	}
}

// The log cuts the names of authors. Decisions use the whole name, which is neither denied nor taken for another one.
func TestLongPrincipals(t *testing.T) {
	long := "User:CN=" + strings.Repeat("x", 300)
	cut := metadata.Author{Principal: long}.Bounded().Principal
	s := adminServer(t, map[string]string{config.SuperUsers: long})
	s.upgrade(t)
	if err := s.deps.Controller.ChangeSecurity(clientContext(t, long), controller.SecurityChange{Mode: controller.SecurityOn}); err != nil {
		t.Fatal(err)
	}
	entries, _, err := s.deps.Meta.ReadEntries(s.image().Offset(), 1)
	if err != nil {
		t.Fatal(err)
	}
	if by := metadata.EventAuthor(entries[0].Payload); by.Principal != cut || !by.Is(long) {
		t.Errorf("the log names %q", by.Principal)
	}
	s.allow(t, cut, metadata.OpCreate, metadata.ACLTopic, metadata.Wildcard)
	for principal, may := range map[string]bool{long: true, long + "y": false} {
		answer, err := s.ServeForwarded(t.Context(), appendAuthoredCreation(nil, metalog.AuthorOf(clientContext(t, principal)), []string{"auto"}))
		if err != nil {
			t.Fatal(err)
		}
		if results, err := decodeCreated(answer); err != nil || errors.Is(results[0].Err, kerr.TopicAuthorizationFailed) == may {
			t.Errorf("may create: %v, got %+v, %v", may, results, err)
		}
	}
}
