package kafkaserver

import (
	"math"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fixedBytes is what the fixed fields of a response may take. It is far below unreservedBytes, so a
// small node shows what grows.
const fixedBytes = 8 << 10

func TestEveryAPIDeclaresItsSize(t *testing.T) {
	for _, a := range apis {
		if a == nil {
			continue
		}
		switch size := sizes[a.key]; {
		case size == nil:
			t.Errorf("%s is missing in size_table.go", chronikapi.Name(int16(a.key)))
		case size.own && a.raw == nil, a.raw != nil && size.state != nil:
			t.Errorf("%s does not reserve as it declares", chronikapi.Name(int16(a.key)))
		}
	}
}

// structBytes returns the memory that v refers to, without strings and bytes: a response shares
// those with the node's state.
func structBytes(v reflect.Value) (n int64) {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() {
			n = int64(v.Type().Elem().Size()) + structBytes(v.Elem())
		}
	case reflect.Struct:
		for i := range v.NumField() {
			n += structBytes(v.Field(i))
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return 0
		}
		for i := range v.Len() {
			n += int64(v.Type().Elem().Size()) + structBytes(v.Index(i))
		}
	}
	return n
}

// repeatItems repeats the items of the arrays at a depth, and reports whether there are any. With
// distinct, each item gets its own name or number.
func repeatItems(v reflect.Value, depth int, distinct bool) (found bool) {
	switch {
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && repeatItems(v.Field(i), depth, distinct) {
				found = true
			}
		}
	case v.Kind() != reflect.Slice || v.Len() == 0 || v.Type().Elem().Kind() == reflect.Uint8:
	case depth > 0:
		return repeatItems(v.Index(0), depth-1, distinct)
	default:
		for n := range populated {
			v.Set(reflect.Append(v, v.Index(0)))
			if distinct {
				rename(v.Index(v.Len()-1), n)
			}
		}
		return true
	}
	return found
}

// rename sets the first name or number of an item.
func rename(v reflect.Value, n int) bool {
	switch v.Kind() {
	case reflect.String:
		v.SetString(populatedName(n))
	case reflect.Int32:
		v.SetInt(int64(n))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return rename(v.Elem(), n)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).IsExported() && rename(v.Field(i), n) {
				return true
			}
		}
		return false
	default:
		return false
	}
	return true
}

// generatedRequests returns an empty request, which often means "all", one that names "orders", and
// some with many items.
func generatedRequests(s *stack, a *api) []kmsg.Request {
	all := []kmsg.Request{wire.RequestForKey(int16(a.key))}
	filled := func() (kmsg.Request, reflect.Value) {
		req := wire.RequestForKey(int16(a.key))
		fill(reflect.ValueOf(req).Elem(), s.ordersID())
		return req, reflect.ValueOf(req).Elem()
	}
	one, _ := filled()
	all = append(all, one)
	for depth := range 3 {
		for _, distinct := range []bool{false, true} {
			if req, v := filled(); repeatItems(v, depth, distinct) {
				all = append(all, req)
			}
		}
	}
	return all
}

func (s *stack) ordersID() (id [16]byte) {
	if t := s.image().Topic("orders"); t != nil {
		id = t.ID
	}
	return id
}

// widestRequests returns requests for large responses that generatedRequests does not find.
func widestRequests(t *testing.T, s *stack) []kmsg.Request {
	configs := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true}
	create := &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, ValidateOnly: true}
	for n := range populated {
		configs.Resources = append(configs.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: populatedName(n)})
		create.Topics = append(create.Topics, createRequest("new-"+populatedName(n), 1, 1).Topics...)
	}
	configsOf := func(kind kmsg.ConfigResourceType, name string) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true,
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
	}
	described := s.dial(t).ask(5, &kmsg.DescribeGroupsRequest{Groups: []string{"orders"}})
	member := described.(*kmsg.DescribeGroupsResponse).Groups[0].Members[0].MemberID
	return []kmsg.Request{
		configs,
		configsOf(kmsg.ConfigResourceTypeBroker, "1"),
		configsOf(kmsg.ConfigResourceTypeGroupConfig, "orders"),
		create,
		&kmsg.SyncGroupRequest{Group: "orders", MemberID: member, Generation: 1},
		&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Group: "orders", MemberEpoch: -1}}},
		&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"consumers"}},
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"sharers"}},
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: math.MaxInt32},
		&kmsg.DescribeACLsRequest{ResourceType: aclAny, ResourcePatternType: aclAny, Operation: aclAny, PermissionType: aclAny},
		&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{
			{ResourceType: aclAny, ResourcePatternType: aclAny, Operation: aclAny, PermissionType: aclAny},
		}},
		&chronikapi.GetImageRequest{Offset: math.MaxInt64},
		&chronikapi.NodeInfoRequest{Outline: true},
		&chronikapi.ApplyRequest{Prune: []chronikapi.ApplyScope{{Kind: "topics"}}, ValidateOnly: true},
	}
}

// measure returns the memory of the response to a request, and what the server has reserved for it.
func (s *stack) measure(t *testing.T, version int16, req kmsg.Request) (used, reserved int64) {
	c := s.dial(t)
	defer c.c.Close()
	c.introduce("chronikctl")
	number := s.accepted.Load()
	resp := c.ask(version, req)
	synctest.Wait()
	conns := s.connections(nil)
	if i := slices.IndexFunc(conns, func(c *conn) bool { return c.number == number }); i >= 0 {
		reserved = conns[i].req.expected
	}
	return structBytes(reflect.ValueOf(resp)) + int64(len(resp.AppendTo(nil))), reserved
}

// Each API gets requests for everything, for large things, and with many items. No response may take
// more memory than was reserved for it.
func TestResponsesFitTheirReservations(t *testing.T) { virtual(t, testResponsesFitTheirReservations) }

func testResponsesFitTheirReservations(t *testing.T) {
	s := newPopulatedStack(t)
	widest := widestRequests(t, s)
	var reads, changes []*api
	for _, a := range apis {
		switch {
		case a == nil || sizes[a.key].own:
		case a.admin == nil && (sizes[a.key].state != nil || sizes[a.key].late):
			reads = append(reads, a)
		default:
			changes = append(changes, a)
		}
	}
	// The deletion of topics comes last, so that all others find them.
	changes = slices.DeleteFunc(changes, func(a *api) bool { return a.key == kmsg.DeleteTopics })
	for _, a := range slices.Concat(reads, changes, []*api{apis[kmsg.DeleteTopics]}) {
		name := chronikapi.Name(int16(a.key))
		requests := slices.DeleteFunc(slices.Clone(widest), func(r kmsg.Request) bool { return r.Key() != int16(a.key) })
		var largest, itsReservation int64
		for i, req := range append(requests, generatedRequests(s, a)...) {
			for _, version := range slices.Compact([]int16{a.max, a.serveMin}) {
				used, reserved := s.measure(t, version, req)
				if used > reserved+fixedBytes {
					t.Errorf("%s v%d, request %d: the response takes %d bytes, and %d were reserved", name, version, i, used, reserved)
				}
				if used > largest {
					largest, itsReservation = used, reserved
				}
			}
		}
		t.Logf("%s: %d bytes, %d reserved", name, largest, itsReservation)
		if sizes[a.key].state != nil && largest <= fixedBytes && !slices.Contains(withoutState, int16(a.key)) {
			t.Errorf("%s: no response was large enough to check its size", name)
		}
	}
	s.wantNoReservations(t)
}

// withoutState are the APIs whose state this node does not have much of. It would need other nodes,
// a store, a mirror, changes to undo, or a client with few rights.
var withoutState = []int16{
	int16(kmsg.ListPartitionReassignments), int16(kmsg.DescribeCluster), int16(kmsg.DescribeQuorum),
	chronikapi.NodeInfo, chronikapi.ListClients, chronikapi.DescribeOperations, chronikapi.AddNode,
	chronikapi.StartOperation, chronikapi.ElectUnclean, chronikapi.RestoreTopic, chronikapi.Rollback,
	chronikapi.DescribeStore, chronikapi.ClaimStore,
	chronikapi.DescribeBackups, chronikapi.ManageBackup, chronikapi.RestoreBackup,
	chronikapi.DescribeMirrors, chronikapi.CreateMirror, chronikapi.ChangeMirror, chronikapi.CutOverMirror,
}
