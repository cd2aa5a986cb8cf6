package kafkaserver

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

func TestBudgetsFollowTheMemoryShare(t *testing.T) {
	l := Limits{MemoryShare: 0.125}.withDefaults()
	if l.ChunkBytes != 8<<20 || l.FrameBytes != 24<<20 || l.LargeFrameBytes != 100<<20/8 || l.FetchBytes != 24<<20 || l.MaxConnections != 2500 ||
		l.RequestMaxBytes != 100<<20 {
		t.Errorf("reduced limits: %+v", l)
	}
	if l := (Limits{MemoryShare: 0.125, MaxConnections: 20_000}).withDefaults(); l.MaxConnections != 20_000 {
		t.Errorf("max.connections of 20,000 became %d", l.MaxConnections)
	}
	if l := (Limits{}).withDefaults(); l.FrameBytes != defaultLimits.FrameBytes || l.MaxConnections != defaultLimits.MaxConnections {
		t.Errorf("full limits: %+v", l)
	}
}

// Each connection holds the beginning of its frame while it waits for a buffer that only an unused budget could grant.
func TestRequestsLargerThanTheirBudgetsAreServed(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FrameBytes: 128 << 10, FetchBytes: 128 << 10})
		s.topic(t, "t", 1)
		batch, began := records(1, 1000<<10), time.Now()
		var wg sync.WaitGroup
		for range 3 {
			c := s.dial(t)
			wg.Go(func() {
				for _, b := range [][]byte{batch, records(1, 100<<10), batch} {
					resp := c.ask(9, produceRequest("t", -1, map[int32][]byte{0: b})).(*kmsg.ProduceResponse)
					wantCode(t, "produce", resp.Topics[0].Partitions[0].ErrorCode, nil)
				}
			})
		}
		wg.Wait()
		resp := s.dial(t).ask(12, fetchRequest("t", 0, map[int32]int64{0: 0})).(*kmsg.FetchResponse)
		if got := len(resp.Topics[0].Partitions[0].RecordBatches); got < 6*len(batch) || time.Since(began) >= blockedFor {
			t.Errorf("fetched %d bytes after %v", got, time.Since(began))
		}
	})
}

// The writes of the first client end in the middle of frames, so its buffer is never empty unless the server stops reading at the end of one.
func TestPipeliningClientYieldsItsBuffer(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{FrameBytes: 256 << 10})
		s.topic(t, "t", 1)
		busy, other := s.dial(t), s.dial(t)
		frame := busy.frame(9, produceRequest("t", 0, map[int32][]byte{0: records(1, 150<<10)}))
		half := len(frame) / 2
		busy.send(frame[:half])
		var served atomic.Bool
		var wg sync.WaitGroup
		wg.Go(func() {
			for range 20 {
				time.Sleep(50 * time.Millisecond)
				if served.Load() {
					return
				}
				busy.send(append(bytes.Clone(frame[half:]), frame[:half]...))
			}
			t.Error("the other client waited for 20 requests")
		})
		time.Sleep(10 * time.Millisecond)
		resp := other.ask(9, produceRequest("t", -1, map[int32][]byte{0: records(1, 150<<10)})).(*kmsg.ProduceResponse)
		served.Store(true)
		wantCode(t, "produce", resp.Topics[0].Partitions[0].ErrorCode, nil)
		wg.Wait()
	})
}

func TestSmallNodeWarnsOnceOfLargeBatches(t *testing.T) {
	var out bytes.Buffer
	v := newValidator(Limits{MemoryShare: 1.0 / 128}, slog.New(slog.NewTextHandler(&out, nil)))
	for i, size := range []int{1000 << 10, 2 << 20, 2 << 20} {
		_, err := v.validate(t.Context(), records(1, size), recordbatch.Limits{MaxBytes: 4 << 20})
		if n := strings.Count(out.String(), "large batches"); err != nil || n != min(i, 1) {
			t.Errorf("batch of %d bytes: %v, %d warnings", size, err, n)
		}
	}
}

func TestDecompressionOnASmallNode(t *testing.T) {
	v := newValidator(Limits{MemoryShare: 1.0 / 128}, slog.New(slog.DiscardHandler))
	for _, codec := range []recordbatch.Codec{recordbatch.Snappy, recordbatch.Zstd} {
		for _, tc := range []struct {
			size, maxMessageBytes int
			want                  *kerr.Error
		}{{1 << 20, 1 << 20, nil}, {3 << 20, 1 << 20, nil}, {5 << 20, 1 << 20, kerr.MessageTooLarge}, {5 << 20, 6 << 20, nil}} {
			b := recordbatch.NewBuilder()
			b.Append(1, nil, make([]byte, tc.size))
			batch, err := b.Build(codec)
			if err != nil {
				t.Fatal(err)
			}
			_, err = v.validate(t.Context(), batch, recordbatch.Limits{MaxBytes: tc.maxMessageBytes, Deep: true, DeepCompressed: true})
			wantCode(t, codec.String(), errorCode(err), tc.want)
		}
	}
	if n := v.turn.inUse(); n != 0 {
		t.Errorf("%d turns were not returned", n)
	}
}
