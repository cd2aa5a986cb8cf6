package kafkaserver

import (
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Corruption far behind the start of a read is recorded, whether chronikctl partition verify or the longest possible read detects it.
func TestFarDamageIsRemembered(t *testing.T) {
	t.Run("checksum", func(t *testing.T) {
		s := damagedStack(t, 1<<20)
		c := s.dial(t)
		c.introduce("chronikctl")
		r := s.replica("orders", 0)
		req := chronikapi.NewPartitionChecksumRequest()
		req.TopicID, req.From, req.To = r.ID().Topic, 0, r.HighWatermark()
		if got := c.ask(0, req).(*chronikapi.PartitionChecksumResponse); got.ErrorCode != kerr.KafkaStorageError.Code {
			t.Fatalf("%+v", got)
		}
		s.knowsDamage(t)
	})
	t.Run("read", func(t *testing.T) {
		s := damagedStack(t, 1<<20)
		s.replica("orders", 0).ReportCorrupt(0, fmt.Errorf("read 0 to 64 MiB: %w", partition.ErrCorrupt))
		s.knowsDamage(t)
	})
}

// knowsDamage waits until the replica is reported as corrupt.
func (s *stack) knowsDamage(t *testing.T) {
	t.Helper()
	poll.True(t, hangGuard, "the record of the damage", func() bool { return s.replica("orders", 0).Damaged() != nil })
}

const damagedAt = 18 << 20

// damagedStack returns a server with a topic whose only segment is corrupt at position damagedAt. size is that of its records.
func damagedStack(t *testing.T, size int) *stack {
	t.Helper()
	s := newStack(t, Limits{})
	s.topic(t, "orders", 1)
	ctx, stop := context.WithCancel(t.Context())
	var maintenance sync.WaitGroup
	maintenance.Go(func() { _ = s.deps.Store.Run(ctx) })
	t.Cleanup(func() { stop(); maintenance.Wait() })
	l := s.replica("orders", 0).Log()
	for end := time.Now().Add(time.Minute); ; {
		infos, err := l.SegmentInfos()
		if err != nil {
			t.Fatal(err)
		}
		if !infos[0].InWAL && infos[0].Bytes > damagedAt+2<<20 {
			break
		}
		if time.Now().After(end) {
			t.Fatal("no segment has so much", infos)
		}
		if l.End()*int64(size) < 40<<20 { // more than half of the WAL, which triggers writing to segments, and less than appends may fill
			s.fill(t, "orders", 0, slices.Repeat([]int{size}, 4)...)
		}
		time.Sleep(5 * time.Millisecond)
	}
	path := fmt.Sprintf("data/topics/%s/0/%020d.log", s.replica("orders", 0).ID().Topic, 0)
	f, err := s.fs.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte("damage"), damagedAt); err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	return s
}
