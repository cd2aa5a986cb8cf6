package failover

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// TestReassignUnderLoad moves all partitions, those of group offsets included, among five nodes, while producers write with acks=all
// and acks=1 and a group consumes. Some moves get another target on the way, and some are cancelled. Clients get no error, and nothing
// that was acknowledged is lost.
func TestReassignUnderLoad(t *testing.T) {
	const all, alone, parts, members = "moved", "moved-alone", 6, 5
	c := &rig{Cluster: testcluster.StartCluster(t, members, testcluster.Options{Config: "[kafka]\n\"group.initial.rebalance.delay.ms\" = 500\n"})}
	c.admin = kadm.NewClient(c.client(t))
	c.topic(t, all, parts)
	c.topic(t, alone, parts)
	w := c.write(t, all, parts, 5*time.Millisecond)
	f := c.flood(t, alone, parts, 20) // without a limit, the data to move in each round would multiply on a fast machine
	offsets := NewOffsets("g-moved")
	consumers := []*member{c.join(t, "a", all, "", offsets), c.join(t, "b", all, "", offsets)}
	c.stable(t, offsets.group, len(consumers))
	committing(t, 3, consumers...)
	stop := c.watch(t, offsets)
	before := identities(consumers)
	rng := rand.New(rand.NewPCG(rounds.Seed(t), 2))
	var moved kadm.TopicsSet
	start := func(cancel bool) {
		var req kadm.AlterPartitionAssignmentsReq
		for _, topic := range []string{all, alone, groupsTopic} {
			for p := range c.partitions(t.Context(), topic) {
				moved.Add(topic, p)
				var to []int32
				for _, n := range rng.Perm(members)[:nodes] {
					to = append(to, int32(n+1))
				}
				if cancel && rng.IntN(2) == 0 {
					req.CancelAssign(topic, p)
				} else {
					req.Assign(topic, p, to)
				}
			}
		}
		ctx, done := context.WithTimeout(t.Context(), mostPatience)
		defer done()
		resp, err := c.admin.AlterPartitionAssignments(ctx, req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Each(func(r kadm.AlterPartitionAssignmentsResponse) {
			if r.Err != nil && (!cancel || !errors.Is(r.Err, kerr.NoReassignmentInProgress)) {
				t.Errorf("reassign %s-%d: %v", r.Topic, r.Partition, r.Err)
			}
		})
	}
	var took []time.Duration
	for range kills(t, 6) {
		start(false)
		for range rng.IntN(3) {
			time.Sleep(time.Duration(rng.IntN(300)) * time.Millisecond)
			start(true)
		}
		took = append(took, until(t, "all reassignments end", func(ctx context.Context) bool {
			moving, err := c.admin.ListPartitionReassignments(ctx, moved)
			return err == nil && len(moving) == 0
		}).Round(time.Millisecond))
		committing(t, 3, consumers...)
	}
	t.Logf("reassignments took %v", took)
	undisturbed(t, before, consumers)
	stop()
	w.check(t, c, all, parts)
	f.check(t, c, alone, parts)
}
