package group

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func groupDeleteCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var idle string
	cmd := &cobra.Command{
		Use: "delete GROUP...", Aliases: []string{"rm"}, Short: "Delete groups of any type with their offsets",
		Long: `Delete groups of any type with their offsets.

A group with active members is not deleted. Records are not affected.

With --idle, the arguments are patterns with *, ? and [a-z]; one that starts with ! leaves groups out. A matching group is deleted if it has
had no member and no commit for that long. Apache Kafka does not report the time of commits, so only --idle 0s deletes groups there.`,
		Example: "  chronikctl group delete billing --dry-run\n  chronikctl group delete billing --yes\n" +
			"  chronikctl group delete 'cache-*' --idle 1d",
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteGroups(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			byAge := cmd.Flags().Changed("idle")
			selection, err := parseIdleSelection(groupNames(args), idle)
			if byAge && err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			if byAge {
				return deleteIdleGroups(cmd.Context(), app, c, &out, change, selection)
			}
			return deleteGroups(cmd.Context(), app, c, &out, change, groupNames(args))
		},
	}
	cmd.Flags().StringVar(&idle, "idle", "", "delete the matching groups that have had no member and no commit for this `duration`, such as 1d")
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func deleteGroups(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, names []string) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	var results []command.ItemResult
	for _, n := range names {
		g, err := c.RequireGroup(ctx, app.Now(), n)
		var missing *cli.Error
		if errors.As(err, &missing) && missing.Code == cli.ExitFailed && strings.ContainsAny(n, "*?[") {
			return missing.WithNext("%s", cli.Ctl("group delete", n).With("--idle", "1d").With("--dry-run"))
		}
		if err != nil {
			return err
		}
		if err := refuseActive(g, "a group in use cannot be deleted"); err != nil {
			return err
		}
		committed := 0
		for _, p := range g.Partitions {
			if p.Committed >= 0 {
				committed++
			}
		}
		detail := "offsets of " + cli.Plural(committed, "partition")
		if g.Error != "" || g.HasHiddenOffsets() {
			detail = "offsets of at least " + cli.Plural(committed, "partition") + ": " + g.LagError
		}
		if !change.Yes && !change.DryRun {
			app.Hintf("  - group %s, %s, %s", n, detail, lagText(g))
		}
		results = append(results, command.ItemResult{Name: n, Result: "would be deleted", Detail: detail})
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s?", strings.Join(names, ", ")), "")
	if err != nil {
		return err
	}
	if proceed {
		ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
		defer cancel()
		resp, err := c.Admin().DeleteGroups(ctx, names...)
		if len(resp) == 0 && err != nil {
			return metaclient.Explain("delete "+strings.Join(names, ", "), err)
		}
		for i, n := range names {
			r, ok := resp[n]
			switch {
			case !ok:
				results[i] = command.ItemResult{Name: n, Result: "failed", Error: "its coordinator did not answer", Code: cli.ExitUnreachable}
			case r.Err != nil:
				results[i] = command.FailedItem(n, r.Err, r.ErrMessage)
			default:
				results[i].Result = "deleted"
			}
		}
	}
	return command.FinishNamed(app, out, "GroupDeleteResult", "group", results)
}

func groupDeleteOffsetsCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "delete-offsets GROUP TOPIC[:PARTITIONS]...", Short: "Delete the offsets of a group in some topics",
		Long: `Delete the committed offsets of a group in some topics, such as those that it no longer reads.

The cluster refuses topics to which active members have subscribed. ` + command.SelectionHelp + `

A share group must have no members, and loses its start offsets in whole topics. It then begins where ` + metaclient.ShareResetSetting + ` says.`,
		Example: "  chronikctl group delete-offsets billing payments --dry-run\n  chronikctl group delete-offsets billing payments:0 --yes",
		Args:    cobra.MinimumNArgs(2), ValidArgsFunction: command.CompleteThen(command.CompleteGroups(app), command.CompleteTopics(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args[1:])
			if err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return deleteOffsets(cmd.Context(), app, c, &out, change, groupNames(args[:1])[0], some)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func deleteOffsets(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, name string, some command.Selection) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	g, err := c.RequireGroup(ctx, app.Now(), name)
	if err != nil {
		return err
	}
	if err := requireOffsets(ctx, c, g, some); err != nil {
		return err
	}
	sharing := g.Type == metaclient.ShareGroup
	if sharing {
		if err := checkShareDeletion(g, some); err != nil {
			return err
		}
	}
	set := kadm.TopicsSet{}
	var results []command.ItemResult
	for _, p := range g.Partitions {
		if (p.Committed >= 0 || sharing) && some.Has(p.Topic, p.Partition) {
			set.Add(p.Topic, p.Partition)
			results = append(results, command.ItemResult{Name: fmt.Sprintf("%s-%d", p.Topic, p.Partition), Result: "would be deleted", Detail: "offset " + command.CountOrDash(p.Committed)})
		}
	}
	if len(results) == 0 {
		return cli.Failf("group %s has no %s in %s", name, g.OffsetsNoun(), strings.Join(some.Topics(), ", ")).WithNext("%s", cli.Ctl("group describe", name))
	}
	if !change.Yes && !change.DryRun {
		for _, r := range results {
			app.Hintf("  - %s, %s", r.Name, r.Detail)
		}
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete these offsets of group %s?", name), "")
	if err != nil {
		return err
	}
	if proceed {
		ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
		defer cancel()
		resp, err := c.DeleteOffsets(ctx, g, set)
		if err != nil {
			return metaclient.Explain("delete offsets of group "+name, err)
		}
		for i, id := range command.SortedPartitions(set) {
			if err := resp[id.Topic][id.Partition]; err != nil {
				results[i] = command.FailedItem(results[i].Name, err, "")
			} else {
				results[i].Result = "deleted"
			}
		}
	}
	return command.FinishNamed(app, out, "GroupDeleteOffsetsResult", "partition", results)
}

// checkShareDeletion returns an error unless the selected offsets of a share group can be deleted.
func checkShareDeletion(g *metaclient.Group, some command.Selection) error {
	for _, p := range g.Partitions {
		if _, named := some[p.Topic]; named && !some.Has(p.Topic, p.Partition) {
			return cli.Usagef("the offsets of share group %s can only be deleted in whole topics", g.Name).
				WithNext("%s", cli.Ctl("group delete-offsets", g.Name, some.Topics()).With("--dry-run"))
		}
	}
	return refuseActive(g, "the start offsets of a share group in use cannot be deleted")
}
