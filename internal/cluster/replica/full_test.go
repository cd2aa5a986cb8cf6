package replica

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Copies and replicated records must not use up the disk, because dropping a log needs room in the WAL.
func TestFollowerLeavesSpaceOnAFullDisk(t *testing.T) {
	c := newCluster(t)
	user, internal := c.topic("t", 7, led), c.topic("__t", 8, led)
	pushed := batch(1)
	clear(pushed[12:16]) // its leader epoch
	mem := c.fs.FS.(*vfs.Mem)
	leave := func(free int64) { mem.SetCapacity(mem.Used() + free) }
	leave(3 << 20) // below the low-water mark, and above two slots
	if ok, err := user.log.AppendCommitted(0, pushed, 1); ok || !errors.Is(err, partition.ErrNoSpace) {
		t.Errorf("a copy before the next regular check: %v, %v", ok, err)
	}
	leave(1 << 20)
	if _, err := user.appendPushed(&core.Push{}, pushed, 1); !errors.Is(err, partition.ErrNoSpace) {
		t.Errorf("records in the last reserve: %v", err)
	}
	if _, err := internal.appendPushed(&core.Push{}, pushed, 1); err != nil {
		t.Errorf("an internal topic: %v", err)
	}
	leave(3 << 20)
	if _, err := user.appendPushed(&core.Push{}, pushed, 1); err != nil {
		t.Errorf("records above the last reserve: %v", err)
	}
}

// Retention moves the start in the log alone. Node 2 is idle then, and node 3 has no space for the records that it lacks.
func TestIdleAndFullFollowersAdoptTheLogStart(t *testing.T) {
	withTopic(t, metadata.PlacingVersion, func(t *testing.T, n *network, topic uuid.UUID) {
		internal := n.topic("__t", 8, 1, 2, 3)
		write := func(id uuid.UUID) {
			if err := ended(t, n.produce(n.replica(1, id), "x", true)); err != nil {
				t.Fatal(err)
			}
		}
		write(topic)
		full := n.nodes[3]
		full.fs.SetCapacity(full.fs.Used() + full.slot)
		n.until("the disk is full", full.store.OnLastReserve)
		streams := full.set.allReceivers()
		for range 3 {
			write(topic)
			write(internal)
		}
		for _, start := range []int64{1, 4} { // within the log of node 3, and beyond it
			time.Sleep(time.Second)
			if err := n.replica(1, topic).log.AdvanceStart(start); err != nil {
				t.Fatal(err)
			}
			n.until("the followers have the start", func() bool { return n.replica(2, topic).Start() == start && n.replica(3, topic).Start() == start })
		}
		if len(n.isr("t")) != 2 || len(n.isr("__t")) != 3 || !slices.Equal(streams, full.set.allReceivers()) {
			t.Errorf("ISRs %v and %v; streams %p, before %p", n.isr("t"), n.isr("__t"), full.set.allReceivers(), streams)
		}
		full.fs.SetCapacity(1 << 40)
		n.until("node 3 has caught up", func() bool { return len(n.isr("t")) == 3 })
	})
}

func TestPauseCoversPartsInFlightAndGrowsWithThem(t *testing.T) {
	withTopic(t, metadata.PlacingVersion, func(t *testing.T, n *network, topic uuid.UUID) {
		full, id := n.nodes[3], partition.ID{Topic: topic}
		full.fs.SetCapacity(full.fs.Used() + full.slot)
		n.until("the disk is full", full.store.NoSpace)
		v := &receiver{set: full.set, stream: full.set.allReceivers()[0].stream}
		if v.pause(1, id, 1, false) || !v.pause(2, id, refusedPerSecond, true) || !v.pause(3, id, refusedPerSecond, false) {
			t.Fatalf("refusals: %+v", v.refusals)
		}
		for seconds, want := range []int{0, 0, 0, 1, 1} {
			if v.endPause(time.Now().Add(time.Duration(seconds) * time.Second)); len(v.readies) != want {
				t.Errorf("ready %d times after %d s", len(v.readies), seconds)
			}
		}
	})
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
	poll.True(t, 20*time.Second, "the log to be dropped", func() bool { return c.store.Get(r.id) == nil })
}
