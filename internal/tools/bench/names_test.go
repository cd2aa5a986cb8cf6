package bench

import (
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/chroniktest"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// repeatRequests makes the cluster execute each creation and deletion twice, and answer the second.
func repeatRequests(t *testing.T, cl *kfake.Cluster) {
	t.Helper()
	kc, err := kgo.NewClient(kgo.SeedBrokers(cl.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kc.Close)
	const marker = 12345 // the timeout of the copies
	var copies sync.WaitGroup
	t.Cleanup(copies.Wait)
	control := func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if req.(kmsg.TimeoutRequest).Timeout() == marker {
			return nil, nil, false
		}
		first := kmsg.RequestForKey(req.Key())
		first.SetVersion(req.GetVersion())
		if err := first.ReadFrom(req.AppendTo(nil)); err != nil {
			t.Error(err)
		}
		first.(kmsg.SetTimeoutRequest).SetTimeout(marker)
		copies.Add(1)
		cl.SleepControl(func() {
			defer copies.Done()
			if _, err := kc.Request(t.Context(), first); err != nil {
				t.Error(err)
			}
		})
		return nil, nil, false
	}
	cl.ControlKey(int16(kmsg.CreateTopics), control)
	cl.ControlKey(int16(kmsg.DeleteTopics), control)
}

func TestRepeatedRequestsFailNoRun(t *testing.T) {
	for _, c := range []struct {
		args   string
		failed int64
		says   string
	}{
		{args: ""},
		{args: "--mode metadata --ops alter --alter-topics 3"},
		{args: "--mode metadata --ops create,delete", says: "4 of the creations and deletions"},
		{args: "--mode metadata --ops create,create", failed: 2},
		{args: "--mode metadata --ops create,delete,delete", failed: 2},
	} {
		t.Run(c.args, func(t *testing.T) {
			cl := newCluster(t)
			repeatRequests(t, cl)
			args := strings.Fields(c.args + " --concurrency 1 --messages 2")
			code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), args...)
			if (code == 0) != (c.failed == 0) || rep.Result.Failed != c.failed {
				t.Errorf("exit code %d, %+v, want %d failed: %s", code, rep.Result, c.failed, errOut)
			}
			if !strings.Contains(errOut, c.says) || strings.Contains(errOut, "could not") {
				t.Errorf("want %q and no failed cleanup: %s", c.says, errOut)
			}
			noLeftovers(t, cl)
		})
	}
}

// Kafka's brokers learn of a new topic after its creation was answered.
func TestRepeatedCreationOfANamedTopicAwaitsIt(t *testing.T) {
	cl := newCluster(t)
	repeatRequests(t, cl)
	hidden := false
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		req := kreq.(*kmsg.MetadataRequest)
		if hidden || len(req.Topics) == 0 || *req.Topics[0].Topic != "named" {
			return nil, nil, false
		}
		hidden = true
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		resp.Topics = []kmsg.MetadataResponseTopic{
			{Topic: req.Topics[0].Topic, ErrorCode: kerr.UnknownTopicOrPartition.Code},
		}
		return resp, nil, true
	})
	args := strings.Fields("--topic named --create-topic --messages 2")
	if code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), args...); code != 0 {
		t.Errorf("exit code %d: %s", code, errOut)
	}
}

func TestRunRemovesItsOwnTopicAndNoOther(t *testing.T) {
	const live, deleted = "chronik-bench-00000001-0-0", "chronik-bench-00000002"
	cluster := chroniktest.Start(t, chroniktest.Topic(live, 1), chroniktest.Topic(deleted, 1))
	meta, err := metaclient.OpenTarget("chronik-bench", metaclient.Target{Bootstrap: cluster.Addrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer meta.Close()
	ctx := t.Context()
	if _, err := meta.Admin().DeleteTopic(ctx, deleted); err != nil {
		t.Fatal(err)
	}

	app := &cli.App{Env: &cli.Env{Err: io.Discard}, Flags: cli.Flags{Timeout: time.Minute}}
	r := &run{o: &Options{Partitions: 1, Replication: -1}, app: app, meta: meta, id: 1,
		contact: metaclient.NewContact()}
	if err := r.reserveNames(ctx, func() uint64 { return r.id + 1 }); err != nil || r.id != 3 {
		t.Fatalf("the run has id %d, want the first unused one: %v", r.id, err)
	}
	if r.createdEarlier(live, kerr.TopicAlreadyExists) {
		t.Error("the run takes another run's topic for its own")
	}
	if err := r.prepareTopic(ctx); err != nil {
		t.Fatal(err)
	}
	if _, err := meta.Admin().DeleteTopic(ctx, r.topic); err != nil { // its response was lost
		t.Fatal(err)
	}
	r.removeTopic()

	trash, err := meta.Trash(ctx)
	if err != nil || len(trash.Topics) != 1 || trash.Topics[0].Name != deleted {
		t.Errorf("the trash has %+v, want only %s: %v", trash, deleted, err)
	}
}
