package membership

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/metadata"
	"github.com/chronik-io/chronik/internal/metalog"
)

// align repeats Align on the leader until the configuration has the wanted members.
func align(t *testing.T, nodes []*Membership, want []Member, reachable func(Member) bool) {
	t.Helper()
	var err error
	for deadline := time.Now().Add(20 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
		for _, n := range nodes {
			if !n.Leading() {
				continue
			}
			var done bool
			if done, err = n.Align(want, reachable); !done {
				continue
			}
			got := slices.Clone(n.Members())
			slices.SortFunc(got, func(a, b Member) int { return int(a.NodeID - b.NodeID) })
			if slices.Equal(got, want) {
				return
			}
		}
	}
	t.Fatalf("not aligned with %+v: %v", want, err)
}

// A fourth server joins as an observer, replaces a voter, and an unreachable one is never made a voter.
func TestAlign(t *testing.T) {
	claims := make(chan Claim, 64)
	nodes, all := three(t, claims)
	leader := int(wait(t, claims).NodeID) - 1
	o := options(t, 4, 104, claims)
	o.Founders = nil
	four := open(t, o)
	t.Cleanup(func() { four.Close() })
	if four.votes() {
		t.Error("a server that is in no configuration votes")
	}
	nodes = append(nodes, four)
	want := []Member{all[0].Self, all[1].Self, all[2].Self, o.Self}
	want[3].Voter = false
	up := func(Member) bool { return true }
	align(t, nodes, want, up)

	left := (leader + 1) % 3
	want[3].Voter = true
	if done, err := nodes[leader].Align(want, func(Member) bool { return false }); !done || err != nil {
		t.Errorf("an unreachable member: done %v, %v", done, err)
	}
	want = slices.Delete(want, left, left+1)
	align(t, nodes, want, up)
	if err := nodes[leader].Close(); err != nil {
		t.Fatal(err)
	}
	for wait(t, claims).NodeID == int32(leader+1) {
	}
}

// newLeader is the log of a node that has just begun to lead.
type newLeader struct {
	image  *metadata.Image
	commit int64
}

func (l newLeader) Status() metalog.Status {
	return metalog.Status{Role: metalog.RoleLeader, Commit: l.commit}
}
func (l newLeader) Image() *metadata.Image { return l.image }

func (l newLeader) WaitApplied(ctx context.Context, offset int64) error {
	if offset > l.image.Offset() {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestFollowWaitsForAllMembers(t *testing.T) {
	claims := make(chan Claim, 64)
	nodes, _ := three(t, claims)
	leader := nodes[wait(t, claims).NodeID-1]
	b := metadata.NewBatch(metadata.Empty())
	self := []metadata.Voter{{NodeID: leader.o.Self.NodeID, DiskID: leader.o.Self.DiskID}}
	if err := b.Apply(0, &metadata.ClusterFounded{ClusterID: "test-cluster", MetadataVersion: 1, Founders: self}); err != nil {
		t.Fatal(err)
	}
	alone, _ := b.Done()
	for name, log := range map[string]newLeader{"not founded": {metadata.Empty().WithOffset(0), 1}, "not applied": {alone, 9}} {
		ctx, cancel := context.WithTimeout(t.Context(), 10*alignEvery)
		err := leader.Follow(ctx, log, func(*metadata.Image, int32) string { return "" }, nil)
		cancel()
		if servers := leader.raft.GetConfiguration().Configuration().Servers; err != nil || len(servers) != 3 {
			t.Fatalf("%s: %v are left, error %v", name, servers, err)
		}
	}
}
