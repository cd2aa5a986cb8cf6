package ctl

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// answerAll makes a cluster answer all requests of one type with a function, which fills in the response.
func answerAll[Q kmsg.Request, R kmsg.Response](cl *kfake.Cluster, fill func(Q, R)) {
	var none Q
	cl.ControlKey(none.Key(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind()
		fill(req.(Q), resp.(R))
		return resp, nil, true
	})
}

// Kafka and earlier releases append any marker, and do not say what they hide. No coordinator lists the transaction here, so the tool has to
// find out whether its id may be hidden.
func TestHangingWhereBrokersAppendAnyMarker(t *testing.T) {
	for _, c := range []struct {
		name   string
		acls   int16  // the error code of DescribeACLs
		hidden string // the user may not describe ids that begin with it
		code   int
	}{
		{"no authorizer", kerr.SecurityDisabled.Code, "-", cli.ExitOK},
		{"all ids", 0, "-", cli.ExitOK},
		{"one prefix is denied", 0, "pay", cli.ExitDenied},
		{"no ids", 0, "", cli.ExitDenied},
		{"no ACLs", kerr.ClusterAuthorizationFailed.Code, "-", cli.ExitDenied},
	} {
		t.Run(c.name, func(t *testing.T) {
			cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
			producer := fmt.Sprint(openTransaction(t, clientOf(t, sh), "payments-1").ProducerID)
			answerAll(cl, func(*kmsg.ListTransactionsRequest, *kmsg.ListTransactionsResponse) {})
			answerAll(cl, func(_ *kmsg.DescribeACLsRequest, r *kmsg.DescribeACLsResponse) {
				r.ErrorCode = c.acls
				r.Resources = []kmsg.DescribeACLsResponseResource{{ResourceName: "pay", ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed}}
			})
			answerAll(cl, func(q *kmsg.DescribeTransactionsRequest, r *kmsg.DescribeTransactionsResponse) {
				for _, id := range q.TransactionalIDs {
					state := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: kerr.NotCoordinator.Code}
					if strings.HasPrefix(id, c.hidden) {
						state.ErrorCode = kerr.TransactionalIDAuthorizationFailed.Code
					}
					r.TransactionStates = append(r.TransactionStates, state)
				}
			})
			var marked atomic.Bool
			answerAll(cl, func(*kmsg.WriteTxnMarkersRequest, *kmsg.WriteTxnMarkersResponse) { marked.Store(true) })
			state, listed := "Hanging", cli.ExitOK
			if c.code != cli.ExitOK {
				state, listed = "Unknown", cli.ExitPartial
			}
			if r := sh.run(t, "txn", "list", "--hanging=0s"); r.code != listed || !strings.Contains(r.out, state) {
				t.Errorf("%+v", r)
			}
			if r := sh.run(t, "txn", "abort", "--producer", producer, "--yes"); r.code != c.code || marked.Load() != (c.code == cli.ExitOK) {
				t.Errorf("marker sent: %v; %+v", marked.Load(), r)
			}
		})
	}
}

// The offsets of partition 1 cannot be read. Partition 0 has 10 records, of which billing has read 4 and audit all.
func TestSumsOverUnreadablePartitions(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(2, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 2, 10)
	commit(t, c, "billing", "orders", 4, 0)
	commit(t, c, "audit", "orders", 10, 0)
	answerAll(cl, func(q *kmsg.ListOffsetsRequest, r *kmsg.ListOffsetsResponse) {
		topic := kmsg.ListOffsetsResponseTopic{Topic: "orders"}
		for _, asked := range q.Topics[0].Partitions {
			p := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition}
			if asked.Partition == 1 {
				p.ErrorCode = kerr.UnknownServerError.Code
			} else if asked.Timestamp == -1 {
				p.Offset = 10
			}
			topic.Partitions = append(topic.Partitions, p)
		}
		r.Topics = append(r.Topics, topic)
	})
	for _, c := range []struct {
		line, want string
		code       int
	}{
		{"group list", `audit +Empty +0 +1 +- +- +classic\nbilling +Empty +0 +1 +6\+ +- +classic\n`, cli.ExitPartial},
		{"group list -o csv", `audit,Empty,0,1,-,.*\nbilling,Empty,0,1,6,.*orders-1: UNKNOWN_SERVER_ERROR,classic\n`, cli.ExitPartial},
		{"group list -o jsonl", `"lag":-1,"behindMs":-1,.*\n.*"lag":6,"behindMs":-1,.*"lagError":"orders-1: `, cli.ExitPartial},
		{"group describe billing audit", `lag unknown(?s:.*)lag at least 6 records`, cli.ExitPartial},
		{"group seek audit --to end --yes", `UNKNOWN_SERVER_ERROR`, cli.ExitFailed},
		{"topic offsets orders", `orders +1 +- +- +-`, cli.ExitPartial},
		{"topic offsets orders:0", `orders +0 +0 +10 +10`, cli.ExitOK},
		{"topic describe orders", `at least 10 records`, cli.ExitOK},
		{"topic delete orders --dry-run", `at least 10 records`, cli.ExitOK},
	} {
		if r := sh.run(t, strings.Fields(c.line)...); r.code != c.code || !regexp.MustCompile(c.want).MatchString(r.out+r.err) {
			t.Errorf("%s: %+v", c.line, r)
		}
	}
	sh.until = func(out string) bool { return strings.Count(out, "\n") > 1 }
	r := sh.run(t, "group", "watch", "audit", "--exit-when-caught-up", "--interval", "100ms", "-o", "jsonl")
	if r.code != cli.ExitInterrupted || strings.Contains(r.out, `"lag":0`) || strings.Contains(r.out, `"leftMs":0`) {
		t.Errorf("a group with an unknown lag has caught up: %+v", r)
	}
}

// A coordinator whose partition is damaged never finishes loading.
func TestLoadingCoordinatorPointsToStatus(t *testing.T) {
	loading := kerr.CoordinatorLoadInProgress.Code
	for _, failing := range []kmsg.Key{kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.OffsetFetch} {
		cl, sh := newShell(t)
		if failing == kmsg.FindCoordinator {
			answerAll(cl, func(req *kmsg.FindCoordinatorRequest, resp *kmsg.FindCoordinatorResponse) {
				resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "billing", ErrorCode: loading}}
			})
		}
		answerAll(cl, func(req *kmsg.DescribeGroupsRequest, resp *kmsg.DescribeGroupsResponse) {
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "billing", State: "Empty"}}
			if failing == kmsg.DescribeGroups {
				resp.Groups[0].ErrorCode = loading
			}
		})
		answerAll(cl, func(req *kmsg.OffsetFetchRequest, resp *kmsg.OffsetFetchResponse) {
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "billing", ErrorCode: loading}}
		})
		r := sh.run(t, "group", "describe", "billing", "--timeout", "500ms")
		if r.code == cli.ExitOK || !strings.Contains(r.err, "next: chronikctl status") {
			t.Errorf("%s fails: %+v", failing.Name(), r)
		}
	}
}
