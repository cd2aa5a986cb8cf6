package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// readGroups reads the groups, and the retention of the topics in which they lag. Each of the two has
// a timeout of its own, so that what was learned about some groups can be judged.
func (x *examination) readGroups(parent context.Context) {
	ctx, cancel := x.app.WithTimeout(parent)
	defer cancel()
	x.groups, x.groupsErr = x.cluster.Groups(ctx, x.app.Now())
	if x.groupsErr == nil {
		x.groupsErr = metaclient.UnknownLag(x.groups)
	}
	topics := map[string]bool{}
	for i := range x.groups {
		for _, p := range x.groups[i].Partitions {
			if p.Unread() > 0 {
				topics[p.Topic] = true
			}
		}
	}
	ctx, cancel = x.app.WithTimeout(parent)
	defer cancel()
	// checkRetention reports each topic that is missing.
	x.retentions, _ = x.cluster.Retentions(ctx, slices.Sorted(maps.Keys(topics)))
}

// groupGaps says which groups or offsets could not be read.
func (x *examination) groupGaps() []string {
	switch {
	case x.groupsErr != nil:
		return []string{x.groupsErr.Error()}
	case x.groups == nil:
		return []string{"the groups were not read"}
	}
	return nil
}

// checkRetention finds groups whose next record will soon be deleted.
func checkRetention(x *examination) diagnosis {
	var found []string
	unknown := map[string]string{} // why, by topic
	for i := range x.groups {
		g := &x.groups[i]
		for _, p := range g.Partitions {
			switch retention, known := x.retentions[p.Topic]; {
			case p.Unread() <= 0:
			case !known:
				unknown[p.Topic] = "its retention could not be read"
			case retention.Ms <= 0:
			case p.BehindMs < 0:
				unknown[p.Topic] = "the age of its unread records is unknown: " + p.BehindError
			case p.BehindMs > retention.Ms/10*8:
				found = append(found, fmt.Sprintf("group %s is %s behind in %s-%d, which keeps records for %s",
					g.Name, command.Behind(p.BehindMs), p.Topic, p.Partition, msText(retention.Ms)))
			}
		}
	}
	gaps := x.groupGaps()
	for _, topic := range slices.Sorted(maps.Keys(unknown)) {
		gaps = append(gaps, "topic "+topic+": "+unknown[topic])
	}
	const next = "start or speed up its consumers, or keep records longer: chronikctl config set TOPIC retention.ms=14d"
	return judge(checkProblem, next, found).without(gaps...)
}

// checkMissed finds groups for which records were deleted before they were read.
func checkMissed(x *examination) diagnosis {
	var found []string
	for i := range x.groups {
		for _, p := range x.groups[i].Partitions {
			if p.DeletedUnread > 0 {
				found = append(found, fmt.Sprintf("group %s has not read %s of %s-%d that have since been deleted",
					x.groups[i].Name, cli.Plural(p.DeletedUnread, "record"), p.Topic, p.Partition))
			}
		}
	}
	const next = "chronikctl group describe GROUP\nif the group is not used any more: chronikctl group delete GROUP"
	return judge(checkNote, next, found).without(x.groupGaps()...)
}
