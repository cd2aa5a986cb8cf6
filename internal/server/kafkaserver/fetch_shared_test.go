package kafkaserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/storage/readcache"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// lettered returns a batch with one record whose value is size times a letter.
func lettered(t *testing.T, letter byte, size int, edit func(*recordbatch.Builder)) []byte {
	t.Helper()
	b := recordbatch.NewBuilder()
	b.Append(time.Now().UnixMilli(), []byte("key"), bytes.Repeat([]byte{letter}, size))
	if edit != nil {
		edit(b)
	}
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		t.Fatal(err)
	}
	return batch
}

// commit appends a batch directly to the log of partition 0 of topic t, and commits it.
func (s *stack) commit(t *testing.T, batch []byte) {
	t.Helper()
	r := s.replica("t", 0)
	recordbatch.PatchBaseOffset(batch, r.End())
	recordbatch.PatchLeaderEpoch(batch, r.LeaderEpoch())
	if _, err := r.Log().AppendReplicated(r.LeaderEpoch(), batch, time.Now().UnixMilli()); err != nil {
		t.Fatal(err)
	}
	poll.True(t, hangGuard, "durable records", func() bool { return r.Log().DurableEnd() >= r.End() })
	r.Log().SetHighWatermark(r.End())
}

// commitLetters commits n batches of 200 kB.
func (s *stack) commitLetters(t *testing.T, letter byte, n int) {
	t.Helper()
	for range n {
		s.commit(t, lettered(t, letter, 200_000, nil))
	}
}

func (c *client) fetchOne(req *kmsg.FetchRequest) kmsg.FetchResponseTopicPartition {
	c.t.Helper()
	return c.ask(12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
}

// fetchShared reads topic t until its records come from the cache. Each response must equal the log.
func (s *stack) fetchShared(t *testing.T, c *client) {
	t.Helper()
	want, hits := s.log(t, "t", 0), s.shared.Stats().Hits
	for range 3 {
		p := c.fetchOne(fetchRequest("t", 0, map[int32]int64{0: s.replica("t", 0).Start()}))
		if !bytes.Equal(p.RecordBatches, want) {
			t.Fatalf("error %d and %d bytes, which are not the %d of the log", p.ErrorCode, len(p.RecordBatches), len(want))
		}
	}
	if s.shared.Stats().Hits == hits {
		t.Fatal("nothing came from the cache")
	}
}

// Records are read twice, however many consumers there are. One consumer takes no shared memory, and idle memory is freed.
func TestConsumersShareReads(t *testing.T) { virtual(t, testConsumersShareReads) }

func testConsumersShareReads(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.commitLetters(t, 'a', 15)
	want := s.log(t, "t", 0)
	for i := range 16 {
		if p := s.dial(t).fetchOne(fetchRequest("t", 0, map[int32]int64{0: 0})); !bytes.Equal(p.RecordBatches, want) {
			t.Fatalf("consumer %d: %d bytes, not those of the log", i, len(p.RecordBatches))
		}
		if got := s.shared.Stats(); i == 0 && got.Memory != 0 {
			t.Errorf("one consumer: %+v", got)
		}
	}
	synctest.Wait()
	if got := s.Stats(); got.FetchCache != (readcache.Stats{Memory: 3 * readcache.RunMemory, Loads: 3, Hits: 14 * 3}) || got.FetchBytes != 0 {
		t.Errorf("%+v", got)
	}
	time.Sleep((readcache.IdleTrims + 1) * janitorPeriod)
	if n := s.fetchBudget.inUse(); n != 0 {
		t.Errorf("%d bytes kept while idle", n)
	}
}

// Consumers that share records get what their own offsets, limits and isolation levels allow, also with TLS.
func TestSharedRecordsKeepLimits(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	s.topic(t, "t", 1)
	const batches, stable = 40, 27
	for i := range batches {
		batch := lettered(t, byte(i), 20_000+i%5*50_000, func(b *recordbatch.Builder) {
			if i == stable {
				b.SetProducer(7, 0, 0)
				b.SetTransactional()
			}
		})
		s.commit(t, batch)
	}
	all := s.log(t, "t", 0)
	nc, err := tls.Dial("tcp", s.listenTLS(t, a.server(tls.NoClientCert)), a.client(""))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	var consumers sync.WaitGroup
	for i, c := range []*client{s.dial(t), s.dial(t), s.dial(t), {t: t, c: nc}} {
		consumers.Go(func() {
			random := rand.New(rand.NewPCG(uint64(i), 0))
			for range 10 {
				from, most, isolation := random.Int64N(20), 1<<20+random.IntN(3<<20), random.IntN(2)
				req := fetchRequest("t", 0, map[int32]int64{0: from})
				req.Topics[0].Partitions[0].PartitionMaxBytes, req.IsolationLevel = int32(most), int8(isolation)
				want := recordbatch.Select(all, from, []int64{batches, stable}[isolation], most).Bytes
				if got := c.fetchOne(req).RecordBatches; !bytes.Equal(got, want) {
					t.Errorf("consumer %d from %d, isolation %d: %d bytes, want %d", i, from, isolation, len(got), len(want))
				}
			}
		})
	}
	consumers.Wait()
	if got := s.shared.Stats(); got.Hits == 0 {
		t.Errorf("nothing was shared: %+v", got)
	}
}

// When the same offsets get other batches, even of the same sizes, nobody gets the old ones.
func TestSharedRecordsAreNeverStale(t *testing.T) {
	for name, change := range map[string]func(*testing.T, *stack) error{
		"truncation": func(t *testing.T, s *stack) error {
			defer s.commitLetters(t, 'b', 13)
			return s.replica("t", 0).Log().TruncateUnclean(2)
		},
		"reset": func(t *testing.T, s *stack) error {
			defer s.commitLetters(t, 'b', 15)
			return s.replica("t", 0).Log().Reset(0)
		},
		"new topic":  recreateTopic,
		"compaction": compactTopic,
		"log start": func(t *testing.T, s *stack) error {
			err := s.replica("t", 0).Log().AdvanceStart(2)
			p := s.dial(t).fetchOne(fetchRequest("t", 0, map[int32]int64{0: 1}))
			if p.ErrorCode != kerr.OffsetOutOfRange.Code || len(p.RecordBatches) > 0 {
				t.Errorf("below the start: error %d, %d bytes", p.ErrorCode, len(p.RecordBatches))
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s := newStack(t, Limits{})
				s.topic(t, "t", 1)
				s.commitLetters(t, 'a', 15)
				c, old := s.dial(t), s.log(t, "t", 0)
				s.fetchShared(t, c)
				if err := change(t, s); err != nil {
					t.Fatal(err)
				}
				if bytes.HasPrefix(s.log(t, "t", 0), old) || s.shared.Stats().Memory == 0 {
					t.Fatal("the log has not changed, or its old records have left the cache")
				}
				s.fetchShared(t, c)
			})
		})
	}
}

func recreateTopic(t *testing.T, s *stack) error {
	_, err := s.deps.Controller.DeleteTopics(t.Context(), []controller.TopicRef{{ID: s.image().Topic("t").ID}})
	s.topic(t, "t", 1)
	s.commitLetters(t, 'b', 15)
	return err
}

func compactTopic(t *testing.T, s *stack) error {
	ctx, cancel := context.WithCancel(t.Context())
	var maintenance sync.WaitGroup
	maintenance.Go(func() { _ = s.deps.Store.Run(ctx) })
	defer maintenance.Wait()
	defer cancel()
	l := s.replica("t", 0).Log()
	l.SetCleanGoal(8, 0)
	poll.True(t, hangGuard, "compaction", func() bool { return l.CleanPoints().Clean >= 8 })
	return nil
}

// A response that is being sent from the cache ends when its records are deleted, like any other.
func TestSharedRecordsEndAtTheLogStart(t *testing.T) { virtual(t, testSharedRecordsEndAtTheLogStart) }

func testSharedRecordsEndAtTheLogStart(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.commitLetters(t, 'a', 25)
	s.fetchShared(t, s.dial(t))
	c := s.stalledReader(t, 12, fetchRequest("t", 0, map[int32]int64{0: 0}))
	synctest.Wait()
	if err := s.replica("t", 0).Log().AdvanceStart(25); err != nil {
		t.Fatal(err)
	}
	c.closed(soon)
}

// Stalled consumers give up shared records when memory is short, and get exactly their responses when they read again.
func TestStalledConsumersPinNoSharedRecords(t *testing.T) {
	virtual(t, testStalledConsumersPinNoSharedRecords)
}

func testStalledConsumersPinNoSharedRecords(t *testing.T) {
	const budget = 2 * sharedFraction * readcache.RunMemory
	s := newStack(t, Limits{FetchBytes: budget})
	s.topic(t, "t", 1)
	s.commitLetters(t, 'a', 10)
	s.fetchShared(t, s.dial(t))
	req, hits := fetchRequest("t", 0, map[int32]int64{0: 0}), s.shared.Stats().Hits
	var stalled []*client
	for range 16 {
		stalled = append(stalled, s.stalledReader(t, 12, req))
		synctest.Wait()
		if used, got := s.fetchBudget.inUse(), s.shared.Stats(); used > budget || got.Memory > budget/sharedFraction || got.Hits == hits {
			t.Fatalf("%d bytes in use: %+v", used, got)
		}
	}
	want := s.log(t, "t", 0)
	if p := s.dial(t).askSoon(12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]; !bytes.Equal(p.RecordBatches, want) {
		t.Fatalf("another consumer got %d bytes", len(p.RecordBatches))
	}
	time.Sleep(keepBuffer + (readcache.IdleTrims+3)*janitorPeriod)
	if n := s.fetchBudget.inUse(); n != 0 {
		t.Errorf("stalled consumers hold %d bytes", n)
	}
	for _, c := range stalled {
		if resp, _ := c.answer(12, req, c.corr); !bytes.Equal(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches, want) {
			t.Fatal("not the records of the log")
		}
	}
}

// If records change while their response is paused, the connection is closed before the client gets a part of a new batch.
func TestPausedResponseIsNotSpliced(t *testing.T) { virtual(t, testPausedResponseIsNotSpliced) }

func testPausedResponseIsNotSpliced(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	s.commitLetters(t, 'a', 15)
	s.fetchShared(t, s.dial(t))
	c := s.stalledReader(t, 12, fetchRequest("t", 0, map[int32]int64{0: 0}))
	time.Sleep(keepBuffer + 3*janitorPeriod)
	if err := s.replica("t", 0).Log().TruncateUnclean(0); err != nil {
		t.Fatal(err)
	}
	s.commitLetters(t, 'b', 15)
	_ = c.c.SetReadDeadline(time.Now().Add(soon))
	got, err := io.ReadAll(c.c)
	if err != nil || !bytes.Contains(got, []byte("aaaaaaaa")) || bytes.Contains(got, []byte("bbbbbbbb")) {
		t.Errorf("%d bytes, %d of them new: %v", len(got), bytes.Count(got, []byte("b")), err)
	}
}

// The part that was sent before a pause may come back in other pieces.
func TestResent(t *testing.T) {
	for _, tt := range []struct {
		pieces  []string
		skipped []int
		differs bool
	}{
		{[]string{"abcdef"}, []int{4}, false},
		{[]string{"a", "", "bc", "de", "f"}, []int{1, 0, 2, 1, 0}, false},
		{[]string{"ab", "cXef"}, []int{2, 2}, true},
	} {
		r := newResent([]byte("abc"), []byte("def"), 4)
		var skipped []int
		for _, piece := range tt.pieces {
			skipped = append(skipped, r.skip([]byte(piece)))
		}
		if !slices.Equal(skipped, tt.skipped) || r.differs() != tt.differs {
			t.Errorf("%q: skipped %v, differs: %v", tt.pieces, skipped, r.differs())
		}
	}
}

// Consumers that share the records before a damaged batch never get that batch.
func TestDamageIsNotShared(t *testing.T) {
	s := damagedStack(t, 500_000)
	for range 4 {
		s.suspects.mu.Lock()
		clear(s.suspects.until) // as if each consumer were the first to reach the damage
		s.suspects.mu.Unlock()
		c := s.dial(t)
		req := fetchRequest("orders", 0, map[int32]int64{0: damagedAt/500_000 - 5})
		c.send(c.frame(12, req))
		_ = c.c.SetReadDeadline(time.Now().Add(hangGuard))
		var size int32
		if err := binary.Read(c.c, binary.BigEndian, &size); err != nil {
			t.Fatal(err)
		}
		// The connection is closed at the damage. Once its range is known, the response ends before it instead.
		if got, err := io.ReadAll(io.LimitReader(c.c, int64(size))); err != nil || len(got) < 1<<20 || bytes.Contains(got, []byte("damage")) {
			t.Fatalf("%d bytes, with the damage at %d: %v", len(got), bytes.Index(got, []byte("damage")), err)
		}
	}
	if got := s.shared.Stats(); got.Hits == 0 {
		t.Errorf("nothing was shared: %+v", got)
	}
}
