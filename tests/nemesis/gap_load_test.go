package nemesis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	gapPartitions  = 12
	gapReplicas    = 3
	gapRest        = 10 * time.Millisecond   // between an acknowledgement and the next record of the partition
	gapMetadataAge = 5500 * time.Millisecond // a bit more than franz-go's minimum age of metadata
	gapClientLog   = 64 << 10                // bytes of the client's log to keep
)

// impatient are the settings of a client that times out after 0.3 seconds and then requests metadata without delay.
var impatient = []kgo.Opt{kgo.ProduceRequestTimeout(100 * time.Millisecond), kgo.RequestTimeoutOverhead(200 * time.Millisecond),
	kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}

// gapLoad writes continuously to every partition of a topic with acks=all and idempotence, with one record in flight in each, through one
// client. The measured client has default settings, except for the addresses and a manual partitioner. In tests that suspend brokers an
// impatient client writes to another topic.
type gapLoad struct {
	t      *testing.T
	topic  string
	kafka  *kgo.Client
	other  *kgo.Client // sends admin requests, so that the measured client does not learn from their responses
	admin  *kadm.Client
	ledger *testcluster.Ledger
	all    *Progress
	each   [gapPartitions]*Progress
	failed atomic.Int64
	log    *clientLog
	asked  metadataAge
	cancel context.CancelFunc
	done   sync.WaitGroup
}

// newGapLoad creates the topic and a client.
func newGapLoad(t *testing.T, addresses []string, topic string, settings ...kgo.Opt) *gapLoad {
	t.Helper()
	l := &gapLoad{t: t, topic: topic, ledger: testcluster.NewLedger(), all: NewProgress(), log: &clientLog{}}
	for p := range l.each {
		l.each[p] = NewProgress()
	}
	var err error
	l.kafka, err = kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(addresses...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.WithLogger(l.log),
		kgo.WithHooks(&l.asked)}, settings...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.kafka.Close)
	if l.other, err = kgo.NewClient(kgo.SeedBrokers(addresses...)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.other.Close)
	l.admin = kadm.NewClient(l.other)
	created, err := l.admin.CreateTopic(context.Background(), gapPartitions, gapReplicas, nil, topic)
	if err = errors.Join(err, created.Err); err != nil {
		t.Fatal(err)
	}
	return l
}

// start starts to write.
func (l *gapLoad) start() {
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	for p := range l.each {
		l.done.Go(func() { l.write(ctx, int32(p)) })
	}
}

// stop stops the load after all records in flight are acknowledged.
func (l *gapLoad) stop() {
	l.cancel()
	l.done.Wait()
}

func (l *gapLoad) write(ctx context.Context, p int32) {
	for n := 0; ctx.Err() == nil; n++ {
		asked := time.Now()
		r := &kgo.Record{Topic: l.topic, Partition: p, Value: testcluster.Value("gap", p, n)}
		if err := l.kafka.ProduceSync(context.Background(), r).FirstErr(); err != nil {
			l.failed.Add(1)
			l.t.Errorf("record %d of partition %d was rejected: %v", n, p, err)
			return
		}
		l.ledger.Ack(r)
		l.each[p].Ack(asked)
		l.all.Ack(asked)
		_ = pause.For(ctx, gapRest) // the loop condition handles the error
	}
}

// leaders returns the leaders of the partitions, whether all replicas are in sync, and whether the preferred leaders lead.
func (l *gapLoad) leaders(ctx context.Context) (leaders []int32, whole, preferred bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest() // not through kadm, which may return metadata that is seconds old
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &l.topic
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(ctx, l.other)
	if err != nil {
		return nil, false, false, err
	}
	parts := resp.Topics[0].Partitions
	slices.SortFunc(parts, func(a, b kmsg.MetadataResponseTopicPartition) int { return int(a.Partition - b.Partition) })
	whole, preferred = len(parts) == gapPartitions, true
	for _, p := range parts {
		leaders = append(leaders, p.Leader)
		whole = whole && len(p.ISR) == gapReplicas && p.Leader >= 0
		preferred = preferred && p.Leader == p.Replicas[0]
	}
	return leaders, whole, preferred, nil
}

// settle waits until all replicas are in sync and the preferred leaders lead, and returns the leaders.
func (l *gapLoad) settle(ctx context.Context) (leaders []int32, err error) {
	err = poll.Retry(ctx, func() (err error) {
		var whole, preferred bool
		if leaders, whole, preferred, err = l.leaders(ctx); err == nil && whole && preferred {
			return nil
		}
		if err == nil && whole {
			_, err = l.admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, l.partitions()) // the next attempt checks the result
		}
		return errors.Join(err, fmt.Errorf("replicas not in sync or not led by the preferred leaders: leaders %v, in sync %v", leaders, whole))
	})
	return leaders, err
}

// awaitWhole waits until all replicas are in sync, as an operator does during a rolling restart.
func (l *gapLoad) awaitWhole(ctx context.Context, t *testing.T) {
	t.Helper()
	if err := poll.Retry(ctx, func() error {
		_, whole, _, err := l.leaders(ctx)
		if err == nil && !whole {
			err = errors.New("not all replicas in sync")
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func (l *gapLoad) partitions() kadm.TopicsSet {
	s := kadm.TopicsSet{}
	for p := range l.each {
		s.Add(l.topic, int32(p))
	}
	return s
}

// awaitAll waits until every partition has acknowledged a record that was sent after a time.
func (l *gapLoad) awaitAll(ctx context.Context, after time.Time) error {
	for p, progress := range l.each {
		if _, err := progress.AwaitAsked(ctx, after); err != nil {
			return fmt.Errorf("partition %d: %w", p, err)
		}
	}
	return nil
}

// gaps returns the longest times without an acknowledgement between two times.
func (l *gapLoad) gaps(from, to time.Time, victims []int32, leaders []int32) gaps {
	g := gaps{overall: l.all.LongestGap(from, to)}
	for p, progress := range l.each {
		d, began := progress.Gap(from, to)
		if d > g.worst {
			g.worst, g.after = d, began.Sub(from)
		}
		if slices.Contains(victims, leaders[p]) {
			g.led = max(g.led, d)
		} else {
			g.others = max(g.others, d)
		}
	}
	return g
}

// forget drops the times of old acknowledgements.
func (l *gapLoad) forget() {
	for _, p := range append(l.each[:], l.all) {
		p.Forget(time.Now().Add(-5 * time.Second))
	}
}

// gaps contains the longest times without an acknowledgement around one fault.
type gaps struct {
	worst   time.Duration // of any partition
	after   time.Duration // from the fault to the beginning of the worst gap
	led     time.Duration // of the partitions that the victim led
	others  time.Duration // of the partitions that other brokers led
	overall time.Duration // of the topic as a whole
	// replaced is the time from the fault until the controller fenced a suspended broker, whose partitions others lead from then on.
	replaced time.Duration
	// impatient is the longest gap of any partition of the impatient client.
	impatient time.Duration
}

func (g gaps) String() string {
	s := fmt.Sprintf("worst partition %d ms from %d ms on (led by the victim %d, by others %d), all together %d ms", g.worst.Milliseconds(), g.after.Milliseconds(), g.led.Milliseconds(),
		g.others.Milliseconds(), g.overall.Milliseconds())
	if g.replaced > 0 {
		s += fmt.Sprintf(", replaced after %d ms, worst partition of the impatient client %d ms", g.replaced.Milliseconds(), g.impatient.Milliseconds())
	}
	return s
}

// metadataAge records when the client last requested metadata. franz-go does not request it again for five seconds. Without waiting for
// that the test would measure this delay.
type metadataAge struct{ at atomic.Int64 } // Unix milliseconds

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (m *metadataAge) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == int16(kmsg.Metadata) {
		m.at.Store(time.Now().UnixMilli())
	}
}

// awaitAge waits until the client may request metadata without delay.
func (m *metadataAge) awaitAge(ctx context.Context) {
	for time.Since(time.UnixMilli(m.at.Load())) < gapMetadataAge && pause.For(ctx, 50*time.Millisecond) == nil {
	}
}

// clientLog keeps the last part of the client's log, to explain a gap.
type clientLog struct {
	mu  sync.Mutex
	buf []byte
}

// Level implements kgo.Logger. Rejected records are only logged at the debug level, which is slow; set
// CHRONIK_GAP_VERBOSE to investigate.
func (c *clientLog) Level() kgo.LogLevel {
	if os.Getenv("CHRONIK_GAP_VERBOSE") != "" {
		return kgo.LogLevelDebug
	}
	return kgo.LogLevelInfo
}

// Log implements kgo.Logger.
func (c *clientLog) Log(level kgo.LogLevel, msg string, keyvals ...any) {
	if level == kgo.LogLevelDebug && !strings.Contains(msg+fmt.Sprint(keyvals...), "retry") {
		return
	}
	var b strings.Builder
	fmt.Fprintf(&b, "time=%s %s", time.Now().Format(time.RFC3339Nano), msg)
	for i := 0; i+1 < len(keyvals); i += 2 {
		fmt.Fprintf(&b, " %v=%v", keyvals[i], keyvals[i+1])
	}
	b.WriteByte('\n')
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.buf = append(c.buf, b.String()...); len(c.buf) > gapClientLog {
		c.buf = append([]byte(nil), c.buf[len(c.buf)-gapClientLog/2:]...)
	}
}

func (c *clientLog) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return string(c.buf)
}
