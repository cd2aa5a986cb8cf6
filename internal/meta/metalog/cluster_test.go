package metalog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// testCluster runs several Logs in one process. Messages are encoded and decoded; lossy links drop them at random.
type testCluster struct {
	t       *testing.T
	mu      sync.Mutex // guards logs, lossy, rng
	logs    []*Log     // nil while stopped
	dirs    []string
	boots   []uint64
	members []Member
	lossy   bool
	cut     int32 // the node that is disconnected from all others; 0 for none
	rng     *rand.Rand
	term    uint64
	leads   []int64 // the epoch that each node led last
}

func (c *testCluster) Send(m *Message) {
	b := AppendMessage(nil, m)
	c.mu.Lock()
	drop := c.lossy && c.rng.IntN(10) == 0 || c.cut != 0 && (m.From.NodeID == c.cut || m.To.NodeID == c.cut)
	to := c.logs[m.To.NodeID-1]
	c.mu.Unlock()
	if drop || to == nil {
		return
	}
	got, err := DecodeMessage(b)
	if err != nil {
		c.t.Errorf("message of type %d: %v", m.Type, err)
		return
	}
	to.Deliver(got)
}

func newTestCluster(t *testing.T, n, founders int) *testCluster {
	c := &testCluster{t: t, rng: rand.New(rand.NewPCG(1, 2)), logs: make([]*Log, n), boots: make([]uint64, n), leads: make([]int64, n)}
	for i := range n {
		c.dirs = append(c.dirs, t.TempDir())
		c.members = append(c.members, Member{NodeID: int32(i + 1), DiskID: uuid.UUID{0: byte(i + 1)}})
	}
	for i := range n {
		c.start(i, founders)
	}
	t.Cleanup(func() {
		for i := range c.logs {
			c.stop(i)
		}
	})
	return c
}

func (c *testCluster) start(i, founders int) {
	c.boots[i]++
	l, err := Open(Options{
		Dir: c.dirs[i], Self: c.members[i], Boot: c.boots[i], SlotBytes: 256 << 10, HistoryBytes: 512 << 10, ImageBytes: 100 << 10, TailBytes: 20 << 10,
		Genesis:   Genesis{ClusterID: "three", Founders: c.members[:founders], TimestampMs: 1, MetadataVersion: metadata.LatestVersion},
		Transport: c, TickEvery: 5 * time.Millisecond,
		OnHalt: func(err error) { c.t.Errorf("node %d: %v", i+1, err) },
		Logger: slog.New(slog.NewTextHandler(io.Discard, nil)),
	})
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	c.logs[i] = l
	c.mu.Unlock()
	l.Start()
	l.SetMembers(c.members)
}

func (c *testCluster) stop(i int) {
	c.mu.Lock()
	l := c.logs[i]
	c.logs[i] = nil
	c.mu.Unlock()
	if l != nil {
		if err := l.Close(); err != nil {
			c.t.Errorf("close node %d: %v", i+1, err)
		}
	}
}

func (c *testCluster) lead(i int) *Log {
	c.t.Helper()
	c.term++
	c.logs[i].Claimed(c.term, c.logs[i].SelfBallot())
	waitLeader(c.t, c.logs[i])
	return c.logs[i]
}

func (c *testCluster) propose(l *Log, from, n int) {
	c.t.Helper()
	for k := from; k < from+n; k++ {
		name := fmt.Sprint(k % 50)
		_, err := l.Propose(context.Background(), func(*metadata.Image) ([]metadata.Event, error) {
			return []metadata.Event{&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Name: name, Set: map[string]string{"n": fmt.Sprint(k), "pad": fmt.Sprintf("%0200d", k)}}}, nil
		})
		if err != nil {
			c.t.Fatalf("propose %d: %v", k, err)
		}
	}
}

// agree waits until the image of all running nodes equals the leader's.
func (c *testCluster) agree(leader *Log) {
	c.t.Helper()
	want := leader.Image()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	for i, l := range c.logs {
		if l == nil {
			continue
		}
		if err := l.WaitApplied(ctx, want.Offset()); err != nil {
			c.t.Fatalf("node %d did not reach offset %d: %v; %+v", i+1, want.Offset(), err, l.Status())
		}
		if l.Image().Hash() != want.Hash() {
			c.t.Fatalf("node %d: different image at offset %d", i+1, want.Offset())
		}
	}
}

func TestThreeVotersFailOver(t *testing.T) {
	c := newTestCluster(t, 3, 3)
	one := c.lead(0)
	c.propose(one, 0, 200)
	c.agree(one)
	c.mu.Lock()
	c.lossy = true
	c.mu.Unlock()
	c.propose(one, 200, 100)
	two := c.lead(1)
	if _, err := one.Propose(context.Background(), setConfig("a", "b")); !errors.Is(err, ErrNotController) && !errors.Is(err, ErrUnknownOutcome) {
		t.Fatalf("the old leader returned %v", err)
	}
	c.propose(two, 300, 100)
	c.stop(0)
	c.propose(two, 400, 100)
	c.start(0, 3)
	c.agree(two)
	three := c.lead(2)
	c.propose(three, 500, 20)
	c.agree(three)
	for _, l := range c.logs {
		if got := l.Image().Config(metadata.ResourceBroker, "19")["n"]; got != "519" {
			t.Fatalf("node has %q", got)
		}
	}
}

// TestOldLeaderDoesNotAnswerFromThePast checks that a leader that was disconnected while another took over answers nothing from its stale
// image, not even when no event has to be appended.
func TestOldLeaderDoesNotAnswerFromThePast(t *testing.T) {
	c := newTestCluster(t, 3, 3)
	one := c.lead(0)
	c.propose(one, 0, 20)
	nothing := func(*metadata.Image) ([]metadata.Event, error) { return nil, nil }
	if _, err := one.Propose(context.Background(), nothing); err != nil {
		t.Fatalf("propose without events on a leader with followers: %v", err)
	}
	c.agree(one)
	c.mu.Lock()
	c.cut = 1
	c.mu.Unlock()
	two := c.lead(1)
	c.propose(two, 20, 5)
	result := make(chan error, 1)
	go func() {
		_, err := one.Propose(context.Background(), nothing)
		result <- err
	}()
	select {
	case err := <-result:
		t.Fatalf("the old leader returned %v while another one leads", err)
	case <-time.After(200 * time.Millisecond):
	}
	c.mu.Lock()
	c.cut = 0
	c.mu.Unlock()
	select {
	case err := <-result:
		if !errors.Is(err, ErrNotController) {
			t.Errorf("the old leader returned %v, want ErrNotController", err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("the old leader did not answer")
	}
	c.propose(two, 25, 5)
	c.agree(two)
}

func TestLaggingMemberGetsHistoryAndImage(t *testing.T) {
	c := newTestCluster(t, 4, 3)
	one := c.lead(0)
	c.propose(one, 0, 50)
	c.agree(one)
	c.stop(2)
	c.stop(3)
	c.propose(one, 50, 500) // more than is kept in memory
	c.start(2, 3)
	c.agree(one)
	for n := 550; one.StartOffset() <= 600; n += 500 { // until entries that the fourth node lacks are recycled
		if n > 30000 {
			t.Fatalf("nothing was recycled: %+v", one.Status())
		}
		c.propose(one, n, 500)
	}
	c.start(3, 3)
	c.agree(one)
	if _, _, err := c.logs[3].ReadEntries(0, 1000); !errors.Is(err, ErrOffsetOutOfRange) {
		t.Fatalf("entries below an installed image: %v", err)
	}
	for i := range c.logs { // recover all of it from disk
		c.stop(i)
		c.start(i, 3)
	}
	four := c.lead(3)
	c.propose(four, 0, 10)
	c.agree(four)
}

// changeVoters retries until the members of the new set have answered the new leader.
func (c *testCluster) changeVoters(l *Log, members []Member) {
	c.t.Helper()
	poll.Until(c.t, 30*time.Second, "the change of voters", func() error {
		_, err := l.ChangeVoters(context.Background(), members)
		if err != nil && !errors.Is(err, ErrVotersAway) {
			c.t.Fatal(err)
		}
		return err
	})
}

// A change of voters that could not be committed would stop the metadata log permanently: it is in force at once and cannot be undone.
// Node 3 is dead, so neither may node 2 leave, nor may node 4 join while it does not run.
func TestVotersKeepAMajority(t *testing.T) {
	c := newTestCluster(t, 4, 3)
	one := c.lead(0)
	c.propose(one, 0, 5)
	c.agree(one)
	c.stop(2)
	c.stop(3)
	ticks := func() int {
		n := make(chan int)
		one.do(func(o *owner) { n <- int(o.ticks) })
		return <-n
	}
	for from := ticks(); ticks() < from+30; { // their last replies are too old from now on
		time.Sleep(5 * time.Millisecond)
	}
	for _, members := range [][]Member{{c.members[0], c.members[2]}, c.members} {
		if _, err := one.ChangeVoters(context.Background(), members); !errors.Is(err, ErrVotersAway) {
			t.Fatalf("voters %v: %v", members, err)
		}
	}
	c.propose(one, 5, 5)
	c.start(3, 3)
	c.changeVoters(one, c.members)
	c.changeVoters(one, []Member{c.members[0], c.members[1], c.members[3]})
	c.propose(one, 10, 5)
	c.agree(one)
}

func TestVotersChangeOneByOne(t *testing.T) {
	c := newTestCluster(t, 4, 3)
	one := c.lead(0)
	ctx := context.Background()
	c.propose(one, 0, 1) // commits the founding entries first
	if _, err := one.ChangeVoters(ctx, c.members[1:]); !errors.Is(err, ErrVotersChange) {
		t.Fatalf("replace two voters at once: %v", err)
	}
	if _, err := one.ChangeVoters(ctx, c.members[1:3]); !errors.Is(err, ErrVotersChange) {
		t.Fatalf("remove the controller: %v", err)
	}
	c.changeVoters(one, c.members)
	c.changeVoters(one, []Member{c.members[0], c.members[1], c.members[3]})
	c.stop(2) // no longer a voter
	c.stop(1)
	c.propose(one, 0, 20) // needs 1 and 4, two of the three voters
	c.agree(one)
	if v := one.Image().Voters(); len(v) != 3 || v[2] != c.members[3] {
		t.Fatalf("voters in the image: %v", v)
	}
}

// TestAcknowledgedSurvivesCrash proposes on an in-memory disk and cuts the power, repeatedly.
func TestAcknowledgedSurvivesCrash(t *testing.T) {
	for seed := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, 7))
		mem := vfs.NewMem()
		if err := mem.MkdirAll("/meta", 0o700); err != nil {
			t.Fatal(err)
		}
		if err := mem.SyncDir("/"); err != nil {
			t.Fatal(err)
		}
		acked := -1
		for boot := uint64(1); boot <= 4; boot++ {
			o := soloOptions(mem, "/meta", boot)
			o.SlotBytes, o.ImageBytes, o.HistoryBytes = 128<<10, 8<<10, 256<<10
			o.OnHalt = func(error) {}
			l, err := Open(o)
			if err != nil {
				t.Fatalf("seed %d boot %d: %v", seed, boot, err)
			}
			l.Start()
			l.Claimed(l.Status().Ballot.Term+1, l.SelfBallot())
			waitLeader(t, l)
			if acked >= 0 {
				var n int
				_, err := fmt.Sscan(l.Image().Config(metadata.ResourceBroker, "1")["n"], &n)
				if ctx := context.Background(); err != nil || n < acked {
					if perr := l.WaitApplied(ctx, l.Commit()-1); perr != nil {
						t.Fatal(perr)
					}
					_, _ = fmt.Sscan(l.Image().Config(metadata.ResourceBroker, "1")["n"], &n)
				}
				if n < acked {
					t.Fatalf("seed %d boot %d: %d acknowledged, %d recovered", seed, boot, acked, n)
				}
				acked = n
			}
			stop := time.Duration(1+rng.IntN(10)) * time.Millisecond
			var next *vfs.Mem
			var crashing atomic.Bool
			done := make(chan struct{})
			go func() {
				time.Sleep(stop)
				crashing.Store(true) // later acknowledgements may be missing on the disk
				next = mem.Crash(rng)
				close(done)
			}()
			for k := acked + 1; ; k++ {
				_, err := l.Propose(context.Background(), setConfig("n", fmt.Sprint(k)))
				if crashing.Load() {
					break
				}
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				acked = k
			}
			<-done
			_ = l.Close() // errors are expected after the crash
			mem = next
		}
	}
}

// TestProposalIsAllOrNothing cuts the power while proposals with many events are written. After a restart each proposal has taken effect as a
// whole or not at all (M23, B6).
func TestProposalIsAllOrNothing(t *testing.T) {
	const events = 60
	whole, lost := 0, 0
	for seed := uint64(0); seed < 60 || seed < 600 && (whole == 0 || lost == 0); seed++ { // a busy machine needs more seeds, and later crashes
		rng := rand.New(rand.NewPCG(seed, 11))
		mem := vfs.NewMem()
		if err := errors.Join(mem.MkdirAll("/meta", 0o700), mem.SyncDir("/")); err != nil {
			t.Fatal(err)
		}
		o := soloOptions(mem, "/meta", 1)
		o.OnHalt = func(error) {}
		l, err := Open(o)
		if err != nil {
			t.Fatal(err)
		}
		l.Start()
		l.Claimed(l.Status().Ballot.Term+1, l.SelfBallot())
		waitLeader(t, l)
		var current, during atomic.Int64 // numbers of proposals: the latest, and the one during which the power was cut
		crashed := make(chan *vfs.Mem)
		go func() {
			time.Sleep(time.Duration(rng.IntN(2000<<min(seed/60, 4))) * time.Microsecond)
			during.Store(current.Load())
			crashed <- mem.Crash(rng)
		}()
		var next *vfs.Mem
		for next == nil {
			select {
			case next = <-crashed:
			default:
				proposed := current.Add(1)
				_, _ = l.Propose(context.Background(), func(*metadata.Image) (evs []metadata.Event, err error) { // may fail after the crash
					for i := range events {
						evs = append(evs, &metadata.ConfigChanged{Resource: metadata.ResourceBroker, Name: fmt.Sprint(i), Set: map[string]string{"n": fmt.Sprint(proposed)}})
					}
					return evs, nil
				})
			}
		}
		_ = l.Close() // errors are expected after the crash
		o = soloOptions(next, "/meta", 2)
		if l, err = Open(o); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		l.Start()
		l.Claimed(l.Status().Ballot.Term+1, l.SelfBallot())
		waitLeader(t, l)
		im := l.Image()
		first := im.Config(metadata.ResourceBroker, "0")["n"]
		for i := range events {
			if n := im.Config(metadata.ResourceBroker, fmt.Sprint(i))["n"]; n != first {
				t.Fatalf("seed %d: event 0 is of proposal %q, event %d of %q", seed, first, i, n)
			}
		}
		if last := during.Load(); first == fmt.Sprint(last) || first == fmt.Sprint(last+1) {
			whole++
		} else {
			lost++
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if whole == 0 || lost == 0 {
		t.Errorf("the last proposal survived %d times and was lost %d times: both must happen for the test to prove something", whole, lost)
	}
}

// A disk that the cluster refuses never becomes a voter, whatever older image its proposer has seen: the node could not return with a new one.
func TestRefusedDiskNeverVotes(t *testing.T) {
	c := newTestCluster(t, 4, 3)
	one := c.lead(0)
	ctx := context.Background()
	four := c.members[3]
	for _, ev := range []metadata.Event{&metadata.NodeAdded{NodeID: four.NodeID, DiskID: four.DiskID}, &metadata.NodeRemoved{NodeID: four.NodeID, DiskID: four.DiskID}} {
		if _, err := one.Propose(ctx, func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{ev}, nil }); err != nil {
			t.Fatal(err)
		}
	}
	poll.Until(t, 30*time.Second, "the change of voters to be refused for good", func() error {
		_, err := one.ChangeVoters(ctx, c.members)
		if errors.Is(err, ErrVotersChange) {
			return nil
		}
		if !errors.Is(err, ErrVotersAway) && !errors.Is(err, ErrBusy) {
			t.Fatalf("a removed disk becomes a voter: %v", err)
		}
		return err
	})
}
