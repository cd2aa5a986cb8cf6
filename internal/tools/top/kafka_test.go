package top

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Other samples may arrive before the first status, without which nothing can be shown.
func TestNothingIsCompleteWithoutAStatus(t *testing.T) {
	c := newCollector("", false)
	c.take(Input{At: epoch, Gauges: &Gauges{Latencies: []NodeLatencies{}}})
	if c.complete(screenLatency) {
		t.Error("complete without a status")
	}
	status, _ := largeGauges(1)
	if c.take(status); !c.complete(screenLatency) {
		t.Error("not complete, although no node reports latencies")
	}
}

// Screens show what another Kafka-compatible cluster reports.
func TestGroupsOfAnotherCluster(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cl.ListenAddrs()...), kgo.DefaultProduceTopic("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range 10 {
		if err := client.ProduceSync(t.Context(), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := kadm.NewClient(client).CommitOffsets(t.Context(), "billing", kadm.OffsetsFromRecords(kgo.Record{Topic: "orders", Offset: 3})); err != nil {
		t.Fatal(err)
	}
	b := strings.Join(cl.ListenAddrs(), ",")
	if code, out, errOut := runTool(t, "--once", "-b", b, "--screen", "groups"); code != 0 || !strings.Contains(out, "billing") {
		t.Errorf("exit code %d\n%s%s", code, out, errOut)
	}
	_, out, errOut := runTool(t, "--once", "-b", b, "-o", "json")
	var doc struct {
		Groups []struct {
			Name string `json:"name"`
			Lag  int64  `json:"lag"`
		} `json:"groups"`
		Partitions []struct{ Topic string } `json:"partitions"`
	}
	if err := json.Unmarshal([]byte(out), &doc); err != nil || len(doc.Groups) != 1 || doc.Groups[0].Name != "billing" || doc.Groups[0].Lag != 6 || len(doc.Partitions) != 1 {
		t.Errorf("%v: %+v\n%s", err, doc, errOut)
	}
}

func TestNoPastWithoutALog(t *testing.T) {
	m := testModel(120, 32)
	m.show(&Snapshot{NoLog: true})
	wantOnScreen(t, typed(press(m, "@"), "5"), "has no metadata log")
}

func TestSnapshotHasTheNextStepOfAFinding(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	address := netip.MustParseAddrPort(cl.ListenAddrs()[0])
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := kreq.ResponseKind().(*kmsg.MetadataResponse)
		resp.ControllerID = 0
		resp.Brokers = []kmsg.MetadataResponseBroker{{Host: address.Addr().String(), Port: int32(address.Port())}}
		resp.Topics = []kmsg.MetadataResponseTopic{{Topic: kmsg.StringPtr("orders"),
			Partitions: []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{0, 7}, ISR: []int32{0}}}}} // node 7 is gone
		return resp, nil, true
	})
	_, out, errOut := runTool(t, "--once", "-b", address.String(), "-o", "json")
	var doc struct {
		Status struct{ Findings []struct{ Next string } }
	}
	if err := json.Unmarshal([]byte(out), &doc); err != nil {
		t.Fatalf("%v\n%s", err, errOut)
	}
	for _, f := range doc.Status.Findings {
		if strings.HasPrefix(f.Next, "start node 7 again") {
			return
		}
	}
	t.Errorf("no finding says to start node 7:\n%s", out)
}

// Waiting does not help a user without rights. If --once waited, this test would hang.
func TestOnceReportsADenial(t *testing.T) {
	cl, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	cl.ControlKey(int16(kmsg.DescribeLogDirs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return resp, nil, true
	})
	code, out, errOut := runTool(t, "--once", "-b", cl.ListenAddrs()[0], "--timeout", "1h")
	if code != cli.ExitDenied || out != "" || !strings.Contains(errOut, "acl create USER describe cluster") || strings.Contains(errOut, "in time") {
		t.Errorf("exit code %d\n%s%s", code, out, errOut)
	}
}
