package kafkaserver

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// setRetention sets retention.ms of topic t. With padding, the request is too large for a batch.
func setRetention(value string, padded bool) *kmsg.IncrementalAlterConfigsRequest {
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "retention.ms", Value: &value}}}}
	if padded {
		req.UnknownTags.Set(99, make([]byte, changesBytes))
	}
	return req
}

// pipelineValues sends a change for each value, and returns a function that reads their error codes.
func pipelineValues(c *client, padded bool, values ...string) (codes func() []int16) {
	var frames []byte
	first := c.corr + 1
	for _, v := range values {
		frames = append(frames, c.frame(1, setRetention(v, padded))...)
	}
	c.send(frames)
	return func() (codes []int16) {
		for i := range values {
			resp, _ := c.answer(1, setRetention("", false), first+int32(i))
			codes = append(codes, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
		}
		return codes
	}
}

func counting(n int) (values []string) {
	for i := range n {
		values = append(values, strconv.Itoa(i+1))
	}
	return values
}

// wantValues checks the values of retention.ms in a node's metadata log.
func (n *trioNode) wantValues(want ...string) {
	t := n.trio.t
	t.Helper()
	entries, _, err := n.meta.ReadEntries(0, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		if e.Type != metalog.EntryEvent {
			continue
		}
		ev, err := metadata.DecodeEvent(e.Payload)
		if err != nil {
			t.Fatal(err)
		}
		if c, ok := ev.(*metadata.ConfigChanged); ok && c.Name == "t" {
			got = append(got, c.Set["retention.ms"])
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("the log has %v, want %v", got, want)
	}
}

// delayCalls makes the i-th call of a method wait for delay(i) on its way to this node. The caller's giving up does not stop it.
func (n *trioNode) delayCalls(method peer.Method, delay func(i int64) time.Duration) {
	handler, _ := n.handlers.Load(method)
	var calls atomic.Int64
	n.Handle(method, func(ctx context.Context, from *peer.Hello, payload []byte) (response []byte, err error) {
		done, by := make(chan []byte, 1), delay(calls.Add(1)-1)
		go func() {
			time.Sleep(by)
			b, _ := handler.(peer.CallHandler)(n.trio.t.Context(), from, payload) // a failure leaves a malformed response
			done <- b
		}()
		select {
		case b := <-done:
			return b, nil
		case <-ctx.Done():
			return nil, peer.ErrUnknown
		}
	})
}

func firstBy(d time.Duration) func(int64) time.Duration {
	return func(i int64) time.Duration { return d * time.Duration(max(1-i, 0)) }
}

func trioWithTopic(t *testing.T, version int32) *trio {
	tr := newTrioAt(t, version, [3]map[string]string{})
	tr.dial(1).ask(7, createRequest("t", 1, 1))
	return tr
}

// Changes of one connection share calls. They keep their order although calls overtake each other, and a refused one stops no other.
func TestStreamedChangesShareCalls(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := trioWithTopic(t, metadata.LatestVersion)
		tr.nodes[0].delayCalls(peer.MethodBatch, func(i int64) time.Duration { return time.Duration(10-i%4*3) * time.Millisecond })
		values := counting(300)
		values[150] = "soon"
		for i, c := range pipelineValues(tr.dial(2), false, values...)() {
			if (c != 0) != (i == 150) {
				t.Errorf("change %d: %s", i, code(c))
			}
		}
		tr.nodes[1].wantValues(slices.Delete(values, 150, 151)...)
		if n := tr.nodes[1].forwards.Load(); n > 30 {
			t.Errorf("%d calls for 300 changes", n)
		}
	})
}

// A controller of an earlier release gets one request at a time, with the only method that it knows.
func TestChangesAreForwardedSinglyBeforeFinalizing(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := trioWithTopic(t, metadata.OrderingVersion-1)
		tr.nodes[0].handlers.Delete(peer.MethodBatch)
		tr.nodes[0].handlers.Delete(peer.MethodOrdered)
		tr.nodes[0].delayCalls(peer.MethodForward, firstBy(time.Second))
		pipelineValues(tr.dial(2), false, counting(10)...)()
		tr.nodes[1].wantValues(counting(10)...)
	})
}

// Changes that wait for a controller are executed in order by the next one, be it this node or another.
func TestStreamedChangesWaitForAController(t *testing.T) {
	for next := int32(2); next <= 3; next++ {
		virtual(t, func(t *testing.T) {
			tr := trioWithTopic(t, metadata.LatestVersion)
			tr.nodes[0].off.Store(true)
			codes := pipelineValues(tr.dial(2), false, counting(100)...)
			time.Sleep(time.Second)
			tr.lead(next, 2)
			if codes := codes(); slices.Max(codes) != 0 {
				t.Errorf("codes %v", codes)
			}
			tr.nodes[1].wantValues(counting(100)...)
		})
	}
}

// A request that has timed out on its way does not take effect after the next one, whether they are batched or sent alone (O2, O4).
func TestLateChangeIsRefused(t *testing.T) {
	for _, alone := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		virtual(t, func(t *testing.T) {
			tr := trioWithTopic(t, metadata.LatestVersion)
			method := peer.MethodBatch
			if alone[0] {
				method = peer.MethodOrdered
			}
			tr.nodes[0].delayCalls(method, firstBy(controllerWait+time.Second))
			c := tr.dial(2)
			codes := append(pipelineValues(c, alone[0], "1")(), pipelineValues(c, alone[1], "2")()...)
			if !slices.Equal(codes, []int16{kerr.RequestTimedOut.Code, 0}) {
				t.Errorf("sent alone %v: codes %v", alone, codes)
			}
			time.Sleep(2 * time.Second)
			tr.nodes[0].wantValues("2")
		})
	}
}

// A request that reaches its node when that has become the controller again does not take effect after later ones (O1).
func TestChangeOfAnEarlierTermIsRefused(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := trioWithTopic(t, metadata.LatestVersion)
		tr.nodes[0].delayCalls(peer.MethodBatch, firstBy(3*time.Second))
		c := tr.dial(2)
		first := pipelineValues(c, false, "1")
		time.Sleep(100 * time.Millisecond)
		tr.lead(3, 2)
		if codes := append(first(), pipelineValues(c, false, "2")()...); !slices.Equal(codes, []int16{kerr.RequestTimedOut.Code, 0}) {
			t.Errorf("codes %v", codes)
		}
		tr.lead(1, 3)
		time.Sleep(4 * time.Second)
		tr.nodes[0].wantValues("2")
	})
}

// The changes that a client leaves behind are dropped with its connection.
func TestStreamOfAGoneClientEnds(t *testing.T) {
	virtual(t, func(t *testing.T) {
		tr := trioWithTopic(t, metadata.LatestVersion)
		tr.nodes[0].off.Store(true)
		c := tr.dial(2)
		pipelineValues(c, false, counting(20)...)
		synctest.Wait()
		_ = c.c.Close()
		time.Sleep(lingerOnClose + time.Second)
		tr.nodes[0].off.Store(false)
		pipelineValues(tr.dial(2), false, "21")()
		tr.nodes[0].wantValues("21")
	})
}
