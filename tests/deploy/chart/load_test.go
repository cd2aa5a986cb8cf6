//go:build deploy

package chart

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/tests/nemesis"
)

const (
	topic      = "orders"
	partitions = 6
	writeEvery = 50 * time.Millisecond
)

// load has an idempotent producer for each partition. They know only the Service for clients.
type load struct {
	t       *testing.T
	seed    string
	options []kgo.Opt
	ledger  *testcluster.Ledger
	acks    []*nemesis.Progress
	stop    context.CancelFunc
	done    sync.WaitGroup
}

// dialTLS connects to a pod or Service, and verifies that the certificate has its name.
func (r *release) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	authority, err := os.ReadFile(filepath.Join(r.certs, "ca.crt"))
	if err != nil {
		return nil, err
	}
	config := trusting(authority)
	config.ServerName, _, _ = net.SplitHostPort(address) // dial reports an error
	conn, err := r.network.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return tls.Client(conn, config), nil
}

func (r *release) asAdmin() []kgo.Opt {
	return []kgo.Opt{kgo.Dialer(r.dialTLS), kgo.SASL(scram.Auth{User: "admin", Pass: password}.AsSha512Mechanism())}
}

// startLoad creates the topic with the default number of replicas, and produces until finish.
func startLoad(r *release, options ...kgo.Opt) *load {
	t := r.t
	l := &load{t: t, seed: r.bootstrap() + ":9092", options: options, ledger: testcluster.NewLedger()}
	var ctx context.Context
	ctx, l.stop = context.WithCancel(t.Context())
	t.Cleanup(l.done.Wait)
	eventually(t, "a client", func() error { return l.client().Ping(ctx) })
	_, err := kadm.NewClient(l.client()).CreateTopic(ctx, partitions, -1, nil, topic)
	check(t, err)
	for p := range int32(partitions) {
		c, acks := l.client(), nemesis.NewProgress()
		l.acks = append(l.acks, acks)
		l.done.Go(func() { l.produce(ctx, c, p, acks) })
	}
	l.during("the first start", func() {})
	return l
}

func (l *load) client() *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(l.seed), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.RecordDeliveryTimeout(2 * time.Minute), kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.StopProducerOnDataLossDetected(),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.DisableClientMetrics()}, l.options...)...)
	check(l.t, err)
	context.AfterFunc(l.t.Context(), c.Close)
	return c
}

func (l *load) produce(ctx context.Context, c *kgo.Client, p int32, acks *nemesis.Progress) {
	for n := 0; ctx.Err() == nil; n++ {
		record, asked := &kgo.Record{Topic: topic, Partition: p, Value: testcluster.Value(topic, p, n)}, time.Now()
		if err := c.ProduceSync(l.t.Context(), record).FirstErr(); err != nil {
			if l.t.Context().Err() == nil {
				l.t.Errorf("produce %s: %v", record.Value, err)
			}
			return
		}
		l.ledger.Ack(record)
		acks.Ack(asked)
		time.Sleep(writeEvery)
	}
}

// during runs a step, after which every partition must acknowledge a record.
func (l *load) during(what string, step func()) {
	l.t.Helper()
	begin := time.Now()
	step()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	end, longest := time.Now(), time.Duration(0)
	for p, acks := range l.acks {
		if _, err := acks.AwaitAsked(ctx, end); err != nil {
			l.t.Fatalf("after %s: partition %d: %v", what, p, err)
		}
		longest = max(longest, acks.LongestGap(begin, time.Now()))
	}
	l.t.Logf("%s took %.1f s; the longest pause of a partition was %.1f s", what, time.Since(begin).Seconds(), longest.Seconds())
}

// finish stops the producers. A new consumer must then receive each record once and in order.
func (l *load) finish() {
	l.t.Helper()
	l.stop()
	l.done.Wait()
	ctx, cancel := context.WithTimeout(l.t.Context(), patience)
	defer cancel()
	// A Service gets its name back a moment after its pods are healthy.
	c := l.client()
	check(l.t, poll.Retry(ctx, func() error { return c.Ping(ctx) }))
	records, err := testcluster.ReadAll(ctx, l.seed, topic, partitions, l.options...)
	check(l.t, err)
	v := l.ledger.Check(records)
	l.t.Log(v)
	if !v.OK() || v.Read != v.Acked {
		l.t.Errorf("records are wrong: %q", v.Examples)
	}
}

// metadata returns the cluster as clients see it.
func (l *load) metadata() kadm.Metadata {
	l.t.Helper()
	m, err := kadm.NewClient(l.client()).Metadata(l.t.Context(), topic)
	check(l.t, err)
	return m
}
