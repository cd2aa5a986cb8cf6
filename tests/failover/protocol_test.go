package failover

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// migrated replaces the classic members of a group one by one with members of the consumer protocol, kills the coordinator, and replaces them
// with classic ones again. The kill changes no epoch and no assignment.
func migrated(t *testing.T, c *rig) {
	const topic, parts = "migrated", 6
	c.topic(t, topic, parts)
	w := c.write(t, topic, parts, 20*time.Millisecond)
	offsets := NewOffsets("g-migrates")
	members := []*member{c.join(t, "a", topic, "", offsets), c.join(t, "b", topic, "", offsets)}
	c.stable(t, offsets.group, len(members))
	committing(t, 3, members...)
	stop := c.watch(t, offsets)
	replace := func(i int, name string, more ...kgo.Opt) {
		members[i].stop()
		members[i] = c.join(t, name, topic, "", offsets, more...)
	}

	replace(0, "c", kgo.ServerSideBalancer())
	c.reconciled(t, offsets.group, "b", "c")
	committing(t, 3, members...)
	replace(1, "d", kgo.ServerSideBalancer())
	before := c.reconciled(t, offsets.group, "c", "d")
	committing(t, 3, members...)
	known := identities(members)
	for range kills(t, 3) - 1 { // none with -short
		c.whole(t, topic, groupsTopic)
		victim := c.coordinator(t, offsets.group)
		c.kill(victim)
		committing(t, 5, members...)
		undisturbed(t, known, members)
		if after := c.reconciled(t, offsets.group, "c", "d"); after != before {
			t.Fatalf("the group changed from %s to %s", before, after)
		}
		c.restart(t, victim)
	}

	replace(0, "e")
	c.reconciled(t, offsets.group, "d", "e")
	replace(1, "f")
	c.stable(t, offsets.group, len(members))
	committing(t, 3, members...)
	stop()
	w.check(t, c, topic, parts)
}

// reconciled waits until a consumer group is stable and its members have the given client ids. It returns its epochs and assignments.
func (c *rig) reconciled(t *testing.T, group string, clients ...string) (described string) {
	t.Helper()
	until(t, fmt.Sprintf("consumer group is stable with %v", clients), func(ctx context.Context) bool {
		return c.ask(func(k *kadm.Client) bool {
			all, err := k.DescribeConsumerGroups(ctx, group)
			d := all[group]
			described = fmt.Sprint(d.Epoch, d.AssignmentEpoch)
			var names []string
			for _, m := range d.Members {
				names, described = append(names, m.ClientID), fmt.Sprint(described, " ", m.MemberID, m.MemberEpoch, m.Assignment.Sorted())
			}
			slices.Sort(names)
			return err == nil && d.Err == nil && d.State == "Stable" && slices.Equal(names, clients)
		})
	})
	return described
}
