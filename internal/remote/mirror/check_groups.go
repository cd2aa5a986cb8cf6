package mirror

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// checkGroups counts the groups that have offsets to copy.
func (k *check) checkGroups(ctx context.Context) {
	all, err := k.client.Groups(ctx)
	if err != nil {
		k.obstacles.add("cannot list the groups of the source: %v", err)
		return
	}
	if err := k.client.CheckRelease(ctx); err != nil {
		k.obstacles.add("%v", err)
		return
	}
	var groups []source.Group
	var ids []string
	for _, g := range all {
		switch ids = append(ids, g.ID); {
		case !k.wanted.SelectsGroup(g.ID):
		case g.IsShare():
			k.warnings.about(g.ID, "promote copies their positions, but the settings of share groups are not copied: %s")
		default:
			groups = append(groups, g)
		}
	}
	k.checkPatterns("--groups", k.wanted.Groups, ids)
	k.report.Groups = 0
	for _, g := range k.client.Offsets(ctx, groups, false) {
		switch {
		case source.KindOf(g.Err) == source.Denied:
			k.failed(g.Group, g.Err)
		case g.Err != nil:
			k.warnings.about(g.Group, "the source did not answer for some groups: %s")
		case slices.ContainsFunc(g.Offsets, func(o source.Committed) bool { return k.wanted.SelectsTopic(o.Topic) }):
			k.report.Groups++
		}
	}
}
