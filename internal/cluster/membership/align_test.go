package membership

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// align repeats Align on the leader until the configuration has the wanted members.
func align(t *testing.T, nodes []*Membership, want []Member, reachable func(Member) bool) {
	t.Helper()
	poll.Until(t, 20*time.Second, fmt.Sprintf("the members %+v", want), func() (err error) {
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
				return nil
			}
		}
		return errors.Join(errors.New("not aligned"), err)
	})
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

// Five voters become three while two are down. Demoting the one that runs first would leave two of four.
func TestUnreachableVotersGoFirst(t *testing.T) {
	var all []Member
	var have raft.Configuration
	for id := range int32(5) {
		m := Member{NodeID: id + 1, DiskID: uuid.New(), Address: "host:1", Voter: id < 3}
		all = append(all, m)
		have.Servers = append(have.Servers, raft.Server{ID: m.serverID(), Address: encodeAddress(m), Suffrage: raft.Voter})
	}
	m := &Membership{o: Options{Self: all[0]}}
	withoutFour := slices.Delete(slices.Clone(all), 3, 4)
	fourForThree := slices.Clone(all)
	fourForThree[2].Voter, fourForThree[3].Voter = false, true
	for _, tt := range []struct {
		voters int // the first servers of have
		want   []Member
		down   []int32
		step   string
	}{
		{5, withoutFour, []int32{2, 4}, "remove 4:"},
		{5, all, []int32{2, 4}, "make observer 4:"},
		{5, all, nil, "make observer 5:"},
		{4, all[:4], []int32{2}, "make observer 4:"},
		{5, fourForThree, []int32{2, 4}, ""}, // 3 and 5 are needed until 2 or 4 is back
	} {
		_, what := m.nextChange(raft.Configuration{Servers: have.Servers[:tt.voters]}, tt.want, func(x Member) bool { return !slices.Contains(tt.down, x.NodeID) })
		if !strings.HasPrefix(what, tt.step) || tt.step == "" && what != "" {
			t.Errorf("%d voters, %v down: %q, want %q", tt.voters, tt.down, what, tt.step)
		}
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
