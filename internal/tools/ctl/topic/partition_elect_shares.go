package topic

import (
	"context"
	"maps"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// nameShareGroups names the share groups that may have read beyond the logs that the plans elect (F12). A failure does not stop the
// election, which the coordinators may be waiting for.
func nameShareGroups(parent context.Context, app *cli.App, c *metaclient.Client, asked []chronikapi.ShownElection, plans []chronikapi.ElectionPlan) {
	ctx, cancel := context.WithTimeout(parent, 3*metaclient.NodeProbeTimeout)
	defer cancel()
	starts, err := c.ShareStarts(ctx)
	if err != nil {
		app.Hintf("▲ cannot check all share groups for offsets beyond the new log end: %s", metaclient.Cause(err))
	}
	for _, group := range slices.Sorted(maps.Keys(starts)) {
		for i := range plans {
			id, end := asked[i], leaderOf(&plans[i]).End
			start, reads := starts[group].Lookup(id.Topic, id.Partition)
			if !reads || plans[i].ErrorCode != 0 || !plans[i].Unclean || end < 0 || start.Err == nil && start.At <= end {
				continue
			}
			where := "may be"
			if start.Err == nil {
				where = "is at offset " + strconv.FormatInt(start.At, 10) + ","
			}
			seek := cli.Ctl("group seek", group, id.Topic+":"+strconv.Itoa(int(id.Partition))).With("--to", end)
			app.Hintf("▲ %s-%d: share group %s %s beyond the new log end %d. Its next fetch moves it back, unless nodes run an earlier release, "+
				"or did so when its offsets were last set.\n  In those cases it skips new records: stop its members, and after the election run: %s",
				id.Topic, id.Partition, cli.Printable(group), where, end, seek)
		}
	}
}
