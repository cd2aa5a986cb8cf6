package nemesis

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// counter raises retention.ms of its topic by one with each request, and has 64 requests in flight on its connection.
type counter struct {
	topic, address string
	sent           int64
	codes          map[int64]int16 // of the values that were answered
	acked          atomic.Int64
}

// run counts until ctx is done, and connects again when its node was killed.
func (c *counter) run(ctx context.Context) {
	for pause.For(ctx, 10*time.Millisecond) == nil {
		if conn, err := net.Dial("tcp", c.address); err == nil {
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			_ = c.count(conn) // the connection has ended
			stop()
			_ = conn.Close()
		}
	}
}

func (c *counter) count(conn net.Conn) error {
	formatter := kmsg.NewRequestFormatter()
	for value := c.sent + 1; ; value++ {
		for c.sent < value+63 {
			c.sent++
			req := (&op{key: c.topic, kind: alter, value: c.sent}).request()
			if _, err := conn.Write(formatter.AppendRequest(nil, req, 0)); err != nil {
				return err
			}
		}
		var size uint32
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return err
		}
		frame, resp := make([]byte, size), kmsg.NewPtrIncrementalAlterConfigsResponse()
		if _, err := io.ReadFull(conn, frame); err != nil {
			return err
		}
		if err := resp.ReadFrom(frame[4:]); err != nil {
			return err
		}
		if c.codes[value] = resp.Resources[0].ErrorCode; c.codes[value] == 0 {
			c.acked.Add(1)
		}
	}
}

// check compares the responses with the values in the metadata log.
func (c *counter) check(t *testing.T, logged []int64) {
	has := map[int64]bool{}
	for i, v := range logged {
		if has[v] = true; i > 0 && v <= logged[i-1] {
			t.Fatalf("%s: value %d follows %d in the metadata log", c.topic, v, logged[i-1])
		}
	}
	failed := map[int16]int{}
	for v, code := range c.codes {
		if code != kerr.RequestTimedOut.Code && has[v] != (code == 0) {
			t.Fatalf("%s: value %d has error code %d; in the metadata log: %v", c.topic, v, code, has[v])
		}
		failed[code]++
	}
	t.Logf("%s: %d sent, %d in the log; responses by error code: %v", c.topic, c.sent, len(logged), failed)
}

// loggedValues returns the values of retention.ms by topic, from the metadata log up to an offset.
func loggedValues(ctx context.Context, t *testing.T, address string, last int64) map[string][]int64 {
	k, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(metadata.MetadataTopic))
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	values := map[string][]int64{}
	for offset := int64(-1); offset < last; {
		fetches := k.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			offset = r.Offset
			ev, _ := metadata.DecodeEvent(r.Value) // other entries are no events
			if c, ok := ev.(*metadata.ConfigChanged); ok && c.Resource == metadata.ResourceTopic {
				v, _ := strconv.ParseInt(c.Set["retention.ms"], 10, 64) // 0 breaks the order
				values[c.Name] = append(values[c.Name], v)
			}
		}
	}
	return values
}

// awaitAcks waits until each counter has had more changes acknowledged than it can have in flight.
func awaitAcks(ctx context.Context, t *testing.T, counters ...*counter) {
	for _, c := range counters {
		enough := c.acked.Load() + 200
		if !poll.Reached(ctx, 10*time.Minute, func() bool { return c.acked.Load() >= enough }) {
			t.Fatalf("%s makes no progress", c.topic)
		}
	}
}

// Pipelined changes through all nodes keep their order while one controller after the other is killed or paused. CHRONIK_NEMESIS_KILLS
// sets the number of faults.
func TestPipelinedChangesAcrossControllers(t *testing.T) {
	faults := uint64(6)
	if testing.Short() {
		faults = 1
	}
	faults = number(t, "CHRONIK_NEMESIS_KILLS", faults)
	ctx, cancel := context.WithTimeout(t.Context(), time.Duration(faults+1)*time.Minute)
	defer cancel()
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	o, err := NewObserver(c.Addresses())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(o.Close)
	load, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	var counters []*counter
	for node, address := range c.Addresses() {
		k := &counter{topic: fmt.Sprint("counter-", node), address: address, codes: map[int64]int16{}}
		createTopic(ctx, t, &stream{topic: k.topic, kafka: openStream(t, address)})
		counters = append(counters, k)
		wg.Go(func() { k.run(load) })
	}
	for i := range faults {
		awaitAcks(ctx, t, counters...)
		leader, err := o.AwaitAll(ctx, time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		victim, others := c.Nodes[leader-1], []*counter{counters[leader%3], counters[(leader+1)%3]}
		if i%2 == 0 {
			victim.Kill()
			awaitAcks(ctx, t, others...)
			victim.Restart()
			continue
		}
		if err := victim.Pause(); err != nil {
			t.Fatal(err)
		}
		awaitAcks(ctx, t, others...)
		if err := victim.Cont(); err != nil {
			t.Fatal(err)
		}
	}
	awaitAcks(ctx, t, counters...)
	stop()
	wg.Wait()
	images, err := o.Settle(ctx, 100*time.Millisecond)
	if err != nil {
		t.Fatal(err)
	}
	logged := loggedValues(ctx, t, c.Nodes[0].Kafka, images[0].Offset())
	for _, k := range counters {
		k.check(t, logged[k.topic])
	}
}
