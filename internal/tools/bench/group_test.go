package bench

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// groupCluster returns a cluster with a short heartbeat interval. No run may change its settings.
func groupCluster(t *testing.T) *kfake.Cluster {
	t.Helper()
	cl := newCluster(t, kfake.BrokerConfigs(map[string]string{"group.consumer.heartbeat.interval.ms": "50", "group.share.heartbeat.interval.ms": "50"}))
	cl.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(kmsg.Request) (kmsg.Response, error, bool) {
		t.Error("a setting was changed")
		return nil, nil, false
	})
	return cl
}

func noGroups(t *testing.T, cl *kfake.Cluster) {
	t.Helper()
	noLeftovers(t, cl)
	c, err := metaclient.OpenTarget("chronik-bench", metaclient.Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if groups, err := c.ListGroups(t.Context()); err != nil || len(groups) > 0 {
		t.Errorf("groups that were not removed: %v, %v", groups, err)
	}
}

func TestGroupsReceiveEveryRecord(t *testing.T) {
	t.Parallel()
	for _, protocol := range metaclient.GroupTypeNames() {
		for _, mode := range []string{modeConsume, modeQueue} {
			t.Run(protocol+"/"+mode, func(t *testing.T) {
				t.Parallel()
				cl, consumers := groupCluster(t), "2"
				if protocol == "classic" { // the first member would notice a second one only after 3 s
					consumers = "1"
				}
				code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", mode, "--group-protocol", protocol, "--consumers", consumers,
					"--messages", "300", "--partitions", "4")
				want := Integrity{Verified: true, Acknowledged: 300, Read: 300}
				if code != 0 || rep.Integrity != want || rep.Result.Records != 300 || rep.Group == nil || rep.Load.GroupProtocol != protocol {
					t.Fatalf("exit code %d, %+v, %+v\n%s", code, rep.Integrity, rep.Result, errOut)
				}
				if (rep.Latency != nil) != (mode == modeQueue) {
					t.Errorf("latency: %+v", rep.Latency)
				}
				noGroups(t, cl)
			})
		}
	}
}

func TestRecordsThatAGroupNeverGetsAreLost(t *testing.T) {
	t.Parallel()
	cl := groupCluster(t)
	cl.ControlKey(int16(kmsg.AlterShareGroupOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		req.(*kmsg.AlterShareGroupOffsetsRequest).Topics[0].Partitions[0].StartOffset = 7
		return nil, nil, false
	})
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "consume", "--group-protocol", "share", "--messages", "50", "--partitions", "1",
		"--delivery-timeout", "2s")
	if code != cli.ExitFailed || rep.Integrity.Lost != 7 {
		t.Errorf("exit code %d, %+v\n%s", code, rep.Integrity, errOut)
	}
}

// Kafka's coordinator may learn of a new topic later than its leaders.
func TestGroupWaitsUntilTheCoordinatorKnowsTheTopic(t *testing.T) {
	t.Parallel()
	cl := groupCluster(t)
	cl.ControlKey(int16(kmsg.AlterShareGroupOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.AlterShareGroupOffsetsResponse)
		resp.ErrorCode = kerr.UnknownTopicOrPartition.Code
		return resp, nil, true
	})
	if code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "queue", "--messages", "10"); code != 0 || rep.Integrity.Read != 10 {
		t.Errorf("exit code %d, %+v\n%s", code, rep.Integrity, errOut)
	}
}

func TestBacklogSeesEveryKindOfDamage(t *testing.T) {
	b := newBacklog([]int64{10})
	for _, offset := range []int64{10, 11, 13, 14} {
		b.want(&kgo.Record{Offset: offset})
	}
	corrupt := make([]byte, headerSize)
	stamp(corrupt, 1, 0, 0, 0)
	corrupt[headerSize-1]++
	for _, rec := range []*kgo.Record{{Offset: 9}, {Offset: 11}, {Offset: 10}, {Offset: 11}, {Offset: 13, Value: corrupt}, {Offset: 15}, {Partition: 1}} {
		b.take(rec)
	}
	if got, want := b.finish(), (Integrity{Verified: true, Acknowledged: 4, Read: 4, Lost: 1, Duplicated: 1, Reordered: 1, Corrupt: 1}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

func TestOnlyADisturbedGroupMayGetRecordsAgain(t *testing.T) {
	for _, disturbed := range []bool{false, true} {
		g, rep := &groupReaders{run: &run{o: &Options{Protocol: metaclient.ShareGroup}}}, &Report{}
		g.disturbed.Store(disturbed)
		g.report(rep, Integrity{Verified: true, Duplicated: 3, Reordered: 1}, true)
		if rep.damaged() == disturbed || rep.Group.Redelivered+rep.Integrity.Duplicated != 3 {
			t.Errorf("disturbed %v: %+v, %+v", disturbed, rep.Group, rep.Integrity)
		}
	}
}

func TestRebalanceEndsWhenTheGroupIsStable(t *testing.T) {
	t.Parallel()
	for _, protocol := range metaclient.GroupTypeNames() {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			cl := groupCluster(t)
			code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "rebalance", "--group-protocol", protocol, "--consumers", "5", "--duration", "1m")
			if b := rep.Rebalance; code != 0 || b == nil || b.StableMs <= 0 || b.TwoOwners > 0 || rep.Result.Seconds >= 60 {
				t.Fatalf("exit code %d, %+v, %+v\n%s", code, b, rep.Result, errOut)
			}
			noGroups(t, cl)
		})
	}
}

func TestRebalanceEndsWhenAMemberIsRefused(t *testing.T) {
	t.Parallel()
	cl := groupCluster(t)
	cl.ControlKey(int16(kmsg.ConsumerGroupHeartbeat), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return resp, nil, true
	})
	if code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "rebalance", "--duration", "1m"); code != cli.ExitDenied {
		t.Errorf("exit code %d\n%s", code, errOut)
	}
	noGroups(t, cl)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestViewOfARebalance(t *testing.T) {
	const milli = 1e6
	v := newGroupView(metaclient.ConsumerGroup, 2, 4, newRecorder(&window{}, false))
	v.assigned(0, 1, []int32{0, 1, 2, 3}, 1*milli)
	v.assigned(1, 1, nil, 2*milli) // one epoch, and every partition has an owner, but the second member still waits
	v.assigned(1, 2, []int32{2, 3}, 3*milli)
	v.assigned(0, 1, []int32{0, 1}, 4*milli)
	if isClosed(v.stable) {
		t.Fatal("stable too early")
	}
	v.assigned(0, 2, []int32{0, 1}, 5*milli)
	v.succeeded(0, kindCommit, 1, 5*milli, 7*milli)
	v.succeeded(1, kindCommit, 1, 5*milli, 8*milli)

	f := &fault{}
	v.faulted(1, f)
	f.done.Store(10 * milli)
	v.assigned(1, 0, nil, 20*milli) // fenced, and back with the same partitions
	v.assigned(1, 3, []int32{2, 3}, 21*milli)
	v.succeeded(0, kindCommit, 2, 20*milli, 27*milli)
	v.succeeded(0, kindHeartbeat, 2, 27*milli, 28*milli)
	v.succeeded(1, kindHeartbeat, 2, 20*milli, 38*milli)
	if isClosed(v.moved) || v.result(0, 39*milli).Pause.Recovered {
		t.Fatal("recovered before each member has committed")
	}
	v.succeeded(1, kindCommit, 2, 39*milli, 40*milli)
	got := v.result(1*milli, 40*milli)
	if want := (Pause{Node: 1, PauseMs: 30, BeforeMs: 3, Changed: 1, Recovered: true}); *got.Pause != want || !isClosed(v.moved) {
		t.Errorf("%+v, want %+v", *got.Pause, want)
	}
	rep := &Report{Rebalance: got}
	if got.StableMs != 4 || got.TwoOwners != 2 || got.Revoked != 2 || !rep.damaged() {
		t.Errorf("%+v", got)
	}
}

func TestFlagsOfGroups(t *testing.T) {
	cl := newCluster(t)
	for args, want := range map[string]string{
		"--group-protocol share":                          "needs --mode",
		"--mode consume --consumers 2":                    "needs a group",
		"--mode queue --group-protocol streams":           "must be classic",
		"--mode queue --consumers 0":                      "must be from 1",
		"--mode queue --async":                            "measures latency",
		"--mode queue --fault true":                       "need --mode failover",
		"--mode consume --group-protocol share --fan-out": "no effect",
		"--mode rebalance --rate 5":                       "no effect",
		"--mode rebalance --repair true":                  "needs --fault",
	} {
		if code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields(args)...); code != cli.ExitUsage || !strings.Contains(errOut, want) {
			t.Errorf("%s: exit code %d, %s", args, code, errOut)
		}
	}
}
