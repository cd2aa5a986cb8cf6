package torture

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

const (
	bystanderPause = 50 * time.Millisecond
	// acceptWithin is how long a node may take for a record, and to lead again after its start.
	acceptWithin = time.Minute
)

// bystander writes to a topic that is never damaged. A record that fails while its node is in
// service is a violation. The node is in service from its first acknowledgement after a start until
// it gets a signal.
type bystander struct {
	name    string
	history *history
	send    func(context.Context, *kgo.Record) error // sets the record's offset

	mu       sync.Mutex // guards the rest
	stops    int        // how often the node was stopped
	stopped  bool
	serving  bool
	accepted int
	lastErr  error
	refusal  error // the first violation
}

// run writes until ctx is done.
func (b *bystander) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; n++ {
		b.mu.Lock()
		stops, stopped := b.stops, b.stopped
		b.mu.Unlock()
		if !stopped {
			r := &kgo.Record{Topic: b.name, Value: fmt.Appendf(nil, "%s/%d", b.name, n)}
			err := b.send(ctx, r)
			if err == nil {
				b.history.ack(r)
			}
			if ctx.Err() == nil {
				b.note(stops, err)
			}
		}
		pause.For(ctx, bystanderPause)
	}
}

// note records the result of a request that was sent after that many stops of the node.
func (b *bystander) note(stops int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lastErr = err
	switch {
	case stops != b.stops: // the node was stopped meanwhile
	case err == nil:
		b.serving = true
		b.accepted++
	case b.serving && b.refusal == nil:
		b.refusal = fmt.Errorf("%s, which is intact, refused a record at %s: %w",
			b.name, time.Now().UTC().Format("15:04:05.000"), err)
	}
}

// suspend is called before the node gets a signal.
func (b *bystander) suspend() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stops++
	b.stopped = true
	b.serving = false
}

// resume is called when the node is ready.
func (b *bystander) resume() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = false
}

// state returns the number of accepted records, the result of the last one, and the first violation.
func (b *bystander) state() (accepted int, last, refusal error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.accepted, b.lastErr, b.refusal
}

// awaitAccepted waits for the next acknowledgement. It returns a violation at once.
func (b *bystander) awaitAccepted(ctx context.Context) error {
	before, _, _ := b.state()
	return poll.Within(ctx, acceptWithin, func() error {
		accepted, last, refusal := b.state()
		if refusal != nil {
			return poll.FinalIf(refusal, true)
		}
		if accepted == before {
			return errors.Join(fmt.Errorf("%s, which is intact, takes no records", b.name), last)
		}
		return nil
	})
}

// produceOnce sends a record to a leader in one request. A producer would hide refusals by retrying.
func produceOnce(ctx context.Context, c *kgo.Client, to located, r *kgo.Record) error {
	builder := recordbatch.NewBuilder()
	builder.Append(time.Now().UnixMilli(), r.Key, r.Value)
	batch, err := builder.Build(recordbatch.None)
	if err != nil {
		return err
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks = -1
	req.TimeoutMillis = int32(acceptWithin.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{
		{Topic: to.name, TopicID: to.id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
	}
	resp, err := req.RequestWith(ctx, c.Broker(int(to.leader)))
	if err != nil {
		return err
	}
	answer := resp.Topics[0].Partitions[0]
	r.Offset = answer.BaseOffset
	return kerr.ErrorForCode(answer.ErrorCode)
}
