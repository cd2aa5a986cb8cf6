package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// neighbours is a network of four nodes with slow links, in virtual time. Node 1 leads the topics.
type neighbours struct {
	*network
	topics  byte
	writing context.Context
	stop    context.CancelFunc
	writers sync.WaitGroup
}

func withNeighbours(t *testing.T, linkBytesPerSecond int64, test func(t *testing.T, n *neighbours)) {
	synctest.Test(t, func(t *testing.T) {
		n := &neighbours{network: newNetwork(t, 4)}
		n.idle = true
		n.restartAll(func(x *netNode) { x.slot = 2 << 20 })
		n.links.bytesPerSecond.Store(linkBytesPerSecond)
		n.writing, n.stop = context.WithCancel(t.Context())
		test(t, n)
		n.stop()
		n.writers.Wait()
		n.links.bytesPerSecond.Store(0)
		time.Sleep(time.Second) // for the frames on the links, and the last check of the line
	})
}

// restartAll starts the nodes again with empty disks and other options.
func (n *neighbours) restartAll(change func(*netNode)) {
	for id, x := range n.nodes {
		n.network.stop(id)
		x.fs = vfs.NewMem()
		change(x)
		n.start(id)
		x.set.compaction.Stop() // its short period would take most of the test's time
	}
}

// roomForLargeBatches gives a node's WAL files that take a batch of 8 MiB.
func roomForLargeBatches(x *netNode) { x.slot = 10 << 20 }

// newTopic returns the leader of a new topic, when its followers take pushes.
func (n *neighbours) newTopic(followers ...int32) *Replica {
	n.topics++
	id := n.topic(fmt.Sprint("t", n.topics), n.topics, append([]int32{1}, followers...)...)
	r := n.replica(1, id)
	if err := <-n.produce(r, "first", true); err != nil {
		n.t.Fatal(err)
	}
	return r
}

func (n *neighbours) batch(size int) ([]byte, recordbatch.Info) {
	b := recordbatch.NewBuilder()
	b.Append(1, nil, bytes.Repeat([]byte("x"), size))
	raw, err := b.Build(recordbatch.None)
	if err != nil {
		n.t.Fatal(err)
	}
	info, err := recordbatch.Validate(raw, recordbatch.Limits{})
	if err != nil {
		n.t.Fatal(err)
	}
	return raw, info
}

// write appends a batch in its turn, as the Kafka server does, and returns a function that waits for its commit.
func (n *neighbours) write(w *Writer, r *Replica, raw []byte, info recordbatch.Info) (commit func() error, err error) {
	turn, admitted := r.RequestTurn(w, len(raw), 0)
	if !admitted {
		if err := turn.Wait(n.writing, time.Now().Add(time.Minute)); err != nil {
			return nil, err
		}
	}
	res, epoch, err := r.Append(raw, info, 1, false)
	if err != nil {
		turn.Cancel()
		return nil, err
	}
	turn.Appended(epoch, res.LastOffset+1)
	return func() error { return r.AwaitHighWatermark(n.t.Context(), epoch, res.LastOffset+1) }, nil
}

// flood writes to partitions in turn, as fast as it may and without waiting for any commit. It returns a
// counter of the bytes.
func (n *neighbours) flood(size int, partitions ...*Replica) *atomic.Int64 {
	written := new(atomic.Int64)
	raw, info := n.batch(size)
	n.writers.Go(func() {
		var w Writer
		for i := 0; n.writing.Err() == nil && written.Load() < 48<<20; i++ {
			if _, err := n.write(&w, partitions[i%len(partitions)], raw, info); err != nil {
				if !errors.Is(err, ErrNotAdmitted) {
					n.t.Error(err)
				}
				return
			}
			written.Add(int64(len(raw)))
			time.Sleep(50 * time.Microsecond)
		}
	})
	return written
}

// ahead returns the most bytes that node 2 receives during one of several calls of commit.
func (n *neighbours) ahead(commit func() error) (most int64) {
	for range 10 {
		before := n.links.delivered[2].Load()
		if err := commit(); err != nil {
			n.t.Fatal(err)
		}
		most = max(most, n.links.delivered[2].Load()-before)
		time.Sleep(30 * time.Millisecond)
	}
	return most
}

// light returns a function that writes a small record and waits for its commit.
func (n *neighbours) light(r *Replica) func() error {
	var w Writer
	raw, info := n.batch(100)
	return func() error {
		commit, err := n.write(&w, r, raw, info)
		if err != nil {
			return err
		}
		return commit()
	}
}

// internal is light for a write of the cluster itself, as offset commits and markers are.
func (n *neighbours) internal(r *Replica) func() error {
	raw, _ := n.batch(100)
	return func() error {
		done := make(chan error, 1)
		if err := r.AppendInternal(raw, r.LeaderEpoch(), func(err error) { done <- err }); err != nil {
			return err
		}
		return <-done
	}
}

func (n *neighbours) wantNoISRChange() {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	for topic := range n.im.Topics() {
		if p := topic.Partitions[0]; p.PartitionEpoch != 0 {
			n.t.Errorf("the ISR of %s has changed %d times, and is %v", topic.Name, p.PartitionEpoch, p.ISR)
		}
	}
}

// The heavy writers never wait for a response, so they have any amount outstanding.
func TestBytesAheadOfALightRecordAreBounded(t *testing.T) {
	for _, tt := range []struct {
		writers, batch int
		internal       bool
	}{{1, 128 << 10, false}, {60, 128 << 10, false}, {200, 16 << 10, false}, {20, 128 << 10, true}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			withNeighbours(t, 4<<20, func(t *testing.T, n *neighbours) {
				commit := n.light(n.newTopic(2, 3))
				if tt.internal {
					commit = n.internal(n.newTopic(2, 3))
				}
				var bulk []*Replica
				for range 10 {
					bulk = append(bulk, n.newTopic(2, 3))
				}
				for range tt.writers {
					n.flood(tt.batch, bulk...)
				}
				time.Sleep(time.Second)
				n.ahead(commit) // the first light records find the wide window
				if most := n.ahead(commit); most > 1200<<10 {
					t.Errorf("a follower has received %d KiB ahead of a light record", most>>10)
				}
				if queued := n.nodes[1].store.UncommittedBytes(); queued > 1200<<10 {
					t.Errorf("%d KiB are not replicated", queued>>10)
				}
				n.wantNoISRChange()
			})
		})
	}
}

// Node 4 has no replica of the light topic. It learns of it from the follower that they share.
func TestHeavyWriterYieldsToAnotherLeadersClient(t *testing.T) {
	withNeighbours(t, 8<<20, func(t *testing.T, n *neighbours) {
		commit := n.light(n.newTopic(2))
		bulk := n.replica(4, n.topic("bulk", 100, 4, 2))
		n.flood(1<<20, bulk)
		time.Sleep(2500 * time.Millisecond)
		alone := n.nodes[4].store.UncommittedBytes()
		for range 6 {
			n.ahead(commit)
		}
		if beside := n.nodes[4].store.UncommittedBytes(); alone < 3<<20 || beside > 2100<<10 {
			t.Errorf("the heavy writer has queued %d KiB alone, and %d KiB beside the light one", alone>>10, beside>>10)
		}
	})
}

func TestHeavyWritersGetEqualShares(t *testing.T) {
	withNeighbours(t, 8<<20, func(t *testing.T, n *neighbours) {
		var counters []*atomic.Int64
		for _, size := range []int{32 << 10, 200 << 10, 512 << 10} {
			counters = append(counters, n.flood(size, n.newTopic(2, 3)))
		}
		time.Sleep(4 * time.Second)
		var shares []int64
		for _, written := range counters {
			shares = append(shares, written.Load()>>10)
		}
		if least := slices.Min(shares); least < 8<<10 || slices.Max(shares) > least+least/4 {
			t.Errorf("the writers have written %v KiB", shares)
		}
	})
}

// The ISRs do not change here, so the partition waits for its follower during the whole test.
func TestDeadFollowerDelaysNoOtherPartition(t *testing.T) {
	for name, fail := range map[string]func(*neighbours){
		"silent": func(n *neighbours) { n.separate(1, 3) },
		"disk hangs": func(n *neighbours) {
			rule := n.nodes[3].disk.Inject(vfs.Rule{Ops: vfs.OpSync, Pattern: "*.wal", Delay: 3 * time.Second})
			n.t.Cleanup(func() {
				rule.Remove()
				time.Sleep(3 * time.Second)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withNeighbours(t, 4<<20, func(t *testing.T, n *neighbours) {
				n.restartAll(roomForLargeBatches) // an append that waits for the next file would stop the virtual clock
				n.set(&n.still, true)
				stuck := n.flood(128<<10, n.newTopic(2, 3))
				other := n.flood(128<<10, n.newTopic(2, 4))
				commit := n.light(n.newTopic(2, 4))
				n.ahead(commit)
				fail(n)
				for _, writer := range []*atomic.Int64{other, stuck} {
					before := writer.Load()
					time.Sleep(time.Second)
					if written := writer.Load() - before; written < 1<<20 {
						t.Errorf("a writer has written %d KiB in a second, on a link of 4 MiB/s", written>>10)
					}
				}
			})
		})
	}
}

// The record needs longer than a follower may be silent, and longer than it may lag.
func TestLargeRecordOnASlowLink(t *testing.T) {
	withNeighbours(t, 1<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(roomForLargeBatches)
		files, other := n.newTopic(2, 3), n.newTopic(2, 3)
		commit := n.light(n.newTopic(2, 3))
		var commits []func() error
		for i, r := range []*Replica{files, other} {
			raw, info := n.batch([]int{7 << 20, 2 << 20}[i])
			large, err := n.write(new(Writer), r, raw, info)
			if err != nil {
				t.Fatal(err)
			}
			commits = append(commits, large)
			if most := n.ahead(commit); most > 1300<<10 {
				t.Errorf("a follower has received %d KiB ahead of a light record", most>>10)
			}
		}
		for _, large := range commits {
			if err := large(); err != nil {
				t.Fatal(err)
			}
		}
		n.equal(files.id.Topic, 2, 1, 2, 3)
		n.equal(other.id.Topic, 2, 1, 2, 3)
		n.wantNoISRChange()
	})
}

// Batches that admission does not see, such as those of mirrors, may be due together.
func TestLargeBatchesTakeTurnsOnAStream(t *testing.T) {
	withNeighbours(t, 8<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(roomForLargeBatches)
		topics := []*Replica{n.newTopic(2, 3), n.newTopic(2, 3), n.newTopic(2, 3)}
		for round := range 2 {
			for i, r := range topics {
				n.produce(r, string(bytes.Repeat([]byte{byte(3*round + i)}, 2<<20)), true)
			}
		}
		for _, r := range topics {
			n.equal(r.id.Topic, 3, 1, 2, 3)
		}
	})
}

// Between builds that know no pieces, the record is one frame, and the follower reports that it arrives.
func TestFollowerThatReceivesALargeFrameIsAlive(t *testing.T) {
	withNeighbours(t, 1<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(func(x *netNode) {
			roomForLargeBatches(x)
			x.frames = 0
		})
		r := n.newTopic(2, 3)
		if err := ended(t, n.produce(r, string(make([]byte, 4<<20)), true)); err != nil {
			t.Fatal(err)
		}
		n.wantNoISRChange()
	})
}

func TestFollowerThatHangsDuringALargeRecordLeaves(t *testing.T) {
	withNeighbours(t, 1<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(roomForLargeBatches)
		files, other := n.newTopic(2, 3), n.newTopic(2, 3)
		rule := n.nodes[3].disk.Inject(vfs.Rule{Ops: vfs.OpSync, Pattern: "*.wal", Delay: 10 * time.Second})
		n.produce(other, "its sync hangs", false)
		time.Sleep(10 * time.Millisecond)
		large := n.produce(files, string(make([]byte, 8<<20)), true)
		time.Sleep(6 * time.Second)
		if isr := n.isr(files.Topic()); !slices.Equal(isr, []int32{1, 2}) {
			t.Errorf("the ISR is %v", isr)
		}
		rule.Remove()
		if err := ended(t, large); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
	})
}

// These partitions were written while nothing limited them, and now compete for the link.
func TestSmallestBacklogGoesFirst(t *testing.T) {
	withNeighbours(t, 8<<20, func(t *testing.T, n *neighbours) {
		quiet := n.newTopic(2, 3)
		var busy []*Replica
		for range 40 {
			busy = append(busy, n.newTopic(2, 3))
		}
		n.ahead(n.light(quiet))
		for _, r := range slices.Repeat(busy, 2) {
			n.produce(r, string(make([]byte, 200<<10)), false)
		}
		before := n.links.delivered[2].Load()
		if err := ended(t, n.produce(quiet, string(make([]byte, 50<<10)), true)); err != nil {
			t.Fatal(err)
		}
		if ahead := n.links.delivered[2].Load() - before; ahead > 3<<20 {
			t.Errorf("a follower has received %d KiB ahead of the partition with the least to send", ahead>>10)
		}
		for _, r := range busy {
			n.equal(r.id.Topic, 3, 1, 2, 3)
		}
	})
}

// Whatever ends a leadership or a follower's part in it, its batches must leave the queues, or the other writers would wait for ever.
func TestQueuesEmptyWhenReplicationEnds(t *testing.T) {
	for name, end := range map[string]func(*neighbours, *Replica){
		"another leader": func(n *neighbours, r *Replica) { n.lead(r.Topic(), 2, 2, 3) },
		"a new epoch":    func(n *neighbours, r *Replica) { n.lead(r.Topic(), 1, 1, 2, 3) },
		"isolation":      func(n *neighbours, _ *Replica) { n.nodes[1].set.SetIsolated(true) },
		"a drop":         func(_ *neighbours, r *Replica) { r.drop() },
		"stopped followers": func(n *neighbours, _ *Replica) {
			n.network.stop(2)
			n.network.stop(3)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withNeighbours(t, 16<<10, func(t *testing.T, n *neighbours) {
				r := n.newTopic(2, 3)
				raw, info := n.batch(200 << 10)
				if _, err := n.write(new(Writer), r, raw, info); err != nil {
					t.Fatal(err)
				}
				end(n, r)
				time.Sleep(10 * time.Millisecond)
				set := n.nodes[1].set
				senders := set.allSenders()
				set.admission.mu.Lock()
				defer set.admission.mu.Unlock()
				queued := set.admission.disk.InFlight()
				for _, s := range senders {
					queued += s.queue.InFlight()
				}
				if queued != 0 {
					t.Errorf("%d bytes are still queued", queued)
				}
			})
		})
	}
}

func TestMalformedPiecesEndTheStream(t *testing.T) {
	piece := func(seq, position byte, data string) []byte {
		return append([]byte{7: seq, 11: position}, data...)
	}
	push := append([]byte{7: 9}, make([]byte, pushHead)...)
	markPieces(push[8:])
	r := newNetwork(t, 1).nodes[1].set
	for name, frames := range map[string][][]byte{
		"too short":       {{1, 2, 3}},
		"a gap":           {piece(1, 0, "ab"), piece(2, 3, "cd")},
		"an old sequence": {piece(2, 0, "ab"), piece(2, 2, "cd")},
	} {
		v := &receiver{set: r, wake: make(chan struct{}, 1)}
		var err error
		for _, frame := range frames {
			err = v.takePiece(frame)
		}
		if !errors.Is(err, errFrame) {
			t.Errorf("%s: %v", name, err)
		}
	}
	v := &receiver{set: r, stream: &script{}, wake: make(chan struct{}, 1)}
	if err := v.take(t.Context(), push); !errors.Is(err, errFrame) {
		t.Errorf("a push without its pieces: %v", err)
	}
}

// The other partitions are written without admission, as by a mirror, and keep the stream full.
func TestBusyStreamStillCarriesPieces(t *testing.T) {
	withNeighbours(t, 4<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(roomForLargeBatches)
		files, busy := n.newTopic(2, 3), n.newTopic(2, 3)
		for range 80 {
			n.produce(busy, string(make([]byte, 200<<10)), false)
		}
		if err := ended(t, n.produce(files, string(make([]byte, 2<<20)), true)); err != nil {
			t.Fatal(err)
		}
		if committed := busy.HighWatermark(); committed > 60 {
			t.Errorf("the large batch has waited for %d of 80 batches of another partition", committed)
		}
	})
}

func TestExpectedWriterIsNotAwaitedForLong(t *testing.T) {
	withNeighbours(t, 0, func(t *testing.T, n *neighbours) {
		r := n.newTopic(2, 3)
		blocker, _ := r.RequestTurn(new(Writer), 1<<20, 0)
		var behind, ahead Writer
		first, _ := r.RequestTurn(&ahead, 4<<20, 0)
		blocker.Cancel()
		second, _ := r.RequestTurn(&behind, 1000, 1<<20) // the rest of this request is never appended
		last, _ := r.RequestTurn(&ahead, 1<<20, 0)
		began := time.Now()
		for _, turn := range []*Turn{first, second, last} {
			if err := turn.Wait(t.Context(), began.Add(time.Second)); err != nil {
				t.Fatal(err)
			}
			turn.Cancel()
		}
		if waited := time.Since(began); waited == 0 || waited > 10*time.Millisecond {
			t.Errorf("the last batch has waited %v for an empty queue", waited)
		}
	})
}

// The pieces that a follower has collected must never end up at an offset of another epoch.
func TestLeaderChangesDuringPieces(t *testing.T) {
	withNeighbours(t, 2<<20, func(t *testing.T, n *neighbours) {
		n.restartAll(roomForLargeBatches)
		r := n.newTopic(2, 3)
		first := n.produce(r, string(bytes.Repeat([]byte("a"), 4<<20)), true)
		time.Sleep(200 * time.Millisecond)
		n.lead(r.Topic(), 2, 1, 2, 3)
		if err := ended(t, first); !errors.Is(err, ErrNotLeader) {
			t.Fatalf("the record of the former leader: %v", err)
		}
		if err := ended(t, n.produce(n.replica(2, r.id.Topic), "replaces it", true)); err != nil {
			t.Fatal(err)
		}
		n.lead(r.Topic(), 1, 1, 2, 3) // while its first batch is still being sent
		if err := ended(t, n.produce(r, string(bytes.Repeat([]byte("b"), 4<<20)), true)); err != nil {
			t.Fatal(err)
		}
		n.equal(r.id.Topic, 3, 1, 2, 3)
	})
}
