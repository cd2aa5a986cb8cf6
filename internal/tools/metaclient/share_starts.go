package metaclient

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ShareStarts returns the start offsets of all share groups, by group. With an error, some groups may be missing.
func (c *Client) ShareStarts(ctx context.Context) (map[string]kadm.OffsetResponses, error) {
	listed, err := c.ListGroups(ctx)
	var names []string
	for _, g := range listed {
		if g.Type == ShareGroup {
			names = append(names, g.Name)
		}
	}
	starts := map[string]kadm.OffsetResponses{}
	for name, s := range c.shareOffsets(ctx, names) {
		starts[name], err = s.starts, cmp.Or(err, s.err)
	}
	if v, _ := c.Visibility(ctx); err == nil && v.GroupsFiltered {
		err = errors.New("this user may not describe all groups")
	}
	return starts, err
}
