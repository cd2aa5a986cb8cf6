package security

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// fields are the values of a request's fields by their names, at any depth. A list gets one item. nil leaves a field empty.
type fields map[string]any

// commonFields name the resources that exist. Members, producers and nodes are unknown ones, so that no request affects a later answer.
var commonFields = fields{
	"Topic": "orders", "Group": "billing", "Groups": "billing", "TransactionalID": "payments", "TransactionalIDs": "payments", "Partitions": 0,
	"ResourceType": 2, "ResourceName": "orders", "MemberID": "unknown", "ProducerID": 999_999, "TimeoutMillis": 30_000, "ValidateOnly": true,
	"IncludeAuthorizedOperations": true, "IncludeTopicAuthorizedOperations": true, "IncludeClusterAuthorizedOperations": true, "Configs": nil,
}

var (
	absent  = fields{"Topic": "absent", "TopicNames": "absent", "TopicID": [16]byte{9}}
	configs = map[string]fields{"": {}, "broker": {"ResourceType": 4, "ResourceName": "1"}, "group": {"ResourceType": 32, "ResourceName": "billing"}}
	// The groups readers and jobs have a member that reads orders; idle is a share group without members.
	consumerBeat = fields{"Group": "readers", "MemberEpoch": 1, "SubscribedTopicNames": "orders", "Topics": nil}
	shareBeat    = fields{"GroupID": "jobs", "MemberEpoch": 1, "SubscribedTopicNames": "orders"}
	openSession  = fields{"GroupID": "jobs", "MaxBytes": 1000, "MaxRecords": 1, "BatchSize": 1, "AcknowledgementBatches": nil, "ForgottenTopicsData": nil}
	acknowledge  = fields{"inSession": true, "GroupID": "jobs", "ShareSessionEpoch": 1, "AcknowledgeTypes": 1, "ForgottenTopicsData": nil}
	someACL      = fields{"ResourcePatternType": 3, "Principal": "User:other", "Host": "*", "Operation": 3, "PermissionType": 3}
)

// variants are the requests of each API, by what distinguishes them. An API that is not listed has one request, with commonFields.
// "since" is the first version that can express the request. "inSession" opens a share session before it.
var variants = map[kmsg.Key]map[string]fields{
	kmsg.Produce: {"": {"Acks": -1, "Records": batch()}, "absent": with(absent, fields{"Acks": -1, "Records": batch()})},
	kmsg.Fetch:   {"": {"ForgottenTopics": nil}, "absent": with(absent, fields{"ForgottenTopics": nil})},
	kmsg.Metadata: {"": {"TopicID": nil}, "id": {"since": 12, "Topic": nil}, "all": {"Topics": nil},
		"absent": {"since": 4, "Topic": "absent", "TopicID": nil}},
	kmsg.ListOffsets:  {"": {"Timestamp": -1}, "absent": absent},
	kmsg.OffsetCommit: {"": {"MemberID": ""}, "absent": with(absent, fields{"MemberID": ""})},
	kmsg.OffsetFetch:  {"": {"MemberID": nil}, "all": {"since": 2, "MemberID": nil, "Topics": nil}},
	kmsg.FindCoordinator: {"": {"CoordinatorKey": "billing", "CoordinatorKeys": "billing"},
		"transaction": {"since": 1, "CoordinatorType": 1, "CoordinatorKey": "payments", "CoordinatorKeys": "payments"},
		"share":       {"since": 6, "CoordinatorType": 2, "CoordinatorKeys": "jobs:AAAAAAAAAAAAAAAAAAAACQ:0"}},
	kmsg.JoinGroup:    {"": {"SessionTimeoutMillis": 30_000, "ProtocolType": "consumer", "Name": "range"}},
	kmsg.SyncGroup:    {"": {"ProtocolType": "consumer", "Protocol": "range"}},
	kmsg.ApiVersions:  {"": {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"}},
	kmsg.CreateTopics: {"": {"Topic": "new", "NumPartitions": 1, "ReplicationFactor": 1, "ReplicaAssignment": nil}},
	kmsg.DeleteTopics: {"": with(absent, fields{"TopicID": nil}), "id": with(absent, fields{"since": 6, "Topic": nil})},
	kmsg.InitProducerID: {"": {"TransactionalID": nil, "ProducerID": -1},
		"transaction": {"ProducerID": -1, "TransactionTimeoutMillis": 60_000}},
	kmsg.WriteTxnMarkers:              {"": absent},
	kmsg.TxnOffsetCommit:              {"": absent},
	kmsg.DescribeACLs:                 {"": someACL},
	kmsg.CreateACLs:                   {"": someACL},
	kmsg.DeleteACLs:                   {"": with(someACL, fields{"Principal": "User:absent"})},
	kmsg.DescribeConfigs:              configs,
	kmsg.AlterConfigs:                 configs,
	kmsg.IncrementalAlterConfigs:      configs,
	kmsg.CreatePartitions:             {"": {"Count": 2, "Assignment": nil}},
	kmsg.DeleteGroups:                 {"": {"Groups": "absent"}},
	kmsg.OffsetDelete:                 {"": absent},
	kmsg.DescribeClientQuotas:         {"": {"Components": nil}},
	kmsg.AlterClientQuotas:            {"": {"Type": "user", "Name": "other", "Key": "producer_byte_rate", "Value": 1000}},
	kmsg.DescribeUserSCRAMCredentials: {"": {"Name": "none"}},
	kmsg.AlterUserSCRAMCredentials:    {"": {"Name": "absent", "Mechanism": 1, "Upsertions": nil}},
	kmsg.DescribeQuorum:               {"": {"Topic": "__cluster_metadata"}},
	kmsg.UpdateFeatures:               {"": {"Feature": "absent", "MaxVersionLevel": 1, "UpgradeType": 1}},
	kmsg.UnregisterBroker:             {"": {"BrokerID": 9}},
	kmsg.DescribeTopicPartitions:      {"": {}, "all": {"Topics": nil}},
	kmsg.ConsumerGroupHeartbeat:       {"": consumerBeat},
	kmsg.ConsumerGroupDescribe:        {"": {"Groups": "readers"}},
	kmsg.ShareGroupHeartbeat:          {"": shareBeat},
	kmsg.ShareGroupDescribe:           {"": {"GroupIDs": "jobs"}},
	kmsg.ShareFetch:                   {"": openSession, "acknowledge": with(acknowledge, fields{"MaxBytes": 1000, "MaxRecords": 1, "BatchSize": 1})},
	kmsg.ShareAcknowledge:             {"": acknowledge},
	kmsg.DescribeShareGroupOffsets:    {"": {"GroupID": "idle"}, "all": {"GroupID": "idle", "Topics": nil}},
	kmsg.AlterShareGroupOffsets:       {"": {"GroupID": "idle"}},
	kmsg.DeleteShareGroupOffsets:      {"": with(absent, fields{"GroupID": "idle"})},
	kmsg.AddRaftVoter:                 {"": {"ClusterID": "other"}},
	kmsg.RemoveRaftVoter:              {"": {"ClusterID": "other"}},
}

func with(f, more fields) fields {
	f = maps.Clone(f)
	maps.Copy(f, more)
	return f
}

func batch() []byte {
	b := recordbatch.NewBuilder()
	b.Append(-1, nil, []byte("v"))
	built, err := b.Build(recordbatch.None)
	if err != nil {
		panic(err)
	}
	return built
}

// request returns a request with these fields in addition to commonFields.
func (f fields) request(key kmsg.Key, version int16) kmsg.Request {
	req := key.Request()
	with(commonFields, f).fill(reflect.ValueOf(req).Elem())
	req.SetVersion(version)
	return req
}

func (f fields) fill(message reflect.Value) {
	message.Addr().Interface().(interface{ Default() }).Default()
	for field, v := range message.Fields() {
		value, given := f[field.Name]
		switch {
		case given && value == nil:
		case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			f.fill(v.Index(0))
		case !given:
		case v.Kind() == reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			v.Elem().Set(reflect.ValueOf(value))
		case v.Kind() == reflect.Slice && v.Type() != reflect.TypeOf(value):
			v.Set(reflect.Append(v, reflect.ValueOf(value).Convert(v.Type().Elem())))
		default:
			v.Set(reflect.ValueOf(value).Convert(v.Type()))
		}
	}
}

// summary returns what is compared of a response. Of a denial, that is every field but messages and what identifies the cluster. Of other
// responses, it is the errors, the authorized operations and the names of resources; tests/conformance compares the rest.
func summary(resp kmsg.Response) string {
	all := flatten("", reflect.ValueOf(resp))
	if !slices.ContainsFunc(all, func(s string) bool { return strings.HasSuffix(s, "AUTHORIZATION_FAILED") }) {
		all = slices.DeleteFunc(all, func(s string) bool {
			name, value, _ := strings.Cut(s, "=")
			return !strings.HasSuffix(name, "ErrorCode") && !strings.HasSuffix(name, "AuthorizedOperations") &&
				!slices.Contains([]string{"orders", "billing", "payments"}, value)
		})
	}
	if len(all) == 0 {
		return "ok"
	}
	return strings.Join(all, " ")
}

// flatten returns the fields that are not zero as PATH=VALUE. It leaves out internal topics.
func flatten(path string, v reflect.Value) (all []string) {
	switch {
	case v.IsZero(), v.CanInt() && v.Int() == math.MinInt32: // the latter stands for omitted operations
	case v.Kind() == reflect.Pointer:
		return flatten(path, v.Elem())
	case v.Kind() == reflect.Struct:
		if internal := v.FieldByName("IsInternal"); internal.IsValid() && internal.Bool() {
			return nil
		}
		for field, value := range v.Fields() {
			if !slices.Contains([]string{"Version", "UnknownTags", "ErrorMessage", "Brokers", "ClusterID"}, field.Name) {
				all = append(all, flatten(strings.TrimPrefix(path+"."+field.Name, "."), value)...)
			}
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			all = append(all, flatten(path, v.Index(i))...)
		}
	case v.Kind() == reflect.Array:
		return []string{path + "=ID"}
	case strings.HasSuffix(path, "ErrorCode"):
		return []string{path + "=" + kerr.TypedErrorForCode(int16(v.Int())).Message}
	default:
		return []string{fmt.Sprintf("%s=%v", path, v)}
	}
	return all
}
