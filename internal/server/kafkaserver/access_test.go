package kafkaserver

import (
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// secured returns the settings of a node with an authorizer.
func secured(superUser string) map[string]string {
	return map[string]string{config.AuthorizerClass: config.StandardAuthorizer, config.SuperUsers: superUser}
}

// upgrade finalizes the latest metadata version, which ACLs need.
func (s *Server) upgrade(t *testing.T) {
	t.Helper()
	if s.image().Cluster().MetadataVersion < metadata.LatestVersion {
		if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.LatestVersion, false); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *Server) allow(t *testing.T, principal string, op metadata.ACLOperation, r metadata.ACLResource, name string) {
	t.Helper()
	s.upgrade(t)
	errs, err := s.deps.Controller.CreateACLs(t.Context(), []metadata.ACL{{ACLPattern: metadata.ACLPattern{Resource: r, Type: metadata.PatternLiteral, Name: name},
		ACLEntry: metadata.ACLEntry{Principal: principal, Host: metadata.Wildcard, Operation: op, Permission: metadata.PermissionAllow}}})
	if err != nil || errs[0] != nil {
		t.Fatal(err, errs)
	}
}

// fill sets all fields of a request, so that it names one resource of each kind. id is that of the topic.
func fill(v reflect.Value, id [16]byte) {
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), id)
	case reflect.Struct:
		if _, tags := v.Addr().Interface().(*kmsg.Tags); tags {
			return
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && f.Name != "Version" {
				fill(v.Field(i), id)
			}
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), id)
	case reflect.String:
		v.SetString("orders")
	case reflect.Array:
		v.Set(reflect.ValueOf(id).Convert(v.Type()))
	}
}

// authorizationCodes returns the error codes in a response that say that something is not allowed.
func authorizationCodes(v reflect.Value) (codes []int16) {
	switch v.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !v.IsNil() {
			return authorizationCodes(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Field(i)
			if v.Type().Field(i).Name == "ErrorCode" {
				if c := int16(f.Int()); slices.Contains([]int16{kerr.TopicAuthorizationFailed.Code, kerr.GroupAuthorizationFailed.Code, kerr.ClusterAuthorizationFailed.Code,
					kerr.TransactionalIDAuthorizationFailed.Code}, c) {
					codes = append(codes, c)
				}
			} else if v.Type().Field(i).IsExported() {
				codes = append(codes, authorizationCodes(f)...)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			codes = append(codes, authorizationCodes(v.Index(i))...)
		}
	}
	return codes
}

// checked returns the authorization errors that a client gets for a request, as it reads them from the response. The request is not executed.
// allowed is false if it would not be executed for the client either.
func checked(t *testing.T, s *Server, a *api, version int16, principal string, req kmsg.Request) (codes []int16, allowed bool) {
	t.Helper()
	req.SetVersion(version)
	body := req.AppendTo(nil)
	refused := func(v *verdict) kmsg.Response { return v.response(req) }
	if a.admin != nil {
		call, err := a.admin(s, version, body)
		if err != nil {
			t.Fatal(err)
		}
		req, refused = call.req, call.refusal
	} else {
		req = wire.RequestForKey(int16(a.key))
		req.SetVersion(version)
		if err := req.ReadFrom(body); err != nil {
			t.Fatal(err)
		}
	}
	v := s.guard.accessFor(req.Key(), authz.Client{Principal: principal, Host: "10.0.0.1"}).verdictOn(req)
	resp := refused(&v)
	allowed = resp == nil
	if allowed {
		resp = v.complete(req.ResponseKind())
	}
	resp.SetVersion(version)
	back := req.ResponseKind()
	if err := back.ReadFrom(resp.AppendTo(nil)); err != nil {
		t.Fatalf("%s v%d: %v", kmsg.NameForKey(req.Key()), version, err)
	}
	return authorizationCodes(reflect.ValueOf(back)), allowed
}

// withoutRefusal are the APIs that refuse nothing here: everyone may use them, they leave out what the client may not see, or their handlers check.
var withoutRefusal = []kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.DescribeCluster, kmsg.ListGroups, kmsg.ListTransactions,
	kmsg.Key(chronikapi.DescribeTrash), kmsg.Key(chronikapi.Apply), kmsg.Produce, kmsg.Fetch, kmsg.ShareFetch, kmsg.ShareAcknowledge,
	kmsg.Key(chronikapi.DeleteIdleGroups), kmsg.Key(chronikapi.DeleteTransactionalIDs)}

// Every API, in every version, refuses a client without permissions with an error that the client can read, and lets a client with all
// permissions pass.
func TestEveryAPIChecks(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	if _, err := s.deps.Controller.CreateTopics(t.Context(), []controller.NewTopic{{Name: "orders", Partitions: 1, ReplicationFactor: 1}}, false); err != nil {
		t.Fatal(err)
	}
	for _, r := range []metadata.ACLResource{metadata.ACLTopic, metadata.ACLGroup, metadata.ACLCluster, metadata.ACLTransactionalID} {
		s.allow(t, "User:anna", metadata.OpAll, r, metadata.Wildcard)
	}
	// No ACL allows these. For those about backups, that is because the filled request has a URL.
	superUserOnly := []int16{chronikapi.CreateMirror, chronikapi.DescribeBackups, chronikapi.ManageBackup, chronikapi.RestoreBackup}
	for _, a := range apis {
		if a == nil {
			continue
		}
		if checks[a.key] == nil {
			t.Errorf("%s has no check: add it to access_table.go", kmsg.NameForKey(int16(a.key)))
			continue
		}
		if slices.Contains(withoutRefusal, a.key) {
			continue
		}
		for v := a.serveMin; v <= a.max; v++ {
			for _, who := range []string{metadata.Anonymous, "User:ben", "User:anna", "User:root"} {
				req := wire.RequestForKey(int16(a.key))
				fill(reflect.ValueOf(req).Elem(), s.image().Topic("orders").ID)
				codes, allowed := checked(t, s, a, v, who, req)
				may := who == "User:anna" && !slices.Contains(superUserOnly, int16(a.key)) || who == "User:root"
				if a.key == kmsg.DescribeLogDirs && v < 3 && !may { // has no field for an error: the response is empty, as in Kafka
					codes = append(codes, kerr.ClusterAuthorizationFailed.Code)
				}
				if may && (!allowed || len(codes) > 0) || !may && len(codes) == 0 {
					t.Errorf("%s v%d by %s: allowed %v, errors %v", kmsg.NameForKey(int16(a.key)), v, who, allowed, codes)
				}
			}
		}
	}
}

// Clients see and use only what ACLs allow, from the next request after the change of an ACL on.
func TestAccessOverAConnection(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	s.topic(t, "orders", 1)
	s.topic(t, "secret", 1)
	const me = metadata.Anonymous
	c := s.dial(t)
	produce := func() int16 {
		req := produceRequest("orders", -1, map[int32][]byte{0: records(1, 10)})
		return c.ask(9, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	}
	fetch := func(topic string) (int16, int) {
		p := c.ask(11, fetchRequest(topic, 100, map[int32]int64{0: 0})).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		return p.ErrorCode, len(p.RecordBatches)
	}
	topics := func(names ...string) (seen []string) {
		for _, topic := range c.ask(9, metadataRequest(false, names...)).(*kmsg.MetadataResponse).Topics {
			seen = append(seen, *topic.Topic+" "+code(topic.ErrorCode))
		}
		return seen
	}
	wantCode(t, "produce without permission", produce(), kerr.TopicAuthorizationFailed)
	if end := s.replica("orders", 0).End(); end != 0 {
		t.Errorf("%d records were appended without permission", end)
	}
	s.allow(t, me, metadata.OpWrite, metadata.ACLTopic, "orders")
	wantCode(t, "produce", produce(), nil)
	got, _ := fetch("orders")
	wantCode(t, "fetch without permission", got, kerr.TopicAuthorizationFailed)
	s.allow(t, me, metadata.OpRead, metadata.ACLTopic, "*")
	if got, n := fetch("orders"); got != 0 || n == 0 {
		t.Errorf("fetch: %v, %d bytes", code(got), n)
	}
	got, _ = fetch(metadata.MetadataTopic) // needs the permission to describe the cluster, not to read the topic
	wantCode(t, "fetch the metadata log", got, kerr.TopicAuthorizationFailed)
	s.allow(t, me, metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	if got, n := fetch(metadata.MetadataTopic); got != 0 || n == 0 {
		t.Errorf("fetch the metadata log: %v, %d bytes", code(got), n)
	}

	var allButWrite []metadata.ACLFilter
	for _, op := range aclOperations {
		if op != "" && op != metadata.OpWrite {
			allButWrite = append(allButWrite, metadata.ACLFilter{Operation: op})
		}
	}
	if _, err := s.deps.Controller.DeleteACLs(t.Context(), allButWrite); err != nil {
		t.Fatal(err)
	}
	if got, want := topics(), []string{"orders none"}; !slices.Equal(got, want) {
		t.Errorf("all topics: %v, want %v", got, want)
	}
	denied := kerr.TopicAuthorizationFailed.Error()
	if got, want := topics("secret", "orders", "absent"), []string{"orders none", "secret " + denied, "absent " + denied}; !slices.Equal(got, want) {
		t.Errorf("named topics: %v, want %v", got, want)
	}
	if names := c.ask(0, metadataRequest(false, "secret")).(*kmsg.MetadataResponse).Topics; len(names) != 1 || names[0].ErrorCode == 0 {
		t.Errorf("in version 0, a refused topic gives %+v", names)
	}
}

// The permission to describe topics is not one to create them.
func TestAutoCreationNeedsPermission(t *testing.T) {
	s := newStackWith(t, Limits{}, secured("User:root"))
	s.allow(t, metadata.Anonymous, metadata.OpWrite, metadata.ACLTopic, "*")
	c := s.dial(t)
	create := func() int16 {
		return c.ask(9, metadataRequest(true, "new")).(*kmsg.MetadataResponse).Topics[0].ErrorCode
	}
	wantCode(t, "create without permission", create(), kerr.TopicAuthorizationFailed)
	if s.image().Topic("new") != nil {
		t.Error("the topic was created")
	}
	s.allow(t, metadata.Anonymous, metadata.OpCreate, metadata.ACLTopic, "new")
	wantCode(t, "create", create(), nil)
}

// The controller checks forwarded requests for the client that sent them, even if the node that received them does not.
func TestControllerChecksForwardedRequests(t *testing.T) {
	virtual(t, testControllerChecksForwardedRequests)
}

func testControllerChecksForwardedRequests(t *testing.T) {
	for _, checks := range []bool{false, true} {
		kafka := [3]map[string]string{secured("User:root")}
		if checks {
			kafka[1] = kafka[0]
		}
		tr := newTrioOf(t, kafka)
		tr.nodes[0].allow(t, metadata.Anonymous, metadata.OpCreate, metadata.ACLTopic, "mine")
		tr.catchUpWith(1)
		c := tr.dial(2)
		req := createRequest("other", 1, 1)
		req.Topics = append(req.Topics, createRequest("mine", 1, 1).Topics...)
		req.ValidateOnly = true
		got := map[string]int16{}
		for _, topic := range c.ask(7, req).(*kmsg.CreateTopicsResponse).Topics {
			got[topic.Topic] = topic.ErrorCode
		}
		if len(got) != 2 || got["mine"] != 0 || got["other"] != kerr.TopicAuthorizationFailed.Code {
			t.Errorf("the receiver checks: %v: got %v", checks, got)
		}
		wantCode(t, "an operation on the cluster", c.ask(1, kmsg.NewPtrElectLeadersRequest()).(*kmsg.ElectLeadersResponse).ErrorCode, kerr.ClusterAuthorizationFailed)
		created := c.ask(9, metadataRequest(true, "auto")).(*kmsg.MetadataResponse).Topics[0]
		wantCode(t, "automatic creation", created.ErrorCode, kerr.TopicAuthorizationFailed)
		if tr.nodes[0].image().Topic("auto") != nil {
			t.Error("a topic was created without permission")
		}
	}
}

func TestACLRequests(t *testing.T) {
	s := adminServer(t, nil)
	all := kmsg.NewPtrDescribeACLsRequest()
	all.ResourceType, all.ResourcePatternType, all.Operation, all.PermissionType = aclAny, aclAny, aclAny, aclAny
	wantCode(t, "without an authorizer", ask[*kmsg.DescribeACLsResponse](t, s, 3, all).ErrorCode, kerr.SecurityDisabled)
	s = adminServer(t, secured(metadata.Anonymous))
	s.upgrade(t)
	creation := func(pattern kmsg.ACLResourcePatternType, name, principal string) kmsg.CreateACLsRequestCreation {
		return kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: pattern, Principal: principal, Host: "*",
			Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}
	}
	req := kmsg.NewPtrCreateACLsRequest()
	req.Creations = []kmsg.CreateACLsRequestCreation{creation(kmsg.ACLResourcePatternTypeLiteral, "orders", "User:anna"), creation(kmsg.ACLResourcePatternTypePrefixed, "ord", "User:anna"),
		creation(kmsg.ACLResourcePatternTypeLiteral, "orders", "anna"), creation(kmsg.ACLResourcePatternTypeLiteral, "other", "User:ben")}
	for range 2 { // the second time they exist, which is no error
		var codes []int16
		for _, r := range ask[*kmsg.CreateACLsResponse](t, s, 3, req).Results {
			codes = append(codes, r.ErrorCode)
		}
		if want := []int16{0, 0, kerr.InvalidRequest.Code, 0}; !slices.Equal(codes, want) {
			t.Fatalf("create: %v, want %v", codes, want)
		}
	}
	find := func(pattern kmsg.ACLResourcePatternType, name, principal *string) (found []string) {
		q := *all
		q.ResourcePatternType, q.ResourceName, q.Principal = pattern, name, principal
		for _, r := range ask[*kmsg.DescribeACLsResponse](t, s, 3, &q).Resources {
			found = append(found, r.ResourceName)
		}
		return found
	}
	orders, anna := "orders", "User:anna"
	for _, tt := range []struct {
		what string
		got  []string
		want []string
	}{
		{"all", find(aclAny, nil, nil), []string{"orders", "other", "ord"}},
		{"of a user", find(aclAny, nil, &anna), []string{"orders", "ord"}},
		{"of a name", find(aclAny, &orders, nil), []string{"orders"}},
		{"that match a name", find(aclMatch, &orders, nil), []string{"orders", "ord"}},
		{"prefixed", find(kmsg.ACLResourcePatternTypePrefixed, nil, nil), []string{"ord"}},
	} {
		if !slices.Equal(tt.got, tt.want) {
			t.Errorf("ACLs %s: %v, want %v", tt.what, tt.got, tt.want)
		}
	}
	del := kmsg.NewPtrDeleteACLsRequest()
	del.Filters = []kmsg.DeleteACLsRequestFilter{{ResourceType: aclAny, ResourcePatternType: aclMatch, ResourceName: &orders, Operation: aclAny, PermissionType: aclAny}}
	if r := ask[*kmsg.DeleteACLsResponse](t, s, 3, del).Results[0]; r.ErrorCode != 0 || len(r.MatchingACLs) != 2 {
		t.Errorf("delete: %+v", r)
	}
	if left := find(aclAny, nil, nil); !slices.Equal(left, []string{"other"}) {
		t.Errorf("left: %v", left)
	}
}

// A group can have an empty name, which must not pass for an unknown resource.
func TestEmptyNamesAreChecked(t *testing.T) {
	s := adminServer(t, secured("User:root"))
	req := kmsg.NewPtrDeleteGroupsRequest()
	req.Groups = []string{""}
	if codes, allowed := checked(t, s, apis[kmsg.DeleteGroups], 2, "User:ben", req); allowed || len(codes) != 1 {
		t.Errorf("allowed %v, errors %v", allowed, codes)
	}
}

// When the cluster's security is enabled, the connections of anonymous clients end, and new ones need permissions. Before, what would be denied is noted.
func TestClusterSecurity(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "orders", 1)
	s.upgrade(t)
	c := s.dial(t)
	produce := func() int16 {
		return c.ask(9, produceRequest("orders", -1, map[int32][]byte{0: records(1, 10)})).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	}
	change := func(by string, ch controller.SecurityChange) error {
		return s.deps.Controller.ChangeSecurity(metalog.WithAuthor(t.Context(), metadata.Author{Principal: by}), ch)
	}
	wantCode(t, "open", produce(), nil)
	if err := change(metadata.Anonymous, controller.SecurityChange{Mode: controller.SecurityAudit, Add: []string{"User:admin"}}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		wantCode(t, "audit", produce(), nil)
	}
	c.ask(7, createRequest("new", 1, 1))
	if s.image().Topic("new") == nil {
		t.Error("a topic was not created")
	}
	for _, d := range []denial{{metadata.Anonymous, metadata.OpWrite, metadata.ACLTopic, "orders"}, {metadata.Anonymous, metadata.OpCreate, metadata.ACLTopic, "new"}} {
		if s.guard.audit.denials.due(d, s.now.Load()) {
			t.Errorf("%v was not noted", &d)
		}
	}
	open := s.image()
	if err := change("User:admin", controller.SecurityChange{Mode: controller.SecurityOn}); err != nil {
		t.Fatal(err)
	}
	c.closed(hangGuard)
	c = s.dial(t)
	wantCode(t, "enabled", produce(), kerr.TopicAuthorizationFailed)
	s.endOldLogins(open) // a janitor that notices the change late
	wantCode(t, "connected after the change", produce(), kerr.TopicAuthorizationFailed)
	if err := change(metadata.AdminSocket, controller.SecurityChange{Mode: controller.SecurityOff}); err != nil {
		t.Fatal(err)
	}
	wantCode(t, "disabled", produce(), nil)
}

// The log names the API of every denied request, also of Chronik's own.
func TestDenialsNameTheAPI(t *testing.T) {
	for _, a := range apis {
		if a == nil {
			continue
		}
		for _, audit := range []bool{false, true} {
			var log strings.Builder
			g := &guard{clusterView: clusterView{log: slog.New(slog.NewTextHandler(&log, nil))}, now: new(atomic.Int64)}
			g.now.Store(time.Now().UnixNano())
			x := access{guard: g, authorizer: &authz.Authorizer{Audit: audit}, im: metadata.Empty(), key: int16(a.key)}
			_ = x.refuse(metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
			if line := log.String(); !strings.Contains(line, "api=") || strings.Contains(line, "api=Unknown") {
				t.Errorf("key %d: %q", a.key, line)
			}
		}
	}
}
