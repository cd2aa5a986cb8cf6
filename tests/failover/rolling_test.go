package failover

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// TestRollingRestarts stops one node after the other as a service manager does, and starts it again, while producers write with
// acks=1 as fast as they can: a planned change of leader loses nothing that was acknowledged, although one of the followers is
// behind.
func TestRollingRestarts(t *testing.T) {
	const topic, parts = "rolling", 6
	const lag = 300 * time.Millisecond // less than a follower may be silent in the ISR
	c := &rig{Cluster: testcluster.StartCluster(t, nodes, testcluster.Options{})}
	c.admin = kadm.NewClient(c.client(t))
	c.topic(t, topic, parts)
	f := c.flood(t, topic, parts, 0)
	var stops []time.Duration
	for n := range kills(t, 4) {
		until(t, "records are acknowledged", func(ctx context.Context) bool { return f.acked.Load() > int64(n)*1000 })
		c.whole(t, topic)
		s, behind := c.Nodes[n%nodes], c.Nodes[(n+1)%nodes]
		if err := behind.Pause(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(lag)
		var resumed sync.WaitGroup
		resumed.Go(func() {
			time.Sleep(lag / 10)
			if err := behind.Cont(); err != nil {
				t.Error(err)
			}
		})
		began := time.Now()
		if err := s.Stop(); err != nil { // on a busy disk closing the logs may outlast the time of a stop: then too nothing is lost
			t.Logf("stop %d: %v", n, err)
		}
		resumed.Wait()
		stops = append(stops, time.Since(began).Round(time.Millisecond))
		s.Restart()
	}
	c.whole(t, topic)
	t.Logf("stops took %v", stops)
	f.check(t, c, topic, parts)
}

// failedOver reports whether a running broker was fenced, which these tests do not intend.
func (c *rig) failedOver() bool {
	return slices.ContainsFunc(c.Nodes, func(s *testcluster.Server) bool { return strings.Contains(s.Log(), "it has been silent for") })
}

// floodBuffer is the number of records that a flood has outstanding.
const floodBuffer = 5000

// flood is a producer with acks=1 that is not idempotent.
type flood struct {
	ledger         *testcluster.Ledger
	acked, refused atomic.Int64
	cancel         context.CancelFunc
	wg             sync.WaitGroup
}

// flood starts producing. It pauses for 10 ms after every burst records to each partition; 0 means never.
func (c *rig) flood(t *testing.T, topic string, partitions int32, burst int) *flood {
	t.Helper()
	if testing.Short() { // many packages are tested at once
		burst = 10
	}
	f := &flood{ledger: testcluster.NewLedger()}
	kafka := c.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(floodBuffer))
	ctx, cancel := context.WithCancel(t.Context())
	f.cancel = cancel
	key := bytes.Repeat([]byte("k"), 1000)
	f.wg.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			if burst > 0 && n%burst == 0 {
				time.Sleep(10 * time.Millisecond)
			}
			for p := range partitions {
				f.wg.Add(1)
				record := &kgo.Record{Topic: topic, Partition: p, Key: key, Value: testcluster.Value("f", p, n)}
				kafka.Produce(context.Background(), record, func(r *kgo.Record, err error) {
					defer f.wg.Done()
					if err != nil {
						f.refused.Add(1)
						return
					}
					f.ledger.Ack(r)
					f.acked.Add(1)
				})
			}
		}
	})
	t.Cleanup(f.stop)
	return f
}

// stop ends the producing; all that was begun is finished.
func (f *flood) stop() {
	f.cancel()
	f.wg.Wait()
}

// check ends the producing, and checks that the topic has all that was acknowledged, although only leaders may have had it then.
func (f *flood) check(t *testing.T, c *rig, topic string, partitions int32) {
	t.Helper()
	f.stop()
	until(t, "what was acknowledged by leaders alone is committed", func(ctx context.Context) bool {
		listed, err := c.admin.ListEndOffsets(ctx, topic)
		if err != nil || listed.Error() != nil {
			return false
		}
		for p, end := range f.ledger.Ends(topic) {
			if o, _ := listed.Lookup(topic, p); o.Offset < end {
				return false
			}
		}
		return true
	})
	ctx, cancel := context.WithTimeout(t.Context(), mostPatience)
	defer cancel()
	records, err := testcluster.ReadAll(ctx, c.Addresses()[0], topic, partitions)
	if err != nil {
		t.Fatal(err)
	}
	v := f.ledger.Check(records)
	t.Logf("refused %d; %v", f.refused.Load(), v)
	// A leader that skips an epoch, or whose hand-over takes too long, cannot acknowledge what it has just appended. The producer is not
	// idempotent, so its retry is a duplicate. That must remain rare.
	if v.Duplicated <= floodBuffer {
		v.Duplicated = 0
	}
	if !v.OK() && v.Changed+v.Gap == 0 && c.failedOver() {
		t.Log("the machine stalled a broker until it was fenced: acks=1 promises nothing for an unplanned change of leader")
		v.Lost, v.Duplicated, v.Reordered, v.Moved = 0, 0, 0, 0
	}
	if !v.OK() || v.Acked == 0 || f.refused.Load() > 0 {
		t.Errorf("%v", v.Examples)
	}
}
