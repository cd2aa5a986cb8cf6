package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// A replica that lacks much is copied on the catch-up stream and returns to the ISR while the partition is written without
// pause, also if the follower's build does not know credits.
func TestCopyWhileThePartitionIsWritten(t *testing.T) {
	for _, version := range []int32{creditsSince, creditsSince - 1} {
		t.Run(fmt.Sprintf("version %d", version), func(t *testing.T) {
			n := newNetwork(t, 3)
			n.nodes[3].version = version
			id := n.topic("t", 7, 1, 2, 3)
			n.stop(3)
			n.until("the ISR is without node 3", func() bool { return !slices.Contains(n.isr("t"), 3) })
			r := n.replica(1, id)
			large := strings.Repeat("x", 200<<10)
			for range 50 {
				n.until("there is room in the WAL", func() bool {
					err := ended(t, n.produce(r, large, true))
					if err != nil && !errors.Is(err, partition.ErrWALFull) {
						t.Fatal(err)
					}
					return err == nil
				})
			}
			n.start(3)
			written := 0
			for deadline := time.Now().Add(20 * time.Second); !slices.Contains(n.isr("t"), 3) || r.links.Load() != nil && linkTo(r.links.Load(), 3).lane.Load().class != peer.ClassLive; written++ {
				if time.Now().After(deadline) {
					t.Fatalf("node 3 is not in sync and on the live stream after %d more records", written)
				}
				n.until("a small record is appended", func() bool { return !errors.Is(<-n.produce(r, "small", false), partition.ErrWALFull) })
			}
			n.equal(id, int64(50+written), 1, 2, 3)
			s := n.nodes[1].set.sender(3, peer.ClassCatchUp)
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.session == nil || s.session.pushed < 4<<20 || s.session.credits != (version >= creditsSince) {
				t.Errorf("the catch-up stream was not used as expected: %+v", s.session)
			}
		})
	}
}

// G5 also limits small replicas that move, because a hundred of them start together.
func TestSmallMoveIsCopiedOnCredit(t *testing.T) {
	for _, topic := range []string{"t", metadata.OffsetsTopic} {
		t.Run(topic, func(t *testing.T) { smallMove(t, topic) })
	}
}

func smallMove(t *testing.T, topic string) {
	n := newNetwork(t, 3)
	id := n.topic(topic, 7, 1, 2)
	const batches, size = 6, 100 << 10
	for range batches {
		if err := ended(t, n.produce(n.replica(1, id), strings.Repeat("x", size), true)); err != nil {
			t.Fatal(err)
		}
	}
	n.mu.Lock()
	err := n.commit(&metadata.AssignPartition{Name: topic, TopicID: id, Replicas: []int32{1, 3, 2}, Adding: []int32{3}, Removing: []int32{2},
		PartitionEpoch: n.im.Topic(topic).Partitions[0].PartitionEpoch + 1})
	n.mu.Unlock()
	if err != nil {
		t.Fatal(err)
	}
	n.equal(id, batches, 1, 3)
	s := n.nodes[1].set.sender(3, peer.ClassCatchUp)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.session == nil || s.session.pushed < batches*size {
		t.Errorf("not all was copied on the catch-up stream: %+v", s.session)
	}
}

// A stream ends while a copy waits for credits. The copy continues on the next stream.
func TestCopyContinuesOnTheNextStream(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2)
	r := n.replica(1, id)
	for range 50 {
		if err := ended(t, n.produce(r, strings.Repeat("x", 100<<10), true)); err != nil {
			t.Fatal(err)
		}
	}
	s, credits := n.nodes[1].set.sender(3, peer.ClassCatchUp), &n.nodes[3].set.copies.mu
	credits.Lock()
	n.assign("t", []int32{1, 2}, 1, 2, 3)
	n.until("the copy waits for credits", func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		l := linkTo(r.links.Load(), 3)
		return l != nil && l.lane.Load() == s && s.session != nil && l.queued.Load() && len(s.dirty) == 0
	})
	n.mu.Lock()
	for _, stream := range n.open {
		_ = stream.Close()
	}
	n.mu.Unlock()
	credits.Unlock()
	n.until("node 3 is in the ISR", func() bool { return slices.Contains(n.isr("t"), 3) })
}

// A new node has no clients and grants as much as it can take. The node that it copies from must still yield to its own.
func TestCopyNeedsCreditsFromBothNodes(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2)
	r := n.replica(1, id)
	const batches, size = 50, 100 << 10
	for range batches {
		if err := ended(t, n.produce(r, strings.Repeat("x", size), true)); err != nil {
			t.Fatal(err)
		}
	}
	s := r.set.sender(3, peer.ClassCatchUp)
	n.assign("t", []int32{1, 2}, 1, 2, 3)
	n.equal(id, batches, 1, 3)
	s.mu.Lock()
	x := s.session
	pushed := x.pushed
	s.mu.Unlock()
	r.set.copies.mu.Lock()
	granted := x.local.granted
	r.set.copies.mu.Unlock()
	if pushed < batches*size-nearBytes || granted < pushed-turnBytes-size { // the smallest part may exceed the credit
		t.Errorf("%d bytes were copied, but the leader's node has granted %d", pushed, granted)
	}
}

// A new leader learns what a follower lacks from the answer to its first push. It must ask for credits for that push if an
// earlier copy has used them up.
func TestProbeAsksForCredits(t *testing.T) {
	n := newNetwork(t, 3)
	n.stop(3)
	r := n.replica(1, n.topic("t", 7, 1, 2, 3))
	s, x := newSender(r.set, 3, peer.ClassCatchUp), &session{brokerEpoch: n.im.Broker(3).Epoch, credits: true}
	s.begin(x)
	r.mu.Lock()
	s.attach(linkTo(r.links.Load(), 3), r.set.nowMs())
	r.mu.Unlock()
	stream := &memStream{out: make(chan memFrame), quit: make(chan struct{}), deaf: &atomic.Bool{}}
	var pushing sync.WaitGroup
	defer pushing.Wait()
	defer close(stream.quit)
	pushing.Go(func() { _ = s.pushCopies(t.Context(), stream, x) })
	n.until("the sender asks for credits", func() bool {
		f := <-stream.out
		d, err := readDemand(f.b)
		return f.t == frameDemand && err == nil && d.left > 0
	})
}

func TestCommitsAreMeasuredWithoutCopies(t *testing.T) {
	n := newNetwork(t, 2)
	if err := ended(t, n.produce(n.replica(1, n.topic("t", 7, 1, 2)), "a", true)); err != nil {
		t.Fatal(err)
	}
	for _, node := range n.nodes {
		c := &node.set.copies
		n.until("the node knows how long a commit takes, and is idle again", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.budget.calm > 0 && !c.awake.Load()
		})
	}
}

// pings is a stream on which pings arrive until it is closed.
type pings struct {
	peer.Stream
	closed atomic.Bool
}

func (s *pings) SetDeadline(time.Time) error { return nil }

func (s *pings) Close() error {
	s.closed.Store(true)
	return nil
}

func (s *pings) ReadFrame([]byte) (peer.FrameType, []byte, error) {
	if s.closed.Load() {
		return 0, nil, io.EOF
	}
	return framePing, nil, nil
}

// TestReadAheadEnds ends the context of a catch-up stream at any moment of the work on its frames.
func TestReadAheadEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range 500 {
			ctx, cancel := context.WithCancel(t.Context())
			v := &receiver{stream: &pings{}, wake: make(chan struct{}, 1)}
			go func() {
				runtime.Gosched()
				cancel()
			}()
			if err := v.readAhead(ctx); err == nil { // a deadlock ends the test
				t.Fatal("no error after the end of the context")
			}
		}
	})
}

// script is a stream on which the given frames arrive. It records whether each read was given a buffer.
type script struct {
	pings
	frames   []peer.FrameType
	buffered []bool
}

func (s *script) Peer() *peer.Hello { return &peer.Hello{} }

func (s *script) ReadFrame(dst []byte) (peer.FrameType, []byte, error) {
	i := len(s.buffered)
	if i == len(s.frames) {
		return 0, nil, io.EOF
	}
	s.buffered = append(s.buffered, cap(dst) > 0)
	if s.frames[i] == framePush {
		dst = binary.BigEndian.AppendUint64(dst, uint64(i+1))
	}
	return s.frames[i], dst, nil
}

// A copy that yields to clients pauses for longer than a ping, and must not allocate its buffers again each time.
func TestBuffersAreKeptUntilTheStreamIsIdle(t *testing.T) {
	const buffers = 2 // readAhead uses them in turn
	pause := slices.Repeat([]peer.FrameType{framePing}, idlePings-1)
	stream := &script{frames: slices.Concat([]peer.FrameType{framePush, framePush}, pause, []peer.FrameType{framePush}, pause)}
	idle := len(stream.frames) + buffers
	stream.frames = append(stream.frames, pause...)
	v := &receiver{set: newNetwork(t, 1).nodes[1].set, stream: stream, wake: make(chan struct{}, 1), intake: &intake{}}
	if err := v.readAhead(t.Context()); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	if slices.Contains(stream.buffered[buffers:idle], false) || slices.Contains(stream.buffered[idle:], true) {
		t.Errorf("reads with a buffer: %v, want those from %d to %d", stream.buffered, buffers, idle-1)
	}
}
