package source

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/uuid"
)

func wanted(cluster Cluster) FetchRequest {
	req := FetchRequest{MaxBytes: 1 << 20}
	for _, t := range cluster.Topics {
		for i, p := range t.Partitions {
			req.Partitions = append(req.Partitions, FetchPartition{Ref{t.Name, t.ID, int32(i)}, p.LeaderEpoch, 0, 1 << 20})
		}
	}
	return req
}

// summary has each partition's high watermark, with + for records, or the kind of its error.
func summary(resp FetchResponse) (text string) {
	for _, p := range resp.Partitions {
		switch text += fmt.Sprintf(" %s%d=", p.Topic, p.Partition); {
		case p.Err != nil:
			text += string(KindOf(p.Err))
		case len(p.Records) > 0:
			text += fmt.Sprint(p.HighWatermark, "+")
		default:
			text += fmt.Sprint(p.HighWatermark)
		}
	}
	return text
}

func TestFetchSession(t *testing.T) {
	for _, version := range []int16{12, 13} {
		ctx, fake := t.Context(), startFake(t)
		cl, c := writer(t, fake), open(t, Spec{Bootstrap: fake.ListenAddrs()}, Options{})
		req, f := wanted(must(c.AllTopics(ctx))), c.NewFetcher(0)
		if version == 12 {
			req.Partitions[0].TopicID = uuid.UUID{}
		}
		sent := make(chan string, 10)
		observe(fake, func(r kmsg.Request) {
			if r, ok := r.(*kmsg.FetchRequest); ok {
				n := 0
				for _, topic := range r.Topics {
					n += len(topic.Partitions)
				}
				if sent <- fmt.Sprintf("epoch %d +%d -%d", r.SessionEpoch, n, len(r.ForgottenTopics)); r.Version != version || r.IsolationLevel != 0 {
					t.Errorf("version %d, isolation %d", r.Version, r.IsolationLevel)
				}
			}
		})
		step := func(request, response string) {
			t.Helper()
			if got, asked := summary(must(f.Fetch(ctx, req))), <-sent; got != response || asked != request {
				t.Errorf("version %d: %q got%s; want %q and%s", version, asked, got, request, response)
			}
		}
		step("epoch 0 +4 -0", " a0=0 a1=0 b0=0 b1=0")
		write(t, cl, "a", 1)
		step("epoch 1 +0 -0", " a0=0 a1=1+ b0=0 b1=0")
		req.Partitions[1].Offset = 1
		step("epoch 2 +1 -0", " a0=0 a1=1 b0=0 b1=0")
		req.Partitions[2].Offset, req.Partitions = 9, req.Partitions[:3]
		step("epoch 3 +1 -1", " a0=0 a1=1 b0=out-of-range")
		req.Partitions[2].Offset = 0
		step("epoch 4 +1 -0", " a0=0 a1=1 b0=0")
		f.Close()
	}
}

func TestFetchAfterALostSessionAndThrottling(t *testing.T) {
	ctx, fake := t.Context(), startFake(t)
	c := open(t, Spec{Bootstrap: fake.ListenAddrs()}, Options{})
	req, f := wanted(must(c.AllTopics(ctx))), c.NewFetcher(0)
	must(f.Fetch(ctx, req))
	answerOnce(fake, kmsg.Fetch, func(r *kmsg.FetchResponse) { r.ErrorCode = kerr.FetchSessionIDNotFound.Code })
	if resp := must(f.Fetch(ctx, req)); len(resp.Partitions) != 4 || resp.Reconnected {
		t.Errorf("after a lost session: %+v", resp)
	}
	answerOnce(fake, kmsg.Fetch, func(r *kmsg.FetchResponse) { r.ThrottleMillis, r.SessionID = 30, f.session.id })
	began := time.Now()
	if resp := must(f.Fetch(ctx, req)); len(resp.Partitions) != 0 || resp.Throttle != 30*time.Millisecond {
		t.Errorf("a throttled response must not say that nothing has changed: %+v", resp)
	}
	if resp := must(f.Fetch(ctx, req)); len(resp.Partitions) != 4 || time.Since(began) < 30*time.Millisecond {
		t.Errorf("after %s: %+v", time.Since(began), resp)
	}
}

func TestFetchReportsNewConnectionsAndOtherClusters(t *testing.T) {
	ctx, fake, other, n := t.Context(), startFake(t), startFake(t, kfake.ClusterID("other")), new(network)
	c := open(t, Spec{Bootstrap: fake.ListenAddrs()}, Options{Dial: n.dial})
	req, f := wanted(must(c.AllTopics(ctx))), c.NewFetcher(0)
	// A cut fails at most one fetch for each of the fetcher's two connections.
	fetch := func() (resp FetchResponse, err error) {
		for range 3 {
			if resp, err = f.Fetch(ctx, req); KindOf(err) != Unreachable {
				break
			}
		}
		return resp, err
	}
	for i, want := range []bool{true, false, true, false} {
		if i == 2 {
			n.cut(nil)
		}
		if resp := must(fetch()); resp.Reconnected != want {
			t.Errorf("fetch %d: Reconnected is %t", i, resp.Reconnected)
		}
	}
	n.cut(map[string]string{fake.ListenAddrs()[0]: other.ListenAddrs()[0]})
	for range 2 {
		_, err := fetch()
		wantKind(t, err, Differs, "belongs to cluster other")
	}
	c.Close()
	_, err := f.Fetch(ctx, req)
	wantKind(t, err, Unreachable, "closed on this side")
}
