package mirror

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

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
