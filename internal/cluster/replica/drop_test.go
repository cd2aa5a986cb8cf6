package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// run runs the set until the test ends.
func (c *cluster) run() {
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = c.set.Run(ctx) })
	c.t.Cleanup(func() { stop(); running.Wait() })
}

func (c *cluster) delete(name string, id byte) {
	c.t.Helper()
	c.apply(&metadata.TopicDeleted{TopicID: uuid.UUID{id}, Name: name, TimestampMs: 2})
}

func (c *cluster) awaitLogs(n int) {
	c.t.Helper()
	poll.Until(c.t, 20*time.Second, "the logs", func() error {
		if got := len(c.store.All()); got != n {
			return fmt.Errorf("%d logs, expected %d", got, n)
		}
		return nil
	})
}

// The disk does not return from a sync while a deleted topic's log is dropped. Producers still receive their
// timeouts.
func TestWaitsExpireWhileLogsAreDropped(t *testing.T) {
	c := newCluster(t)
	c.topic("old", 1, led)
	r := c.topic("new", 2, led)
	c.run()
	open := c.shut()
	defer open()
	c.delete("old", 1)
	c.awaitLogs(1) // it is no longer in the table, and its record waits for the sync
	done := make(chan error, 1)
	r.Await(&Waiter{Done: DoneFunc(func(_ *Waiter, err error) { done <- err })}, r.LeaderEpoch(), 1, true, time.Now().UnixMilli())
	if err := outcome(t, done); !errors.Is(err, ErrTimeout) {
		t.Fatal(err)
	}
}

func TestDroppedLogsShareSyncs(t *testing.T) {
	c := newCluster(t)
	const partitions = 2000
	states := make([]metadata.PartitionState, partitions)
	for i := range states {
		states[i] = led
	}
	c.apply(&metadata.TopicCreated{Name: "t", TopicID: uuid.UUID{1}, TimestampMs: 1, Partitions: states})
	c.awaitLogs(partitions)
	before := c.store.LastSeq()
	c.delete("t", 1)
	c.run()
	c.awaitLogs(0)
	if commits := c.store.LastSeq() - before; commits > 10 {
		t.Fatalf("%d commits of the WAL for %d partitions", commits, partitions)
	}
}

// DeleteRecords advances the start of many logs, and then waits for a single sync.
func TestLogStartsShareSyncs(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 1, led)
	_, done := c.append(r, 3, true)
	if err := outcome(t, done); err != nil {
		t.Fatal(err)
	}
	open := sync.OnceFunc(c.shut())
	defer open()
	moved := make(chan error, 1)
	go func() {
		_, err := r.AdvanceStart(2)
		moved <- err
	}()
	if err := outcome(t, moved); err != nil || r.Start() != 2 {
		t.Fatal(r.Start(), err)
	}
	durable := make(chan error, 1)
	go func() { durable <- r.AwaitStart(context.Background(), 2) }()
	select {
	case err := <-durable:
		t.Fatalf("not durable yet: %v", err)
	case <-time.After(20 * time.Millisecond):
	}
	open()
	if err := outcome(t, durable); err != nil {
		t.Fatal(err)
	}
}
