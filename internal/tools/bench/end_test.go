package bench

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// TestRunEndsWithItsCluster checks that a run whose cluster or topic is gone ends early, or soon after its time, and reports the reason.
func TestRunEndsWithItsCluster(t *testing.T) {
	// hangUp closes connections after the broker has read a request, so that the client does not know whether its records were written.
	// The first requests are answered.
	hangUp := func(cl *kfake.Cluster) {
		answered := 0
		cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
			cl.KeepControl()
			if answered++; answered <= 4 {
				return nil, nil, false
			}
			return nil, errors.New("hang up"), true
		})
	}
	// later causes a fault some time after the load has begun.
	later := func(fault func(*kfake.Cluster)) func(*kfake.Cluster) {
		return func(cl *kfake.Cluster) {
			var once sync.Once
			cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
				once.Do(func() { time.AfterFunc(500*time.Millisecond, func() { fault(cl) }) })
				return nil, nil, false
			})
		}
	}
	remove := func(cl *kfake.Cluster) {
		kc, err := kgo.NewClient(kgo.SeedBrokers(cl.ListenAddrs()...))
		if err != nil {
			t.Error(err)
			return
		}
		defer kc.Close()
		if _, err := kadm.NewClient(kc).DeleteTopic(context.Background(), "perf"); err != nil {
			t.Error(err)
		}
	}
	for _, c := range []struct {
		name, args string
		fault      func(*kfake.Cluster)
		code       int
		says       string
	}{
		{"topic deleted, closed loop", "--duration 60s --concurrency 4", later(remove), cli.ExitFailed, "topic perf is gone"},
		{"topic deleted, reading back", "--duration 60s --rate 500 --verify", later(remove), cli.ExitFailed, "acknowledged records: topic perf is gone"},
		{"no acknowledgements", "--duration 2s --concurrency 4 --delivery-timeout 1s", hangUp, cli.ExitPartial, ""},
		{"no acknowledgements, end to end", "--duration 2s --mode e2e --rate 100 --delivery-timeout 1s", hangUp, cli.ExitPartial, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl := newCluster(t, kfake.SeedTopics(2, "perf"))
			c.fault(cl)
			begin := time.Now()
			code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), append(strings.Fields(c.args), "--topic", "perf", "--warmup", "0")...)
			endedEarly(t, begin, 25*time.Second)
			if code != c.code || !strings.Contains(errOut, c.says) {
				t.Errorf("exit code %d, %q; want %d, %q", code, errOut, c.code, c.says)
			}
		})
	}
}

// TestPrefillEndsWithItsCluster checks that writing the records for mode consume stops at the first record that fails.
func TestPrefillEndsWithItsCluster(t *testing.T) {
	cl := newCluster(t)
	cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		return nil, errors.New("hang up"), true
	})
	code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(),
		strings.Fields("--mode consume --delivery-timeout 1s --messages 500000 --max-outstanding 100")...)
	if code == cli.ExitOK || !strings.Contains(errOut, "write the records to read") {
		t.Errorf("exit code %d, %q", code, errOut)
	}
}

// answerOffsets makes the cluster answer ListOffsets with an error for the given number of requests.
func answerOffsets(cl *kfake.Cluster, code int16, times int) {
	cl.ControlKey(int16(kmsg.ListOffsets), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		if times--; times < 0 {
			return nil, nil, false
		}
		cl.KeepControl()
		req := kreq.(*kmsg.ListOffsetsRequest)
		resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
		for _, t := range req.Topics {
			rt := kmsg.NewListOffsetsResponseTopic()
			rt.Topic = t.Topic
			for _, p := range t.Partitions {
				rp := kmsg.NewListOffsetsResponseTopicPartition()
				rp.Partition, rp.ErrorCode = p.Partition, code
				rt.Partitions = append(rt.Partitions, rp)
			}
			resp.Topics = append(resp.Topics, rt)
		}
		return resp, nil, true
	})
}

// TestVerifyWaitsForANewLeader checks that verification retries while a new leader cannot return offsets because its followers lag.
func TestVerifyWaitsForANewLeader(t *testing.T) {
	cl := newCluster(t, kfake.SeedTopics(1, "perf"))
	var once sync.Once
	cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		once.Do(func() { answerOffsets(cl, kerr.OffsetNotAvailable.Code, 5) }) // applies when the verification starts
		return nil, nil, false
	})
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(),
		strings.Fields("--topic perf --messages 200 --warmup 0 --concurrency 4 --verify")...)
	if code != cli.ExitOK || !rep.Integrity.Verified || rep.Integrity.Read == 0 {
		t.Errorf("exit code %d, %+v, %q", code, rep.Integrity, errOut)
	}
}

// Records acknowledged with acks=1 become readable when the in-sync replicas have them, which may be after the load.
func TestVerifyWaitsForReplicas(t *testing.T) { testVerifyWaits(t, "1") }

// With acks=0, the records may not even have been read from the sockets.
func TestVerifyWaitsForRecordsWithoutAcks(t *testing.T) { testVerifyWaits(t, "0") }

func testVerifyWaits(t *testing.T, acks string) {
	cl := newCluster(t, kfake.SeedTopics(1, "perf"))
	var produced atomic.Bool
	cl.ControlKey(int16(kmsg.Produce), func(kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		produced.Store(true)
		return nil, nil, false
	})
	behind := 3
	cl.ControlKey(int16(kmsg.ListOffsets), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if !produced.Load() || behind == 0 {
			return nil, nil, false
		}
		behind--
		resp := kreq.ResponseKind().(*kmsg.ListOffsetsResponse)
		rt, rp := kmsg.NewListOffsetsResponseTopic(), kmsg.NewListOffsetsResponseTopicPartition()
		rt.Topic, rp.Offset, rp.LeaderEpoch = "perf", 1, 0
		rt.Partitions = append(rt.Partitions, rp)
		resp.Topics = append(resp.Topics, rt)
		return resp, nil, true
	})
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(),
		strings.Fields("--topic perf --messages 50 --warmup 0 --concurrency 4 --verify --acks "+acks)...)
	if code != cli.ExitOK || rep.Integrity.Read != 50 || behind != 0 {
		t.Errorf("exit code %d, %+v, %d stale answers not asked for, %q", code, rep.Integrity, behind, errOut)
	}
}
