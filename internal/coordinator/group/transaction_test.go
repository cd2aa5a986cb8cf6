package group

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// AppendTransactional implements statelog.Log.
func (l *memLog) AppendTransactional(partition, epoch int32, batch []byte, started int64, done func(error)) (bool, error) {
	h, err := recordbatch.ParseHeader(batch)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	p, err := l.part(partition, epoch)
	if err != nil {
		l.mu.Unlock()
		return false, err
	}
	if p.last == nil {
		p.last, p.open = map[int64]int64{}, map[int64]int64{}
	}
	repeated := h.Control() && p.last[h.ProducerID] >= started
	if _, open := p.open[h.ProducerID]; !open && !h.Control() {
		p.open[h.ProducerID] = p.end
	}
	if h.Control() && !repeated {
		p.last[h.ProducerID] = started
		delete(p.open, h.ProducerID)
	}
	l.mu.Unlock()
	if repeated {
		done(nil)
		return true, nil
	}
	return false, l.Append(partition, epoch, batch, done)
}

// StableOffset implements statelog.Log.
func (l *memLog) StableOffset(partition, epoch int32) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p, err := l.part(partition, epoch)
	if err != nil {
		return 0, err
	}
	stable := p.end
	for _, first := range p.open {
		stable = min(stable, first)
	}
	return stable, nil
}

func commitInTransaction(c *Coordinator, t Transaction, offset int64) error {
	res, err := c.CommitInTransaction(context.Background(), t, CommitRequest{Group: "g", Generation: -1, Retention: -1,
		Offsets: []CommitOffset{{Topic: "t", Offset: offset, LeaderEpoch: -1}}})
	if err != nil {
		return err
	}
	return res[0]
}

func endTransaction(t *testing.T, c *Coordinator, x Transaction, commit bool) {
	t.Helper()
	batch, err := recordbatch.BuildMarker(x.ProducerID, x.Epoch, recordbatch.Marker{Commit: commit, Started: x.Started}, 1)
	if err == nil {
		err = c.EndTransaction(t.Context(), 0, x, commit, batch)
	}
	if err != nil {
		t.Fatalf("end transaction: %v", err)
	}
}

// The offsets of a transaction appear when it is committed, and never if it is aborted; also if the coordinator changes in between (T17, T18).
func TestOffsetsOfTransactions(t *testing.T) {
	for _, moves := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			l := newMemLog(time.Millisecond)
			c, stop := serve(t, Config{}, l, 1)
			next := func() {
				if moves {
					stop()
					c, stop = serve(t, Config{}, l, 1)
				}
			}
			expect := func(when string, offset int64, unstable bool) {
				t.Helper()
				got, err := c.FetchOffsets(t.Context(), "g", []TopicPartitions{{Topic: "t", Partitions: []int32{0}}})
				if err != nil {
					t.Fatal(err)
				}
				if p := got[0].Partitions[0]; p.Offset != offset || p.Unstable != unstable {
					t.Errorf("%s: %+v, want offset %d, unstable %v", when, p, offset, unstable)
				}
			}
			first, second := Transaction{ProducerID: 7, Started: 100}, Transaction{ProducerID: 7, Started: 101}
			if err := commitInTransaction(c, first, 5); err != nil {
				t.Fatal(err)
			}
			next()
			expect("open", -1, true)
			endTransaction(t, c, first, true)
			next()
			expect("committed", 5, false)
			if err := commitInTransaction(c, second, 9); err != nil {
				t.Fatal(err)
			}
			next()
			endTransaction(t, c, first, true) // a late copy of the first marker
			expect("the next one is open", 5, true)
			endTransaction(t, c, second, false)
			next()
			expect("aborted", 5, false)
			stop()
		})
	}
}

// A member of another generation cannot commit in a transaction (T19).
func TestTransactionalCommitChecksTheMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := serve(t, Config{}, newMemLog(0), 1)
		defer stop()
		r := CommitRequest{Group: "g", MemberID: "nobody", Generation: 4, Retention: -1, Offsets: []CommitOffset{{Topic: "t"}}}
		if _, err := c.CommitInTransaction(t.Context(), Transaction{ProducerID: 1, Started: 1}, r); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("unknown group: %v", err)
		}
		if err := commitOne(c, "g", "t", 0, 1); err != nil {
			t.Fatal(err)
		}
		if _, err := c.CommitInTransaction(t.Context(), Transaction{ProducerID: 1, Started: 1}, r); !errors.Is(err, ErrUnknownMember) {
			t.Errorf("unknown member: %v", err)
		}
	})
}

// Cleaning keeps the offsets of open transactions, even if they are the oldest records of the log.
func TestCleaningKeepsOpenTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newMemLog(time.Millisecond)
		c, stop := serve(t, Config{CleanBytes: 1000, CleanRecords: 10}, l, 1)
		x := Transaction{ProducerID: 7, Started: 100}
		if err := commitInTransaction(c, x, 5); err != nil {
			t.Fatal(err)
		}
		for i := range int64(100) {
			if err := commitOne(c, "other", "t", 0, i); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if start, _ := l.bounds(0); start != 0 {
			t.Errorf("the log begins at %d", start)
		}
		stop()
		c, stop = serve(t, Config{CleanBytes: 1000, CleanRecords: 10}, l, 1)
		defer stop()
		endTransaction(t, c, x, true)
		if got := fetchOne(t, c, "g", "t", 0); got != 5 {
			t.Errorf("committed offset %d", got)
		}
	})
}

// With the first protocol, a delayed copy of an earlier commit looks like a part of the open transaction (T9).
func TestDelayedCommitDoesNotMoveOffsetsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, stop := serve(t, Config{}, newMemLog(time.Millisecond), 1)
		defer stop()
		open, delayed := Transaction{ProducerID: 7, Started: 101, Connection: 2}, Transaction{ProducerID: 7, Started: 101, Connection: 1}
		if err := commitInTransaction(c, open, 5); err != nil {
			t.Fatal(err)
		}
		if err := commitInTransaction(c, delayed, 3); !errors.Is(err, ErrStaleConnection) {
			t.Errorf("delayed commit: %v", err)
		}
		endTransaction(t, c, open, true)
		got, err := c.FetchOffsets(t.Context(), "g", []TopicPartitions{{Topic: "t", Partitions: []int32{0}}})
		if err != nil || got[0].Partitions[0].Offset != 5 {
			t.Errorf("%+v, %v", got, err)
		}
		if err := commitInTransaction(c, Transaction{ProducerID: 8, Started: 102, Connection: 1}, 6); err != nil {
			t.Errorf("another producer on the older connection: %v", err)
		}
	})
}
