package crash

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	bulkTopic   = "bulk"
	bulkPadding = 64 << 10
	// mostBulk limits the bulk of a run, which is read into memory at the end.
	mostBulk = 256 << 20
)

// bulk is a producer of large records, which the server places: it writes them to segments and not to the WAL.
type bulk struct {
	*load
	ledger *testcluster.Ledger
	on     atomic.Bool
	bytes  atomic.Int64
	kills  int // while the server was placing
}

func (l *load) startBulk(seed uint64) *bulk {
	c := l.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(time.Millisecond))
	if _, err := kadm.NewClient(c).CreateTopic(l.ctx, 1, 1, map[string]*string{"segment.bytes": new("8388608")}, bulkTopic); err != nil {
		l.t.Fatal(err)
	}
	l.tried[bulkTopic] = true
	b := &bulk{load: l, ledger: testcluster.NewLedger()}
	rng, padding := rand.New(rand.NewPCG(seed, 200)), make([]byte, bulkPadding)
	for i := range padding {
		padding[i] = byte(rng.Uint32())
	}
	l.done.Go(func() {
		for n := 0; l.sending.Load(); time.Sleep(5 * time.Millisecond) {
			if !b.on.Load() {
				continue
			}
			count, size := 1, 10 // a small batch leaves a hole between placed ones
			if rng.IntN(2) == 0 {
				count, size = 1+rng.IntN(10), bulkPadding
			}
			records := make([]*kgo.Record, count)
			for i := range records {
				records[i] = &kgo.Record{Topic: bulkTopic, Value: testcluster.Value("bulk", 0, n), Headers: []kgo.RecordHeader{{Key: "padding", Value: padding[:size]}}}
				n++
			}
			b.bytes.Add(int64(count * size))
			for _, r := range c.ProduceSync(l.ctx, records...) {
				if r.Err == nil {
					b.ledger.Ack(r.Record)
				}
			}
		}
	})
	return b
}

// killWhilePlacing produces until the server has placed batches, and kills it a moment later.
func (b *bulk) killWhilePlacing(moment time.Duration) {
	b.on.Store(true)
	defer b.on.Store(false)
	if err := poll.Within(b.t.Context(), 30*time.Second, func() error {
		if placed, err := b.server.Metric("chronik_placed_bytes_total"); placed <= 0 {
			return cmp.Or(err, errors.New("no bytes are placed"))
		}
		b.kills++
		return nil
	}); err != nil {
		b.t.Errorf("the server does not place: %v", err)
	}
	time.Sleep(moment)
	b.server.Kill()
}

func (b *bulk) check(ctx context.Context) {
	records, err := testcluster.ReadAll(ctx, b.server.Kafka, bulkTopic, 1)
	if err != nil {
		b.t.Fatal(err)
	}
	v := b.ledger.Check(records)
	b.t.Logf("bulk: %d kills while placing, %d MiB, %v", b.kills, b.bytes.Load()>>20, v)
	if !v.OK() || v.Acked == 0 || b.kills == 0 {
		b.t.Errorf("bulk: %v\n%v", v, v.Examples)
	}
}
