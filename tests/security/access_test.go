package security

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

var (
	record = flag.String("record", "", "record the answers of a new Kafka node with testdata/kafka.properties at these `PLAINTEXT,SASL` addresses")
	update = flag.Bool("update", false, "rewrite the known differences from Kafka")
)

const (
	kafkaAnswers     = "testdata/access-kafka.txt"
	knownDifferences = "testdata/access-differences.txt"
)

// users are named after their rights: none, all, one operation on all resources, or all operations on one type of resource.
var users = []string{"anonymous", "none", "all", "read", "write", "create", "delete", "alter", "describe", "cluster_action", "describe_configs",
	"alter_configs", "idempotent_write", "topic", "group", "cluster", "transactional_id"}

// Every version of every API answers each of the users as Kafka 4.3.1 does with its StandardAuthorizer. docs/reference/security.md explains the known
// differences.
func TestAccessAsInKafka(t *testing.T) {
	b := startBroker(t)
	served := b.retry(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys
	if *record != "" {
		kafka := &broker{t: t}
		kafka.plain, kafka.sasl, _ = strings.Cut(*record, ",")
		kafka.root = dial(t, "tcp", kafka.sasl)
		must(t, logIn(t.Context(), kafka.root, plain.Auth{User: "root", Pass: "secret"}.AsMechanism()))
		must(t, os.WriteFile(kafkaAnswers, []byte(kafka.askAll(served).String()), 0o644))
	}
	got, want := b.askAll(served), readAnswers(t, kafkaAnswers)
	if *update {
		differences := maps.Clone(got)
		maps.DeleteFunc(differences, func(q question, answer string) bool { return want[q] == answer })
		must(t, os.WriteFile(knownDifferences, []byte(differences.String()), 0o644))
	}
	if len(got) != len(want) {
		t.Errorf("%d answers, but %d of Kafka: see -record", len(got), len(want))
	}
	maps.Copy(want, readAnswers(t, knownDifferences))
	wrong := answers{}
	for q, answer := range got {
		if answer != want[q] {
			wrong[q] = fmt.Sprintf("got  %s\n\twant %s", answer, want[q])
		}
	}
	if len(wrong) > 0 {
		t.Errorf("%d of %d answers differ:\n%s", len(wrong), len(got), wrong)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dial(t *testing.T, network, address string) net.Conn {
	t.Helper()
	nc, err := net.Dial(network, address)
	must(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// broker is a node of Chronik or Kafka with an authorizer.
type broker struct {
	t           *testing.T
	plain, sasl string   // addresses
	root        net.Conn // of a super user
}

func startBroker(t *testing.T) *broker {
	sasl := testcluster.FreeAddress(t)
	s := testcluster.StartCluster(t, 1, testcluster.Options{NodeConfig: func(int) string {
		return `kafka = { listeners = "PLAINTEXT://KAFKA,SASL_PLAINTEXT://` + sasl + `", "authorizer.class.name" = "StandardAuthorizer", ` +
			`"super.users" = "User:root", "connection.failed.authentication.delay.ms" = "1", ` +
			`"offsets.topic.num.partitions" = "1", "group.share.assignment.interval.ms" = "0", "share.coordinator.state.topic.num.partitions" = "1" }` + "\n"
	}}).Nodes[0]
	return &broker{t, s.Kafka, sasl, dial(t, "unix", s.Dir+"/admin.sock")}
}

// retry sends a request as the super user until it succeeds.
func (b *broker) retry(req kmsg.Request) (resp kmsg.Response) {
	b.t.Helper()
	poll.Until(b.t, time.Minute, fmt.Sprintf("%T", req), func() (err error) {
		resp, err = ask(b.root, req)
		if must(b.t, err); strings.Contains(summary(resp), "ErrorCode") {
			return errors.New(summary(resp))
		}
		return nil
	})
	return resp
}

// createUser creates a user with the password "secret" and the rights that its name says.
func (b *broker) createUser(name string) {
	salted, err := pbkdf2.Key(sha256.New, "secret", []byte("salt"), 4096, sha256.Size)
	must(b.t, err)
	b.retry(fields{"Deletions": nil, "Name": name, "Mechanism": 1, "Iterations": 4096, "Salt": []byte("salt"), "SaltedPassword": salted}.
		request(kmsg.AlterUserSCRAMCredentials, 0))
	for r, resource := range map[kmsg.ACLResourceType]metadata.ACLResource{kmsg.ACLResourceTypeTopic: metadata.ACLTopic, kmsg.ACLResourceTypeGroup: metadata.ACLGroup,
		kmsg.ACLResourceTypeCluster: metadata.ACLCluster, kmsg.ACLResourceTypeTransactionalId: metadata.ACLTransactionalID} {
		acl := with(someACL, fields{"ResourceType": r, "ResourceName": "*", "Principal": "User:" + name, "Operation": kmsg.ACLOperationAll})
		if r == kmsg.ACLResourceTypeCluster {
			acl["ResourceName"] = "kafka-cluster"
		}
		if slices.Contains(resource.Operations(), metadata.ACLOperation(strings.ReplaceAll(name, "_", "-"))) {
			acl["Operation"], err = kmsg.ParseACLOperation(name)
			must(b.t, err)
		} else if name != "all" && !strings.EqualFold(name, r.String()) {
			continue
		}
		b.retry(acl.request(kmsg.CreateACLs, 3))
	}
}

// prepare creates the users and the resources of commonFields. It returns the ID of the topic.
func (b *broker) prepare() [16]byte {
	for _, name := range users[1:] {
		b.createUser(name)
	}
	created := b.retry(with(variants[kmsg.CreateTopics][""], fields{"Topic": "orders", "ValidateOnly": false}).request(kmsg.CreateTopics, 7))
	b.retry(variants[kmsg.Produce][""].request(kmsg.Produce, 9))
	for _, f := range variants[kmsg.FindCoordinator] {
		b.retry(f.request(kmsg.FindCoordinator, 6))
	}
	b.retry(variants[kmsg.OffsetCommit][""].request(kmsg.OffsetCommit, 8))
	b.retry(variants[kmsg.InitProducerID]["transaction"].request(kmsg.InitProducerID, 4))
	b.retry(variants[kmsg.AlterShareGroupOffsets][""].request(kmsg.AlterShareGroupOffsets, 0))
	topic := created.(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	b.joinGroups()
	b.retry(with(openSession, fields{"TopicID": topic}).request(kmsg.ShareFetch, 2))
	return topic
}

// joinGroups lets a member join readers and jobs, or join again before its session ends, and waits until it has the partition of orders.
func (b *broker) joinGroups() {
	member := fields{"MemberID": "member", "MemberEpoch": 0, "RebalanceTimeoutMillis": 30_000}
	consumer := with(consumerBeat, member).request(kmsg.ConsumerGroupHeartbeat, 1).(*kmsg.ConsumerGroupHeartbeatRequest)
	consumer.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, join := range []kmsg.Request{consumer, with(shareBeat, member).request(kmsg.ShareGroupHeartbeat, 1)} {
		assigned := func(field string) bool { return strings.HasSuffix(field, ".TopicID=ID") }
		poll.True(b.t, time.Minute, fmt.Sprintf("the assignment of %T", join), func() bool {
			return slices.ContainsFunc(flatten("", reflect.ValueOf(b.retry(join))), assigned)
		})
	}
}

func (b *broker) connect(user string) net.Conn {
	if user == "anonymous" {
		return dial(b.t, "tcp", b.plain)
	}
	nc := dial(b.t, "tcp", b.sasl)
	must(b.t, logIn(b.t.Context(), nc, scram.Auth{User: user, Pass: "secret"}.AsSha256Mechanism()))
	return nc
}

// askAll sends all variants of requests in all versions, as each of the users.
func (b *broker) askAll(served []kmsg.ApiVersionsResponseApiKey) answers {
	topic, all := fields{"TopicID": b.prepare()}, answers{}
	for _, user := range users {
		b.joinGroups()
		nc := b.connect(user)
		for _, api := range served {
			key := kmsg.Key(api.ApiKey)
			requests := variants[key]
			if requests == nil {
				requests = map[string]fields{"": {}}
			}
			for name, f := range requests {
				since, _ := f["since"].(int)
				for v := max(api.MinVersion, int16(since)); v <= api.MaxVersion; v++ {
					q := question{strings.TrimSuffix(key.Name()+"/"+name, "/"), v, user}
					if f["inSession"] != nil {
						_, err := ask(nc, with(topic, openSession).request(kmsg.ShareFetch, v))
						must(b.t, err)
					}
					resp, err := ask(nc, with(topic, f).request(key, v))
					if all[q] = "closed"; err == nil {
						all[q] = summary(resp)
					}
					if err != nil || key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate { // these may end the session
						nc = b.connect(user)
					}
				}
			}
		}
	}
	return all
}

type question struct {
	request string
	version int16
	user    string
}

// answers are the summaries of responses.
type answers map[question]string

// String returns two lines for each answer: "REQUEST vFIRST-LAST USER,USER", and the answer after a tab.
func (a answers) String() string {
	last := map[string]int16{}
	for q := range a {
		last[q.request] = max(last[q.request], q.version)
	}
	var out strings.Builder
	for _, request := range slices.Sorted(maps.Keys(last)) {
		who := func(v int16, answer string) []string {
			return slices.DeleteFunc(slices.Clone(users), func(u string) bool { return a[question{request, v, u}] != answer })
		}
		for v := range last[request] + 1 {
			for _, user := range users {
				answer := a[question{request, v, user}]
				same := who(v, answer)
				if answer == "" || same[0] != user || slices.Equal(same, who(v-1, answer)) {
					continue
				}
				end := v
				for slices.Equal(same, who(end+1, answer)) {
					end++
				}
				fmt.Fprintf(&out, "%s v%d-%d %s\n\t%s\n", request, v, end, strings.Join(same, ","), answer)
			}
		}
	}
	return out.String()
}

func readAnswers(t *testing.T, path string) answers {
	text, err := os.ReadFile(path)
	must(t, err)
	a := answers{}
	for lines := range slices.Chunk(slices.Collect(strings.Lines(string(text))), 2) {
		var request, who string
		var first, last int16
		_, err := fmt.Sscanf(lines[0], "%s v%d-%d %s", &request, &first, &last, &who)
		must(t, err)
		for user := range strings.SplitSeq(who, ",") {
			for v := first; v <= last; v++ {
				a[question{request, v, user}] = strings.TrimSpace(lines[1])
			}
		}
	}
	return a
}
