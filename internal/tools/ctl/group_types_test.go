package ctl

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

// expect runs a command, and checks its exit code and that its output, followed by its errors, matches an expression.
func (s shell) expect(t *testing.T, line string, code int, want string) result {
	t.Helper()
	r := s.run(t, strings.Fields(line)...)
	if r.code != code || !regexp.MustCompile(want).MatchString(r.out+r.err) {
		t.Errorf("%s: %+v, want code %d and %s", line, r, code, want)
	}
	return r
}

// newQueue returns a cluster with the classic group billing, and the share group workers at the start of 10 records.
func newQueue(t *testing.T) (*kfake.Cluster, shell) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "jobs"), kfake.SeedTopics(2, "orders"))
	producer := sh
	producer.in = "a\nb\nc\nd\ne\nf\ng\nh\ni\nj\n"
	producer.expect(t, "produce jobs", 0, "")
	sh.expect(t, "group seek billing jobs --to 4 --yes", 0, "for them, add --type share")
	sh.expect(t, "group seek workers jobs --type share --to start --yes", 0, "● set\n.*does not exist yet.*\n$")
	return cl, sh
}

const asWorker = "consume jobs -g workers --group-protocol share "

func TestShareGroupCommands(t *testing.T) {
	_, sh := newQueue(t)
	sh.expect(t, "group list", 0, `billing +Empty +0 +1 +6 .* classic\nworkers +Empty +0 +1 +10 .* share\n`)
	sh.expect(t, "group list --type share,Consumer -o name", 0, `^group/workers\n$`)
	sh.expect(t, "group list --type queue", cli.ExitUsage, "must be classic, consumer or share")
	sh.expect(t, "group describe workers", 0, `share group · epoch \d+ .*assignor simple\nwhy: the group has no members\nTOPIC +PARTITION +START OFFSET .*\njobs +0 +0 +10 +10 `)
	if r := sh.run(t, "__complete", "group", "list", "--type", "consumer,"); !strings.Contains(r.out, "consumer,share\n") {
		t.Errorf("%+v", r)
	}
	sh.expect(t, "group describe worker", cli.ExitFailed, `did you mean workers`)
	sh.expect(t, "group seek workers --to +3 --yes", 0, `skips 3 records`)
	sh.expect(t, "group seek workers --to-group billing --yes", 0, `jobs +0 +3 +4 `)
	sh.expect(t, "group describe workers -o csv", 0, `workers,jobs,0,4,10,6,.*,share\n`)
	sh.expect(t, "group seek billing --type share --to start --yes", cli.ExitFailed, "is a classic group, and cannot become a share group")
	sh.expect(t, "group seek workers --type consumer --to start --yes", cli.ExitFailed, "is a share group, and cannot become")
	sh.expect(t, "group seek fresh --type share --to start --yes", cli.ExitFailed, "fresh TOPIC --to start --type share")
	sh.expect(t, "group seek workers --to end --yes", 0, "")
	sh.expect(t, "group watch workers --exit-when-caught-up -o jsonl", 0, `"lag":0,.*"type":"share"`)
	sh.expect(t, "group seek workers orders --to start --yes", 0, "")
	sh.expect(t, "group delete-offsets workers orders:1 --yes", cli.ExitUsage, "only be deleted in whole topics")
	sh.expect(t, "group delete-offsets workers orders --yes", 0, `orders-0 +● deleted.*\norders-1 +● deleted`)
	if got := positions(t, sh, "workers"); got != "jobs-0=10" {
		t.Error(got)
	}
}

// The records are in one batch. Each run must acquire only those that it prints, or the next would see a second delivery.
func TestConsumeAsShareGroupTakesOnlyWhatItPrints(t *testing.T) {
	_, sh := newQueue(t)
	sh.expect(t, asWorker+`-n 3 -f %v%D%%D,`, 0, `^a1%D,b1%D,c1%D,$`)
	sh.expect(t, "group describe workers", 0, `0 members · lag 7 records`)
	r := sh.expect(t, asWorker+"-n 1 -o jsonl", 0, `^\{.*"value":"d","deliveryCount":1\}\n$`)
	sh.expect(t, asWorker+`-n 6 -f %v%D`, 0, `^e1f1g1h1i1j1$`)
	sh.in = r.out
	sh.expect(t, "produce jobs -f jsonl", 0, "")
}

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, errors.New("no space left") }

func TestConsumeAsShareGroupAcceptsNothingUnwritten(t *testing.T) {
	_, sh := newQueue(t)
	var errOut strings.Builder
	env := &cli.Env{In: strings.NewReader(""), Out: fullDisk{}, Err: &errOut, Getenv: func(string) string { return "" }, Now: ctltest.NewApp(nil, nil).Now, CacheDir: t.TempDir()}
	if code := cli.Run(t.Context(), env, Tool, strings.Fields("-b "+sh.addrs[0]+" "+asWorker+"-n 2")); code != cli.ExitFailed || !strings.Contains(errOut.String(), "no space left") {
		t.Errorf("%d: %s", code, &errOut)
	}
	sh.expect(t, asWorker+`-n 3 -f %v%D`, 0, `^a2b2c1$`)
}

func TestConsumeReportsAFailedLastAcknowledgement(t *testing.T) {
	cl, sh := newQueue(t)
	cl.ControlKey(int16(kmsg.ShareAcknowledge), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.ShareAcknowledgeResponse)
		resp.Topics = []kmsg.ShareAcknowledgeResponseTopic{{Partitions: []kmsg.ShareAcknowledgeResponseTopicPartition{{ErrorCode: kerr.InvalidRecordState.Code}}}}
		return resp, nil, true
	})
	sh.expect(t, asWorker+"-n 1", cli.ExitFailed, `^a\n.*may deliver again: INVALID_RECORD_STATE`)
}

func TestConsumeExplainsGroupProtocols(t *testing.T) {
	cl, sh := newQueue(t)
	for args, want := range map[string]string{"--from-beginning": "--type share --to start", "-o start": "--type share --to start", "-o end": "same position", "-p 0": "--partition",
		"--read-committed": "config set group/workers share.isolation.level=read_committed", "-f %A": "not supported", "--group-protocol new": "must be classic"} {
		sh.expect(t, asWorker+args, cli.ExitUsage, want)
	}
	sh.expect(t, "consume jobs --group-protocol consumer", cli.ExitUsage, "needs --group")
	sh.expect(t, "consume jobs -g workers", cli.ExitFailed, "use --group-protocol share")
	sh.expect(t, "consume jobs -g billing --group-protocol share", cli.ExitFailed, "use --group-protocol classic")
	cl.ControlKey(int16(kmsg.JoinGroup), func(kmsg.Request) (kmsg.Response, error, bool) {
		t.Error("a member of the consumer protocol has sent JoinGroup")
		return nil, nil, false
	})
	sh.expect(t, "consume jobs -g modern --group-protocol consumer -n 2", 0, `^a\nb\n$`)
	sh.expect(t, "group describe modern", 0, "lag 8 records")

	cl.ControlKey(int16(kmsg.ShareGroupHeartbeat), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return resp, nil, true
	})
	sh.expect(t, "config set group/fresh share.auto.offset.reset=latest", 0, "")
	sh.expect(t, "consume jobs -g fresh --group-protocol share", cli.ExitDenied, `begins at the end of jobs.* group seek fresh jobs --type share --to start\n.*GROUP_AUTHORIZATION_FAILED`)
}

func TestClusterWithOnlyClassicGroups(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "jobs"), kfake.MaxVersions(kversion.V3_0_0()))
	sh.expect(t, "group seek billing jobs --to start --yes", 0, "with these offsets\n$")
	sh.expect(t, "group list", 0, "classic\n")
	sh.expect(t, "group describe nothing", cli.ExitFailed, "does not exist")
	sh.expect(t, asWorker, cli.ExitFailed, "has no share groups")
	sh.expect(t, "group seek workers jobs --type share --to start --yes", cli.ExitFailed, "has no share groups")
	sh.expect(t, "consume jobs -g billing --group-protocol consumer", cli.ExitFailed, "has no groups of the consumer protocol")
}

// newMigration returns a cluster whose group billing is a consumer group in a rebalance, with a classic member. As Kafka does, DescribeGroups
// calls it Dead. ConsumerGroupDescribe answers with code.
func newMigration(t *testing.T, code *atomic.Int32) shell {
	cl, sh := newQueue(t)
	cl.ControlKey(int16(kmsg.DescribeGroups), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeGroupsResponse)
		resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "billing", State: "Dead"}}
		return resp, nil, slices.Equal(req.(*kmsg.DescribeGroupsRequest).Groups, []string{"billing"})
	})
	cl.ControlKey(int16(kmsg.ConsumerGroupDescribe), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		orders := func(partitions ...int32) kmsg.Assignment {
			return kmsg.Assignment{TopicPartitions: []kmsg.AssignmentTopicPartition{{Topic: "orders", Partitions: partitions}}}
		}
		resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
		resp.Groups = []kmsg.ConsumerGroupDescribeResponseGroup{{ErrorCode: int16(code.Load()), Group: "billing", State: "Reconciling", Epoch: 7, AssignmentEpoch: 7, AssignorName: "uniform",
			Members: []kmsg.ConsumerGroupDescribeResponseGroupMember{
				{MemberID: "m1", MemberEpoch: 6, ClientID: "old", ClientHost: "/10.0.0.1", SubscribedTopics: []string{"orders"}, Assignment: orders(1, 0), TargetAssignment: orders(0)},
				{MemberID: "m2", MemberEpoch: 7, MemberType: 1, InstanceID: new("pod-2"), ClientID: "new", ClientHost: "/10.0.0.2", SubscribedTopicRegex: new("ord.*\x1b"), TargetAssignment: orders(1)}}}}
		return resp, nil, true
	})
	return sh
}

func TestConsumerGroupNeverLooksDeadOrEmpty(t *testing.T) {
	var code atomic.Int32
	sh := newMigration(t, &code)
	for _, f := range []string{"table", "wide", "json"} {
		ctltest.Golden(t, "group-describe-consumer-"+f, sh.run(t, "group", "describe", "billing", "-o", f).out)
	}
	sh.expect(t, "group delete billing --yes", cli.ExitFailed, "2 active members")

	code.Store(int32(kerr.TopicAuthorizationFailed.Code))
	sh.expect(t, "group describe billing", cli.ExitPartial, `members hidden · lag at least 6 records`)
	sh.expect(t, "group seek billing jobs --to end --yes", cli.ExitFailed, "has active members")

	code.Store(int32(kerr.UnknownServerError.Code))
	sh.expect(t, "group list billing -o wide", cli.ExitPartial, `Unknown .*UNKNOWN_SERVER_ERROR`)
	sh.expect(t, "group seek billing --to end --yes", cli.ExitUnreachable, "UNKNOWN_SERVER_ERROR")
}

// fillOrders writes 5 records to each partition of orders.
func fillOrders(t *testing.T, sh shell) {
	sh.in = "a\nb\nc\nd\ne\n"
	sh.expect(t, "produce orders -p 0", 0, "")
	sh.expect(t, "produce orders -p 1", 0, "")
}

func TestSeekSkipsNoPartitionSilently(t *testing.T) {
	_, sh := newQueue(t)
	fillOrders(t, sh)
	sh.expect(t, "group seek half orders:0 --to 2 --yes", 0, "")
	sh.expect(t, "group seek queue --type share --to-group half --yes", 0, `orders +0 +- +2 .*\norders +1 +- +0 (?s:.*)in orders:1: group queue begins at the start`)
	sh.expect(t, "group seek copy --to-group half --yes", 0, `in orders:1: group copy is not changed there`)
	if got := positions(t, sh, "copy"); got != "orders-0=2" {
		t.Error(got)
	}
	sh.expect(t, "group seek half orders:1 --to +1 --yes", cli.ExitFailed, `group seek half orders:1 --to '?start\+1`)
	sh.expect(t, "group seek half orders --to -1 --yes", 0, `not changed there.* group seek half orders:1 --to end-1`)
	sh.expect(t, "group seek half jobs --to-group copy --yes", cli.ExitFailed, `group copy has no offsets there`)

	sh.expect(t, "group seek part orders:0 --type share --to 1 --yes", 0, `no start offsets in orders:1, .*at the end.* group seek part orders:1 --to start`)
	sh.expect(t, "config set group/part share.auto.offset.reset=latest", 0, "")
	sh.expect(t, "group seek next --to-group part --dry-run", 0, `orders +1 +- +5 `)
	sh.expect(t, "config set group/part share.auto.offset.reset=earliest", 0, "")
	sh.expect(t, "group seek next --to-group part --dry-run", 0, `orders +1 +- +0 `)
	sh.expect(t, "group seek part --to start --yes", 0, `orders +1 +- +0 `)
}

func TestSeekNamesAnOfflinePartition(t *testing.T) {
	cl, sh := newQueue(t)
	cl.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		for _, asked := range req.(*kmsg.ListOffsetsRequest).Topics {
			topic := kmsg.ListOffsetsResponseTopic{Topic: asked.Topic}
			for _, p := range asked.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(p.Partition) * kerr.LeaderNotAvailable.Code})
			}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil, true
	})
	sh.expect(t, "group seek other orders --to end --yes --timeout 2s", cli.ExitUnreachable, `offsets of orders-1: LEADER_NOT_AVAILABLE`)
}

func TestSettingsOfGroupsByPattern(t *testing.T) {
	_, sh := newQueue(t)
	const limit = " share.delivery.count.limit=3"
	sh.expect(t, "config set group/work*"+limit, 0, `\ngroup/workers .*changed`)
	sh.expect(t, "config get group/n*", cli.ExitFailed, `no group matches n\*`)
	sh.expect(t, "config get group/n[", cli.ExitUsage, `group/n\\\[`)
	sh.expect(t, `config set group/work/\*`+limit, 0, `undo: chronikctl config unset 'group/work/'\\\\'\*' `)
	sh.expect(t, `config set group/a\b`+limit, 0, `group/a\\\\b `)
	sh.expect(t, "config set group/work*,group/workers --dry-run -o name"+limit, 0, `^group/work/\\\*\ngroup/workers\n`)
}

func TestShareConsumerAdvisesOnlyWhatItKnows(t *testing.T) {
	cl, sh := newQueue(t)
	cl.ControlKey(int16(kmsg.ShareGroupHeartbeat), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.ShareGroupHeartbeatResponse)
		resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, new("Too many topics.")
		return resp, nil, true
	})
	const refused = `^[^\n]*INVALID_REQUEST \(Too many topics\)\n$`
	sh.expect(t, "consume jobs -g fresh --group-protocol share", cli.ExitFailed, refused) // this cluster reports no default settings
	sh.expect(t, "config set group/workers share.auto.offset.reset=latest", 0, "")
	sh.expect(t, "consume orders -g workers --group-protocol share", cli.ExitFailed, refused) // it has no records
	cl.ControlKey(int16(kmsg.DescribeShareGroupOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeShareGroupOffsetsResponse)
		resp.Groups = []kmsg.DescribeShareGroupOffsetsResponseGroup{{GroupID: "workers", ErrorCode: kerr.UnknownServerError.Code}}
		return resp, nil, true
	})
	sh.expect(t, asWorker, cli.ExitFailed, refused)
	for _, args := range [][]string{{"consume", "jobs", "--group= ", "--group-protocol=share"}, {"consume", "jobs", "--group= ", "--group-protocol=consumer"},
		{"group", "seek", " ", "jobs", "--type=share", "--to=end"}} {
		if r := sh.run(t, args...); r.code != cli.ExitUsage || !strings.Contains(r.err, "must not be blank") {
			t.Errorf("%q: %+v", args, r)
		}
	}
}
