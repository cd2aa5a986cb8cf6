package group

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// shareRig is a coordinator with one partition, a topic "t" with two, and the machine of a share coordinator.
type shareRig struct {
	*testing.T
	c     *Coordinator
	log   *statelogtest.Log
	epoch int32
	topic share.Topic

	mu      sync.Mutex // protects the fields below
	machine *state.Machine
	sink    statelogtest.Sink
	down    bool
	calls   int
}

func withShareRig(t *testing.T, test func(*shareRig)) {
	withShareRigOf(t, func(t *testing.T) *metadata.Image { return trashRig(t, metadata.ShareGroupVersion).im }, test)
}

// withShareRigOf needs an image with a topic t of two partitions.
func withShareRigOf(t *testing.T, image func(*testing.T) *metadata.Image, test func(*shareRig)) {
	synctest.Test(t, func(t *testing.T) {
		im := image(t)
		r := &shareRig{T: t, log: statelogtest.NewLog(time.Millisecond), topic: share.Topic{ID: im.Topic("t").ID, Name: "t", Partitions: 2}}
		r.machine = state.NewMachine(&state.Environment{}, statelog.NewJournal(&r.sink, 1<<20, time.Now()))
		r.c = New(Config{Image: func() *metadata.Image { return im }, ShareState: r}, r.log)
		r.c.SetPartitions(1)
		go r.c.Run(t.Context())
		r.failOver()
		test(r)
	})
}

func (r *shareRig) Do(_ context.Context, requests []state.Request) []state.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls++
	results := make([]state.Result, len(requests))
	for i := range requests {
		if results[i].Err = statelog.ErrNotCoordinator; !r.down {
			r.machine.Do(&requests[i], func(got state.Result) { results[i] = got })
		}
	}
	r.sink.Settle()
	return results
}

// setDown returns the number of calls so far.
func (r *shareRig) setDown(down bool) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.down = down
	return r.calls
}

func (r *shareRig) failOver() {
	r.epoch++
	r.log.Lead(0, r.epoch)
	r.c.Elected(0, r.epoch)
	time.Sleep(100 * time.Millisecond)
}

func (r *shareRig) beat(group string, epoch int32) (share.HeartbeatResult, error) {
	return r.c.ShareHeartbeat(r.Context(), group, &share.HeartbeatRequest{MemberID: "m", Epoch: epoch, Topics: []string{"t"}})
}

func (r *shareRig) wantAssigned(partitions int) {
	r.Helper()
	if result, err := r.beat("g", share.JoinEpoch); err != nil || len(result.Assignment[r.topic.ID]) != partitions {
		r.Fatalf("%+v, %v; want %d partitions", result, err, partitions)
	}
}

func (r *shareRig) reset(offset int64) error {
	return r.c.ResetShareOffsets(r.Context(), "g", []share.Reset{{Topic: r.topic, Offsets: map[int32]int64{0: offset}}})
}

func (r *shareRig) want(what string, got, want error) {
	r.Helper()
	if !errors.Is(got, want) {
		r.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (r *shareRig) summary() state.Result {
	return r.Do(r.Context(), []state.Request{{Op: state.OpSummary, Key: state.Key{Group: "g", Topic: r.topic.ID}}})[0]
}

func TestShareGroupWithoutShareCoordinator(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		r.want("reset", r.reset(7), nil)
		r.setDown(true)
		err := r.reset(9)
		if r.want("reset", err, statelog.ErrNotAvailable); errors.Is(err, statelog.ErrNotCoordinator) {
			r.Errorf("the error sends the client to another coordinator: %v", err)
		}
		_, err = r.c.ShareOffsets(r.Context(), "g", func(uuid.UUID) bool { return true })
		r.want("offsets", err, statelog.ErrNotAvailable)
		r.wantAssigned(0)
		r.failOver()
		time.Sleep(20 * time.Second)
		if calls := r.setDown(false); calls > 25 {
			r.Errorf("%d calls without a pause", calls)
		}
		time.Sleep(3 * time.Second)
		r.wantAssigned(2)
		if got := r.summary(); got.Start != 7 {
			r.Errorf("E12: %+v", got)
		}
	})
}

func TestShareGroupIsDeletedAfterItsState(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		r.wantAssigned(0)
		r.want("deletion", r.c.DeleteGroup(r.Context(), "g"), share.ErrNotEmpty)
		term, _ := r.c.host.Current(0)
		r.want("cleaning", term.Clean(), nil)
		r.failOver()
		r.wantAssigned(2)
		time.Sleep(time.Minute) // the session ends
		r.setDown(true)
		r.want("deletion", r.c.DeleteGroup(r.Context(), "g"), statelog.ErrNotAvailable)
		r.setDown(false)
		r.failOver()
		r.want("state after the deletion was resumed", r.summary().Err, state.ErrNotInitialized)
		r.want("reset", r.reset(3), nil)
		r.want("deletion", r.c.DeleteGroup(r.Context(), "g"), nil)
		r.want("state", r.summary().Err, state.ErrNotInitialized)
		for range 2 {
			var live statelog.Size
			_ = r.c.eachMachine(func(m *machine) { live = m.journal.Live })
			if groups, bytes := r.c.usage.groups.Load(), r.c.usage.memory.Used(); groups != 0 || bytes != 0 || live != (statelog.Size{}) {
				r.Errorf("%d groups, %d bytes and the records %v are left", groups, bytes, live)
			}
			r.failOver()
		}
		r.want("reset of a new group with the id", r.reset(5), nil)
		if got := r.summary(); got.Start != 5 {
			r.Errorf("E11: %+v", got)
		}
	})
}

func TestShareGroupOfACoordinatorThatIsCutOff(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		r.setDown(true)
		r.wantAssigned(0)
		r.log.Set(func(f *statelogtest.Faults) { f.CutOff = true })
		synctest.Wait()
		calls := r.setDown(false)
		for _, epoch := range []int32{share.JoinEpoch, 99} {
			_, err := r.beat("g", epoch)
			r.want("R18", err, statelog.ErrNotCoordinator)
		}
		_, err := r.c.DescribeShareGroup(r.Context(), "g")
		r.want("R18", err, statelog.ErrNotCoordinator)
		if time.Sleep(10 * time.Second); r.setDown(false) != calls {
			r.Error("it keeps sending its task")
		}
	})
}

func TestShareGroupKeepsItsID(t *testing.T) {
	withShareRig(t, func(r *shareRig) {
		r.want("commit", commitOne(r.c, "classic", "t", 0, 1), nil)
		_, err := r.beat("classic", share.JoinEpoch)
		r.want("heartbeat for a classic group", err, ErrGroupNotFound)
		r.wantAssigned(0)
		r.want("commit for a share group", commitOne(r.c, "g", "t", 0, 1), ErrGroupNotFound)

		r.log.Set(func(f *statelogtest.Faults) { f.Refuse = errors.New("too few replicas") })
		_, err = r.beat("new", share.JoinEpoch)
		r.want("join", err, statelog.ErrNotAvailable)
		if list, _ := r.c.List(); len(list) != 2 || list[1].Kind != KindShare || list[1].State != "Stable" {
			r.Errorf("groups: %+v", list)
		}
	})
}
