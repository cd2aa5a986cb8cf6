package replica

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Copies and replicated records must not use up the disk, because dropping a log needs room in the WAL.
func TestFollowerLeavesSpaceOnAFullDisk(t *testing.T) {
	c := newCluster(t)
	user, internal := c.topic("t", 7, led), c.topic("__t", 8, led)
	pushed := batch(1)
	clear(pushed[12:16])    // its leader epoch
	free := uint64(3 << 20) // below the low-water mark, and above two slots
	c.fs.Free = func(string) (uint64, uint64, error) { return free, 1 << 40, nil }
	if ok, err := user.log.AppendCommitted(0, pushed, 1); ok || !errors.Is(err, partition.ErrNoSpace) {
		t.Errorf("a copy before the next regular check: %v, %v", ok, err)
	}
	free = 1 << 20
	if _, err := user.appendPushed(&core.Push{}, pushed, 1); !errors.Is(err, partition.ErrNoSpace) {
		t.Errorf("records in the last reserve: %v", err)
	}
	if _, err := internal.appendPushed(&core.Push{}, pushed, 1); err != nil {
		t.Errorf("an internal topic: %v", err)
	}
	free = 3 << 20
	if _, err := user.appendPushed(&core.Push{}, pushed, 1); err != nil {
		t.Errorf("records above the last reserve: %v", err)
	}
}

func TestDropIsRetriedWhenThereIsSpace(t *testing.T) {
	c := newCluster(t)
	r := c.topic("t", 7, led)
	full := c.fs.Inject(vfs.Rule{Ops: vfs.OpOpen, Pattern: "*.wal", Err: syscall.ENOSPC})
	for n := int32(0); ; n++ { // until the WAL has no room for a record of that size
		if _, err := c.store.Create(partition.ID{Topic: uuid.UUID{9}, Partition: n}, 0, partition.LogConfig{}); errors.Is(err, partition.ErrNoSpace) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	c.apply(&metadata.TopicDeleted{Name: "t", TopicID: r.id.Topic})
	if c.set.dropQueued(t.Context()) {
		t.Fatal("dropped without space")
	}
	c.set.o.DropRetry = time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { c.set.runDrops(ctx) })
	time.Sleep(20 * time.Millisecond) // it fails again
	full.Remove()
	for deadline := time.Now().Add(20 * time.Second); c.store.Get(r.id) != nil; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the log is never dropped")
		}
	}
}
