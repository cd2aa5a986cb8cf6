package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func forgetCommand(app *cli.App) *cobra.Command {
	var o claimOptions
	cmd := &cobra.Command{
		Use: "forget", Short: "Give up the store, so that the cluster runs without one",
		Long: `Give up the store, so that the cluster runs without one.

The cluster forgets its backups and turns tiering off. It can get another store later. The command deletes no object, and works while the
store is unreachable. It needs a super user, and all nodes must run.

First use --dry-run, which lists the records that only the store has, and how to keep them. Then remove the section [store] on every node,
restart them one by one, and run the command.`,
		Example: "  chronikctl store forget --dry-run\n  chronikctl store forget --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			c.SetReason(o.reason)
			return o.forget(cmd.Context(), app, c)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	o.loss.Register(cmd)
	cmd.Flags().StringVar(&o.reason, "reason", "", "reason to record in the metadata history")
	return cmd
}

func (o *claimOptions) forget(ctx context.Context, app *cli.App, c *metaclient.Client) error {
	r, err := awaitClaim(ctx, app, c, chronikapi.ClaimStoreRequest{Forget: true, ValidateOnly: true})
	if err != nil {
		return err
	}
	plan := r.Plan
	text := forgetText(&plan)
	switch {
	case r.State != chronikapi.ForgetPlanned: // it would take the next request for a claim
		return errors.New("cannot give up the store: the controller runs an earlier release")
	case plan.URL == "":
		return app.Print(&o.out, forgetView(r, "The cluster has no store. There is nothing to give up."))
	case o.change.DryRun:
		if plan.Reason != "" {
			text = append(text, "Not possible yet: "+plan.Reason+".")
		}
		defer app.Hintf("dry run: nothing was changed")
		return app.Print(&o.out, forgetView(r, text...))
	}
	for _, line := range text {
		app.Hintf("%s", cli.Printable(line))
	}
	switch {
	case plan.Reason != "":
		err = fmt.Errorf("cannot give up the store: %s", cli.Printable(plan.Reason))
	case plan.Losses > 0:
		_, err = o.loss.Confirm(app, o.change, "Give up the store?", plan.Cluster)
	default:
		_, err = app.Confirm(o.change, "Give up the store?", "")
	}
	if err != nil {
		return err
	}
	if r, err = awaitClaim(ctx, app, c, chronikapi.ClaimStoreRequest{Forget: true, Losses: plan.Losses}); err != nil {
		return err
	}
	if r.Plan.URL == "" { // the request was repeated
		r.Plan = plan
	}
	return app.Print(&o.out, forgetView(r, fmt.Sprintf("● The cluster has no store. Its objects stay in %s until you delete them.", plan.URL)))
}

func forgetView(r *chronikapi.ClaimStoreResponse, text ...string) cli.View {
	v := claimView(r, text...)
	v.Kind = "StoreForget"
	return v
}

func forgetText(p *chronikapi.ClaimPlan) []string {
	text := []string{fmt.Sprintf("The cluster gives up %s with %s, and turns tiering off.", p.URL, cli.Plural(int(p.DroppedBackups), "backup"))}
	if p.Losses == 0 {
		return append(text, "The disks have all records of its topics.")
	}
	shown := p.Changes[:min(len(p.Changes), mostChanges)]
	for _, c := range shown {
		where := ""
		if c.Kind == chronikapi.ClaimLostInTrash {
			where = " in the trash"
		}
		text = append(text, fmt.Sprintf("▲ %s-%d%s loses offsets %d to %d, which only the store is known to have", c.Topic, c.Partition, where, c.From, c.To-1))
	}
	if more := int64(p.Losses) - int64(len(shown)); more > 0 {
		text = append(text, fmt.Sprintf("  and %s more; -o json lists up to %s", cli.Count(more), cli.Count(chronikapi.MaxClaimChanges)))
	}
	live := slices.IndexFunc(p.Changes, func(c chronikapi.ClaimChange) bool { return c.Kind != chronikapi.ClaimLostInTrash })
	if live < 0 {
		return append(text, "Restore those that you still need, and delete the others from the trash. See: chronikctl topic list --trash")
	}
	topic := p.Changes[live].Topic
	return append(text, "To keep them, copy each topic to the disks while the nodes have their [store] section. Stop its clients, and run: chronikctl backup now",
		"then: "+cli.Ctl("backup restore").With("--topic", topic).With("--as", topic+"-local").With("--untiered").String(),
		"Then delete the tiered topic, also from the trash.")
}
