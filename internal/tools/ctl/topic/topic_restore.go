package topic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

func topicRestoreCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var as string
	var replace bool
	cmd := &cobra.Command{
		Use: "restore TOPIC|ID", Short: "Restore a deleted topic with its records and committed offsets",
		Long: `Restore a deleted topic with its records, settings and committed offsets.

Deleted topics can be restored for some time (topic.delete.delay.ms, 24 hours by default); topic list --trash shows them.
If several deleted topics had the name, the last one is restored; the others have to be named by their ids.
If another topic has the name now, because a producer created it again, choose one of two ways: --replace gives the deleted topic its
name back and puts the other one in the trash, and --as restores the deleted topic under a new name.
Members of groups that read the topic rejoin and continue from the committed offsets.`,
		Example:           "  chronikctl topic restore orders\n  chronikctl topic restore orders --replace\n  chronikctl topic restore orders --as orders-old --yes",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeTrash(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return restoreTopic(cmd.Context(), app, c, &out, change, command.TopicNames(args)[0], as, replace)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	cmd.Flags().StringVar(&as, "as", "", "restore the topic under this `name`")
	cmd.Flags().BoolVar(&replace, "replace", false, "put the topic that has the name now in the trash")
	cmd.MarkFlagsMutuallyExclusive("as", "replace")
	return cmd
}

// restoreResult is the document of `topic restore`.
type restoreResult struct {
	Name     string `json:"name"`
	ID       string `json:"id"`
	Replaced string `json:"replaced,omitempty"` // the id of the topic that went to the trash
	Groups   int    `json:"groups"`             // with committed offsets
	DryRun   bool   `json:"dryRun,omitempty"`
	// NewReaders and NewWriters may use the name of --as, but not the former one.
	NewReaders []string `json:"newReaders,omitempty"`
	NewWriters []string `json:"newWriters,omitempty"`
}

func restoreTopic(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, arg, as string, replace bool) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	trash, err := c.Trash(ctx)
	if err != nil {
		return err
	}
	found, err := findTrashed(trash, arg)
	if err != nil {
		command.NoteFiltered(ctx, app, c, command.Topics)
		return err
	}
	t := found[0]
	if len(found) > 1 {
		app.Hintf("%s deleted topics match %s; this is the last one   (%s)", cli.Count(int64(len(found))), arg, cli.Ctl("topic list --trash", t.Name))
	}
	next := uuid.UUID(t.SuccessorID)
	if !next.IsZero() && as == "" && !replace {
		return cli.Failf("another topic is called %s now; nothing has changed", t.Name).WithNext(
			"%s   (the deleted topic gets its name back, the other one goes to the trash)\n%s   (both stay)",
			cli.Ctl("topic restore", arg).With("--replace"), cli.Ctl("topic restore", arg).With("--as", t.Name+"-old"))
	}
	req := &chronikapi.RestoreTopicRequest{TopicID: t.TopicID, Name: as, Replace: replace, ValidateOnly: true}
	plan, err := c.RestoreTopic(ctx, req)
	if err != nil {
		if e := (*cli.Error)(nil); as != "" && errors.Is(err, kerr.TopicAlreadyExists) && errors.As(err, &e) {
			return e.WithNext("%s   (or another name that is free)", cli.Ctl("topic restore", arg).With("--as", as+"-old"))
		}
		return err
	}
	app.Hintf("%s (%s): %s%s, deleted %s ago; groups continue where they were", t.Name, shortID(t.TopicID), cli.Plural(int(t.Partitions), "partition"), sizeText(t.Bytes),
		cli.Age(time.Duration(trash.NowMs-t.DeletedMs)*time.Millisecond))
	if as != "" && as != t.Name {
		warnOfNewAccess(app, plan, t.Name, as)
	}
	var lost map[[16]byte]bool
	if replace && !next.IsZero() {
		forecast, err := c.ForecastTrash(ctx, []uuid.UUID{next}, t.TopicID)
		if err != nil {
			return err
		}
		fate := "goes to the trash for " + keptFor(trash.DelayMs) + ", unless a disk fills up"
		if lost = command.WarnOfTrash(app, forecast); lost[next] {
			fate = "is deleted; --as NAME instead of --replace keeps both"
		}
		app.Hintf("the present %s (%s, %s) %s", t.Name, shortID(next), countRecords(ctx, c, t.Name)[t.Name].String(), fate)
	}
	proceed, err := app.Confirm(change, "Restore the topic?", "")
	if err != nil {
		return err
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	req.ValidateOnly = !proceed
	r, err := c.RestoreTopic(ctx, req)
	if err != nil {
		return err
	}
	doc := restoreResult{Name: r.Name, ID: uuid.UUID(t.TopicID).String(), DryRun: !proceed}
	doc.NewReaders, doc.NewWriters = plan.NewReaders, plan.NewWriters
	text := "● restored " + r.Name
	if proceed {
		if v, _ := c.Visibility(ctx); v.GroupsFiltered {
			app.Hintf("note: the offsets of all groups are restored, but only the groups that this user may describe are counted")
		}
		if doc.Groups = c.CountGroupsOf(ctx, r.Name, mostGroups); doc.Groups > 0 {
			text += ", with the offsets of " + cli.Plural(doc.Groups, "group")
		}
	}
	if replaced := uuid.UUID(r.ReplacedID); !replaced.IsZero() {
		doc.Replaced = replaced.String()
		if !lost[replaced] {
			text += fmt.Sprintf("\n  the other topic: %s", cli.Ctl("topic restore", shortID(replaced)).With("--as", "NAME"))
		}
	}
	if !proceed {
		text = r.Name + " can be restored"
	}
	return app.Print(out, cli.View{Kind: "TopicRestoreResult", Doc: doc, Names: []string{"topic/" + r.Name}, Text: func(w io.Writer, _ cli.Style) error {
		_, err := fmt.Fprintln(w, text)
		return err
	}})
}

// warnOfNewAccess names who gains access to the records, because ACLs go by the name of a topic.
func warnOfNewAccess(app *cli.App, plan *chronikapi.RestoreTopicResponse, former, name string) {
	if !plan.Compared {
		app.Hintf("note: the ACLs of %s do not follow the topic; the cluster has not said who may use %s", former, name)
	}
	if len(plan.NewReaders) > 0 {
		app.Hintf("▲ These may read %s, but cannot read %s: %s.", name, former, strings.Join(plan.NewReaders, ", "))
	}
	if len(plan.NewWriters) > 0 {
		app.Hintf("▲ These may write to %s, but cannot write to %s: %s.", name, former, strings.Join(plan.NewWriters, ", "))
	}
}

// mostGroups bounds the groups whose offsets are counted.
const mostGroups = 1000

// completeTrash completes the names of deleted topics.
func completeTrash(app *cli.App) cobra.CompletionFunc {
	return command.CompleteFirst(command.CompleteNames(app, "deleted topics", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		trash, err := c.Trash(ctx)
		if err != nil {
			return nil, err
		}
		seen := map[string]bool{}
		var names []string
		for i := range trash.Topics {
			name := trash.Topics[i].Name
			if seen[name] { // the name alone is ambiguous
				name = strings.TrimSpace(shortID(trash.Topics[i].TopicID))
			}
			seen[name] = true
			names = append(names, name)
		}
		return names, nil
	}))
}
