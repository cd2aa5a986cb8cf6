package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func groups(ctx context.Context, c *call) error {
	action, names := c.action("list", "describe"), c.values["group"]
	c.require(action == "list" || c.has("group") != c.has("all-groups"), "--describe needs either --group or --all-groups")
	return c.withCluster(ctx, func(ctx context.Context, client *metaclient.Client) error {
		if action == "list" {
			listed, err := client.ListGroups(ctx)
			for _, g := range listed {
				if g.Type != metaclient.ShareGroup {
					fmt.Fprintln(c.Out, cli.Printable(g.Name))
				}
			}
			return metaclient.Explain("list groups", err)
		}
		found, err := client.GroupsWithoutAges(ctx, names...)
		for _, g := range found {
			switch {
			case g.Error != "":
				err = errors.Join(err, g.Err())
			case g.State == "Dead" && c.has("group"):
				err = errors.Join(err, cli.Failf("Consumer group '%s' does not exist.", g.Name))
			case g.Type != metaclient.ShareGroup:
				printOffsets(c, &g)
			case c.has("group"):
				err = errors.Join(err, c.refuse("%s is a share group", g.Name))
			}
		}
		return errors.Join(err, metaclient.UnknownLag(found))
	})
}

// printOffsets prints the partitions in which a group has an offset or a member.
func printOffsets(c *call, g *metaclient.Group) {
	if !g.HasMembers() {
		c.Hintf("\nConsumer group '%s' has no active members.", g.Name)
	}
	rows := [][]string{{"GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG", "CONSUMER-ID", "HOST", "CLIENT-ID"}}
	widths := []int{15, 15, 10, 15, 15, 15, 15, 15}
	for _, p := range g.Partitions {
		owner := []string{"-", "-", "-"}
		at := slices.IndexFunc(g.Members, func(m metaclient.GroupMember) bool { return slices.Contains(m.Assignment[p.Topic], p.Partition) })
		if at >= 0 {
			owner = []string{g.Members[at].ID, g.Members[at].Host, g.Members[at].ClientID}
		} else if p.Committed < 0 {
			continue
		}
		lag := "-"
		if p.Committed >= 0 && p.End >= 0 {
			lag = fmt.Sprint(p.End - p.Committed)
		}
		row := append([]string{g.Name, p.Topic, fmt.Sprint(p.Partition), known(p.Committed, "-"), known(p.End, "-"), lag}, owner...)
		for i := range widths {
			widths[i] = max(widths[i], len(row[i]))
		}
		rows = append(rows, row)
	}
	if len(rows) == 1 {
		return
	}
	fmt.Fprintln(c.Out)
	for _, row := range rows {
		for i, width := range widths {
			fmt.Fprintf(c.Out, "%-*s ", width, cli.Printable(row[i]))
		}
		fmt.Fprintln(c.Out, cli.Printable(row[len(widths)]))
	}
}
