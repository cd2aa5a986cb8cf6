package mirror

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// maxRecopied is how many topics a suggested recopy names. The others follow when these are done.
const maxRecopied = 100

// blockingDamage is the damage that keeps a promotion from beginning.
type blockingDamage struct {
	topics    []string
	damaged   bool // a leader is damaged
	discarded bool // a discard has not been accepted
}

// findBlockingDamage returns the damage in those topics of a promotion that are still copied.
func findBlockingDamage(r *cutOverResult, m *health.Mirror) (b blockingDamage) {
	for _, name := range r.names() {
		t := m.Topic(name)
		if t == nil || t.Writable() || t.State == chronikapi.MirrorClosing {
			continue
		}
		if t.Damaged > 0 || t.Discarded > 0 {
			b.topics = append(b.topics, name)
			b.damaged = b.damaged || t.Damaged > 0
			b.discarded = b.discarded || t.Discarded > 0
		}
	}
	return b
}

func (b blockingDamage) cause() string {
	if b.damaged {
		return "the copy of " + some(b.topics) + " is damaged"
	}
	return "the copy of " + some(b.topics) + " lacks discarded records"
}

// remedies returns the next steps, one on each line.
func (b blockingDamage) remedies(m *health.Mirror) (steps []string) {
	if b.damaged {
		steps = append(steps, "chronikctl status   (shows whether the damage is being repaired, and who has the records)")
	}
	recopy := cli.Ctl("mirror recopy", b.topics[:min(len(b.topics), maxRecopied)])
	steps = append(steps, recopy.String()+"   (if the source still has the records)")
	if b.discarded {
		accept := cli.Ctl("mirror accept").With("--mirror", m.Name)
		steps = append(steps, accept.String()+"   (to do without the discarded records)")
	}
	return steps
}

// copyDamage names the promoted topics that must not be called complete.
type copyDamage struct {
	damaged   []string // a leader is damaged
	unchecked []string // a leader has not answered
}

// checkDamage asks the leaders of promoted topics. The controller hears of damage only before the
// cut-over, and not from leaders of an earlier release.
func checkDamage(parent context.Context, app *cli.App, c *metaclient.Client, names []string) (d copyDamage) {
	if len(names) == 0 {
		return d
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return copyDamage{unchecked: names}
	}
	infos := map[int32]*chronikapi.NodeInfoResponse{-1: nil} // nil without an answer
	for _, name := range names {
		damaged, unchecked := false, false
		for _, p := range topics[name].Partitions {
			if _, asked := infos[p.Leader]; !asked {
				infos[p.Leader] = askLeader(ctx, c, p.Leader)
			}
			info := infos[p.Leader]
			if info == nil {
				unchecked = true
				continue
			}
			unchecked = unchecked || len(info.Damaged) >= chronikapi.MaxDamaged // the list may be cut off
			damaged = damaged || slices.ContainsFunc(info.Damaged, func(r chronikapi.DamagedReplica) bool {
				return r.Topic == name && r.Partition == p.Partition
			})
		}
		if damaged {
			d.damaged = append(d.damaged, name)
		} else if unchecked {
			d.unchecked = append(d.unchecked, name)
		}
	}
	return d
}

// askLeader returns the state of a node, or nil if it gives none.
func askLeader(ctx context.Context, c *metaclient.Client, node int32) *chronikapi.NodeInfoResponse {
	info, err := c.NodeInfo(ctx, node, chronikapi.None)
	if err != nil {
		return nil
	}
	return info
}

func (d copyDamage) warnings() (all []string) {
	if len(d.damaged) > 0 {
		all = append(all, "there are damaged records in "+some(d.damaged)+": chronikctl status names the remedy")
	}
	if len(d.unchecked) > 0 {
		all = append(all, "cannot check "+some(d.unchecked)+" for damage: a leader has not answered, "+
			"or this user may not describe the cluster")
	}
	return all
}
