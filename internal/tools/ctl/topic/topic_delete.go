package topic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// deleteOptions are the flags of `topic delete`.
type deleteOptions struct {
	out             cli.Output
	change          cli.Change
	now, trash, all bool
}

func topicDeleteCommand(app *cli.App) *cobra.Command {
	var o deleteOptions
	topics, trashed := command.CompleteTopics(app), completeTrash(app)
	cmd := &cobra.Command{
		Use: "delete TOPIC...", Aliases: []string{"rm"}, Short: "Delete topics with all their records",
		Long: `Delete topics with all their records.

Shows what will be deleted and asks for confirmation. Without a terminal --yes or --dry-run is required.
A deleted topic can be restored for some time (topic.delete.delay.ms, 24 hours by default) with topic restore. Where that is not possible,
the prompt asks for the cluster's name (the profile's name, else the cluster id): with --now, if a disk needs the space, at
metadata.version 0 or 1, and in other Kafka-compatible clusters.`,
		Example: `  chronikctl topic delete orders
  chronikctl topic delete orders payments --dry-run
  chronikctl topic delete orders --now --yes
  chronikctl topic delete --trash --all`,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case o.all && !o.trash:
				return cli.Usagef("--all is only for --trash")
			case o.all && len(args) > 0:
				return cli.Usagef("--all takes no topics")
			case !o.all && len(args) == 0:
				return cli.Usagef("name at least one topic").WithNext("chronikctl topic list")
			}
			return nil
		},
		ValidArgsFunction: func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if o.trash {
				return trashed(cmd, args, prefix)
			}
			return topics(cmd, args, prefix)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			if o.trash {
				return purgeTrash(cmd.Context(), app, c, &o.out, o.change, command.TopicNames(args), o.all)
			}
			return deleteTopics(cmd.Context(), app, c, &o, command.TopicNames(args))
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.now, "now", false, "delete the topics permanently, so that they cannot be restored")
	f.BoolVar(&o.trash, "trash", false, "permanently delete topics in the trash, by name or id")
	f.BoolVar(&o.all, "all", false, "with --trash: all deleted topics")
	cmd.MarkFlagsMutuallyExclusive("now", "trash")
	return cmd
}

func deleteTopics(parent context.Context, app *cli.App, c *metaclient.Client, o *deleteOptions, names []string) error {
	slices.Sort(names)
	names = slices.Compact(names)
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return err
	}
	ids := make([]uuid.UUID, len(names))
	for i, n := range names {
		ids[i] = uuid.UUID(topics[n].ID)
	}
	trash, trashErr := c.ForecastTrash(ctx, ids, uuid.UUID{})
	final := whyFinal(topics, o.now, trash, trashErr, func() (int32, error) { return c.FinalizedVersion(ctx) })
	if !o.change.Yes {
		showDeletePlan(ctx, app, c, topics)
	}
	noteMirrors(app, readMirrors(ctx, c, topics))
	question, word := fmt.Sprintf("Delete %s?", strings.Join(names, ", ")), ""
	keep := announceTrash(app, topics, trash, final)
	if len(keep) < len(topics) {
		question = fmt.Sprintf("Delete %s with all records?", strings.Join(names, ", "))
		if word, err = command.ClusterName(ctx, app, c); err != nil {
			return err
		}
	}
	proceed, err := app.Confirm(o.change, question, word)
	if err != nil {
		return err
	}
	if !proceed {
		var results []command.ItemResult
		for _, n := range names {
			results = append(results, command.ItemResult{Name: n, Result: "would be deleted", Detail: cli.Plural(len(topics[n].Partitions), "partition")})
		}
		return finishItems(app, &o.out, "TopicDeleteResult", results)
	}
	if o.now && trashErr == nil {
		return purge(parent, app, c, &o.out, ids)
	}
	return deleteConfirmed(parent, app, c, &o.out, topics, keep)
}

// announceTrash prints whether the topics can be restored, and returns for how long, by name. final is the result of whyFinal.
func announceTrash(app *cli.App, topics kadm.TopicDetails, trash *chronikapi.DescribeTrashResponse, final string) map[string]time.Duration {
	if final != "" {
		app.Hintf("▲ %s", final)
		return nil
	}
	lost, keep, which := command.WarnOfTrash(app, trash), map[string]time.Duration{}, ""
	for name, t := range topics {
		if lost[t.ID] {
			which = "the others "
		} else {
			keep[name] = time.Duration(trash.DelayMs) * time.Millisecond
		}
	}
	if len(keep) > 0 {
		app.Hintf("%scan be restored for %s, unless a disk fills up", which, keptFor(trash.DelayMs))
	}
	return keep
}

// deleteConfirmed deletes the topics, and prints until when they can be restored.
func deleteConfirmed(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, topics kadm.TopicDetails, keep map[string]time.Duration) error {
	ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	names := topics.Names()
	slices.Sort(names)
	unrestorable := c.Unrestorable(ctx, slices.Sorted(maps.Keys(keep)))
	resp, err := c.Admin().DeleteTopics(ctx, names...)
	if err != nil {
		return metaclient.Explain("delete "+strings.Join(names, ", "), err)
	}
	var results []command.ItemResult
	for _, n := range names {
		r, ok := resp[n]
		switch {
		case !ok:
			results = append(results, command.ItemResult{Name: n, Result: "failed", Error: "missing from the cluster's response", Code: cli.ExitFailed})
		case r.Err != nil:
			results = append(results, command.FailedItem(n, r.Err, r.ErrMessage))
		default:
			detail := cli.Plural(len(topics[n].Partitions), "partition")
			if keep[n] > 0 {
				restore := cli.Ctl("topic restore", n).String()
				if unrestorable[n] {
					restore = "a user who may create it can restore it"
				}
				detail += fmt.Sprintf("; until %s: %s", app.Now().Add(keep[n]).Format("2006-01-02 15:04"), restore)
			}
			results = append(results, command.ItemResult{Name: n, Result: "deleted", Detail: detail})
		}
	}
	return finishItems(app, out, "TopicDeleteResult", results)
}

// showDeletePlan prints on standard error what will be deleted.
func showDeletePlan(ctx context.Context, app *cli.App, c *metaclient.Client, topics kadm.TopicDetails) {
	records := countRecords(ctx, c, topics.Names()...)
	for _, t := range topics.Sorted() {
		app.Hintf("  - topic %s, %s, %s", t.Topic, cli.Plural(len(t.Partitions), "partition"), records[t.Topic].String())
	}
}

// recordCount is the number of records in the partitions of a topic that have answered. The zero value means that none has.
type recordCount struct {
	records  int64
	complete bool
}

func (n recordCount) String() string {
	switch {
	case n.complete:
		return cli.Plural(n.records, "record")
	case n.records > 0:
		return "at least " + cli.Plural(n.records, "record")
	}
	return "an unknown number of records"
}

// countRecords estimates the record counts in topics from their offsets.
func countRecords(ctx context.Context, c *metaclient.Client, names ...string) map[string]recordCount {
	// A partition that fails is missing in the results, or has an error there.
	topics, _ := c.Admin().ListTopicsWithInternal(ctx, names...)
	starts, _ := c.Admin().ListStartOffsets(ctx, names...)
	ends, _ := c.Admin().ListEndOffsets(ctx, names...)
	counts := map[string]recordCount{}
	for name, t := range topics {
		n := recordCount{complete: t.Err == nil}
		for p := range t.Partitions {
			start, _ := listed(starts, nil, name, p, "")
			end, _ := listed(ends, nil, name, p, "")
			if start < 0 || end < 0 {
				n.complete = false
			} else {
				n.records += end - start
			}
		}
		counts[name] = n
	}
	return counts
}
