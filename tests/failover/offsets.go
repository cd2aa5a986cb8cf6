package failover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
)

// place identifies a partition of a topic.
type place struct {
	topic     string
	partition int32
}

// Offsets records the committed offsets of a group that were acknowledged, and compares them with fetched ones. It is safe for concurrent
// use.
type Offsets struct {
	group string

	mu    sync.Mutex
	acked map[place]int64 // highest acknowledged offset
	asked int             // number of responses that were compared
	wrong []error         // fetched offsets that were lower than acknowledged before the request, and unexpected errors
}

// NewOffsets returns an Offsets without commits.
func NewOffsets(group string) *Offsets { return &Offsets{group: group, acked: map[place]int64{}} }

// Acked records an offset that the coordinator acknowledged.
func (o *Offsets) Acked(topic string, partition int32, offset int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := place{topic, partition}
	o.acked[at] = max(o.acked[at], offset)
}

// Look fetches all offsets of the group and compares them with those acknowledged before the request. It returns an error if the fetch
// failed; Asked returns the differences.
func (o *Offsets) Look(ctx context.Context, kafka *kadm.Client) error {
	o.mu.Lock()
	before := make(map[place]int64, len(o.acked))
	for at, offset := range o.acked {
		before[at] = offset
	}
	o.mu.Unlock()
	found, err := kafka.FetchOffsets(ctx, o.group)
	if err != nil {
		return err
	}
	if err := found.Error(); err != nil { // includes topics whose IDs the client could not resolve, which have no names
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.asked++
	for at, want := range before {
		got, ok := found.Lookup(at.topic, at.partition)
		switch {
		case !ok || got.At < 0:
			o.wrong = append(o.wrong, fmt.Errorf("%s-%d: acknowledged %d, but not found in %v", at.topic, at.partition, want, found))
		case got.At < want:
			o.wrong = append(o.wrong, fmt.Errorf("%s-%d: acknowledged %d, found %d", at.topic, at.partition, want, got.At))
		}
	}
	return nil
}

// Watch calls Look repeatedly until ctx is done. Errors that clients retry are ignored; others are reported by Asked. After an error it
// uses a new client, because an idle client keeps dialing a coordinator that is down.
func (o *Offsets) Watch(ctx context.Context, connect func() *kgo.Client) {
	kafka := connect()
	defer func() { kafka.Close() }()
	for ctx.Err() == nil {
		look, cancel := context.WithTimeout(ctx, time.Second)
		err := o.Look(look, kadm.NewClient(kafka))
		cancel()
		if err != nil {
			kafka.Close()
			kafka = connect()
		}
		var ke *kerr.Error
		if errors.As(err, &ke) && !ke.Retriable {
			o.mu.Lock()
			o.wrong = append(o.wrong, fmt.Errorf("fetch offsets: %w", err))
			o.mu.Unlock()
		}
		pause.For(ctx, 50*time.Millisecond)
	}
}

// Asked returns the number of responses that were compared, and the differences and errors found.
func (o *Offsets) Asked() (int, []error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.asked, append([]error(nil), o.wrong...)
}
