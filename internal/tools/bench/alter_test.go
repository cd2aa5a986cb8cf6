package bench

import (
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAlterSendsDistinctChangesToOneNode(t *testing.T) {
	cl := newCluster(t, kfake.NumBrokers(3))
	var mu sync.Mutex
	changes, nodes := map[string]bool{}, map[int32]bool{}
	cl.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		mu.Lock()
		defer mu.Unlock()
		nodes[cl.CurrentNode()] = true
		for _, r := range req.(*kmsg.IncrementalAlterConfigsRequest).Resources {
			changes[r.ResourceName+"="+*r.Configs[0].Value] = true
		}
		return nil, nil, false
	})
	args := "--mode metadata --ops alter --forwarded --alter-topics 5 --concurrency 8 --clients 1 --messages 40"
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields(args)...)
	if code != 0 || rep.Result.Records != 40 || rep.Load.AlterTopics != 5 || !rep.Load.Forwarded {
		t.Fatalf("exit code %d, %+v, %s", code, rep, errOut)
	}
	noLeftovers(t, cl)
	mu.Lock()
	defer mu.Unlock()
	const controller = 2 // the last node of kfake
	if len(changes) != 40*5 || len(nodes) != 1 || nodes[controller] {
		t.Errorf("%d distinct changes went to the nodes %v", len(changes), nodes)
	}
}

func TestForwardedNeedsTwoNodes(t *testing.T) {
	cl := newCluster(t)
	code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "metadata", "--ops", "alter", "--forwarded")
	if code != 1 || !strings.Contains(errOut, "another node") {
		t.Errorf("exit code %d, %s", code, errOut)
	}
	noLeftovers(t, cl)
}

func TestAlterLeavesANamedTopicAsItWas(t *testing.T) {
	for _, own := range []map[string]*string{
		{"retention.ms": new("-1")},
		{"retention.ms": new("-1"), harmlessSetting: new("100")},
	} {
		cl := newCluster(t)
		admin := adminOf(t, cl)
		if _, err := admin.CreateTopic(t.Context(), 1, 1, own, "mine"); err != nil {
			t.Fatal(err)
		}
		var last kmsg.IncrementalAlterConfigsRequestResourceConfig
		var mu sync.Mutex
		cl.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
			mu.Lock()
			defer mu.Unlock()
			if last = req.(*kmsg.IncrementalAlterConfigsRequest).Resources[0].Configs[0]; last.Name != harmlessSetting {
				t.Errorf("%s was changed", last.Name)
			}
			return nil, nil, false
		})
		code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields("--mode metadata --ops alter --topic mine --messages 5")...)
		if code != 0 || rep.Result.Records != 5 || strings.Contains(errOut, "restore") {
			t.Fatalf("exit code %d, %+v, %s", code, rep.Result, errOut)
		}
		mu.Lock()
		if want := own[harmlessSetting]; (want == nil) != (last.Op == kmsg.IncrementalAlterConfigOpDelete) || want != nil && *last.Value != *want {
			t.Errorf("the last change is %+v", last)
		}
		mu.Unlock()
	}
}

func TestAlterChangesNothingThatItCannotRestore(t *testing.T) {
	cl := newCluster(t, kfake.SeedTopics(1, "mine"))
	cl.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		for _, r := range req.(*kmsg.DescribeConfigsRequest).Resources {
			resp.Resources = append(resp.Resources, kmsg.DescribeConfigsResponseResource{
				ResourceType: r.ResourceType, ResourceName: r.ResourceName, ErrorCode: kerr.TopicAuthorizationFailed.Code})
		}
		return resp, nil, true
	})
	cl.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(kmsg.Request) (kmsg.Response, error, bool) {
		t.Error("a setting was changed")
		return nil, nil, false
	})
	code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields("--mode metadata --ops alter --topic mine --messages 5")...)
	if code == 0 || !strings.Contains(errOut, "read the settings of mine") {
		t.Errorf("exit code %d, %s", code, errOut)
	}
}
