package bench

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func adminOf(t *testing.T, cl *kfake.Cluster) *kadm.Client {
	t.Helper()
	kc, err := kgo.NewClient(kgo.SeedBrokers(cl.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(kc.Close)
	return kadm.NewClient(kc)
}

func TestVerifySurvivesClosedConnections(t *testing.T) {
	cl := newCluster(t, kfake.SeedTopics(1, "perf"))
	var once sync.Once
	var toClose atomic.Int64
	cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		once.Do(func() { toClose.Store(6) })
		return nil, nil, false
	})
	cl.ControlKey(int16(kmsg.ListOffsets), func(kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if toClose.Add(-1) >= 0 {
			return nil, errors.New("restarted"), true
		}
		return nil, nil, false
	})
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields("--topic perf --messages 200 --warmup 0 --concurrency 4 --verify")...)
	if code != cli.ExitOK || rep.Integrity.Read != 200 || toClose.Load() >= 0 {
		t.Errorf("exit code %d, %+v, %q", code, rep.Integrity, errOut)
	}
}

func TestDeletedRecordsAreNotCalledLost(t *testing.T) {
	cl := newCluster(t, kfake.SeedTopics(1, "perf"))
	admin := adminOf(t, cl)
	var produced atomic.Int64
	cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		if produced.Add(1) == 10 {
			cl.SleepControl(func() {
				var before kadm.Offsets
				before.AddOffset("perf", 0, 5, -1)
				if _, err := admin.DeleteRecords(t.Context(), before); err != nil {
					t.Error(err)
				}
			})
		}
		return nil, nil, false
	})
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields("--topic perf --messages 20 --warmup 0 --concurrency 1 --verify")...)
	if code != cli.ExitFailed || rep.Integrity.Lost != 0 || !strings.Contains(errOut, "has deleted 5 records of perf") {
		t.Errorf("exit code %d, %+v, %q", code, rep.Integrity, errOut)
	}
}
