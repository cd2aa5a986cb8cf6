package store

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// askInterval is the pause between two requests for the state of a claim.
const askInterval = 200 * time.Millisecond

type claimOptions struct {
	out      cli.Output
	change   cli.Change
	loss     command.DataLoss
	keepLogs bool
	reason   string
}

func claimCommand(app *cli.App) *cobra.Command {
	var o claimOptions
	cmd := &cobra.Command{
		Use: "claim", Short: "Make this cluster the owner of its store again",
		Long: `Make this cluster the owner of its store again.

Uploads and sweeps stop if another copy of the cluster has used the store, as after unsafe-recover or a start from copied disks. They also
stop if the store was emptied, or store.url has changed. A claim adopts the stored backups and records, and uploads again what the store lacks.
Where a tiered log differs from the store, the store wins. The command shows these logs first.
Stop every other copy of the cluster and the producers of tiered topics before. If a directory is only not mounted, mount it instead.

If the cluster still owns the store, a claim only rebuilds lost manifests of tiered partitions, and nothing has to be stopped or restarted.`,
		Example: "  chronikctl store claim --dry-run\n  chronikctl store claim --yes",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			c.SetReason(o.reason)
			return o.run(cmd.Context(), app, c)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	o.loss.Register(cmd)
	cmd.Flags().BoolVar(&o.keepLogs, "keep-logs", false, "let the disks win where tiered logs differ from the store")
	cmd.Flags().StringVar(&o.reason, "reason", "", "reason to record in the metadata history")
	return cmd
}

func (o *claimOptions) run(ctx context.Context, app *cli.App, c *metaclient.Client) error {
	r, err := awaitClaim(ctx, app, c, chronikapi.ClaimStoreRequest{ValidateOnly: true, KeepLogs: o.keepLogs})
	if err != nil {
		return err
	}
	plan := r.Plan
	switch {
	case r.State == chronikapi.ClaimNeedless:
		return app.Print(&o.out, claimView(r, "The cluster owns its store. There is nothing to claim."))
	case o.change.DryRun:
		defer app.Hintf("dry run: nothing was changed")
		return app.Print(&o.out, claimView(r, planText(&plan)...))
	}
	for _, line := range planText(&plan) {
		app.Hintf("%s", cli.Printable(line))
	}
	if plan.Losses > 0 {
		_, err = o.loss.Confirm(app, o.change, "Claim the store?", plan.Cluster)
	} else {
		_, err = app.Confirm(o.change, "Claim the store?", "")
	}
	if err != nil {
		return err
	}
	if r, err = awaitClaim(ctx, app, c, chronikapi.ClaimStoreRequest{KeepLogs: o.keepLogs, Losses: plan.Losses}); err != nil {
		if plan.Owned {
			app.Hintf("the command is safe to repeat")
		} else {
			app.Hintf("a claim that has begun stops uploads until it has finished; the command is safe to repeat")
		}
		return err
	}
	if r.State == chronikapi.ClaimNeedless { // a controller has finished it before it was replaced
		r.State, r.Plan = chronikapi.ClaimDone, plan
	}
	return app.Print(&o.out, claimView(r, doneText(&plan, &r.Plan)...))
}

// awaitClaim repeats a request until the controller has the result. It outlasts a change of the controller.
func awaitClaim(ctx context.Context, app *cli.App, c *metaclient.Client, req chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
	progress := app.NewProgress()
	defer progress.Clear()
	req.Attempt = uuid.New()
	for answered := time.Now(); ; {
		asking, cancel := app.WithTimeout(ctx)
		r, err := c.ClaimStore(asking, new(req))
		switch cancel(); {
		case err == nil && r.State != chronikapi.ClaimRunning:
			return r, nil
		case err == nil:
			answered = time.Now()
			progress.Set("%s", cli.Printable(r.Progress))
		case cli.ExitCode(err) != cli.ExitUnreachable || time.Since(answered) > app.Timeout:
			return nil, err
		}
		if err := pause.For(ctx, askInterval); err != nil {
			return nil, err
		}
	}
}
