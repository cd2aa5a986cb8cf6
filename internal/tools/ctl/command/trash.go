package command

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// WarnOfTrash prints the risks in the controller's forecast for a deletion. It returns the topics whose restoration must not be promised (F11).
func WarnOfTrash(app *cli.App, forecast *chronikapi.DescribeTrashResponse) (final map[[16]byte]bool) {
	if !forecast.Forecast {
		app.Hintf("▲ this is final if a disk with the data is more than 85 %% full; the controller's release does not check that beforehand")
	}
	earlier := map[[16]byte]string{}
	for i := range forecast.Topics {
		earlier[forecast.Topics[i].TopicID] = " (already in the trash)"
	}
	final, byReason := map[[16]byte]bool{}, map[string][]string{}
	for _, r := range forecast.Risks {
		final[r.TopicID] = r.Final
		byReason[r.Reason] = append(byReason[r.Reason], r.Name+earlier[r.TopicID])
	}
	const shown = 10
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		names := byReason[reason]
		if len(names) > shown {
			names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
		}
		app.Hintf("▲ %s: %s", strings.Join(names, ", "), reason)
	}
	return final
}

// NoteTrashed says which names of new topics belong to a topic in the trash, and how to restore it.
// taken is set if the new topics will have the names by then.
func NoteTrashed(ctx context.Context, app *cli.App, c *metaclient.Client, names []string, taken bool) {
	if len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 2*metaclient.NodeProbeTimeout)
	defer cancel()
	trash, err := c.Trash(ctx)
	if errors.Is(err, metaclient.ErrNotSupported) {
		return
	}
	if err != nil {
		app.Hintf("note: the trash may have a deleted topic of the same name: %s", err.Error())
		return
	}
	trashed := map[string]bool{}
	for i := range trash.Topics {
		trashed[trash.Topics[i].Name] = true
	}
	found := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !trashed[name] })
	const shown = 10
	for _, name := range found[:min(len(found), shown)] {
		restore := cli.Ctl("topic restore", name)
		if taken {
			restore = restore.With("--replace")
		}
		app.Hintf("▲ the trash has a deleted topic %s, whose records the new one lacks; to get them back: %s", name, restore)
	}
	if len(found) > shown {
		app.Hintf("▲ the trash has %d more of the new topics   (%s)", len(found)-shown, cli.Ctl("topic list --trash"))
	}
}
