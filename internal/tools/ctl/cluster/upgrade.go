package cluster

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func upgradeCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	plan, finalize := false, false
	cmd := &cobra.Command{
		Use: "upgrade (--plan | --finalize)", Short: "Plan the restarts of an upgrade, and finalize it",
		Long: `Plan the restarts of an upgrade, and finalize it.

--plan shows in which order to restart the nodes with the new release, and with which commands. It changes nothing.
--finalize ends the upgrade when all nodes run the new release. Until then, every node can go back to the previous release, and what only the
new one can do is refused. Afterwards no node can go back. It refuses, and changes nothing, if a node does not answer or runs an earlier
release.

Both list the stored settings that take effect by finalizing, with the commands that remove them.`,
		Example: "  chronikctl cluster upgrade --plan\n  chronikctl cluster upgrade --finalize --dry-run\n  chronikctl cluster upgrade --finalize",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			if plan {
				return planUpgrade(cmd.Context(), app, c, &out)
			}
			return finalizeUpgrade(cmd.Context(), app, c, &out, change)
		},
	}
	cmd.Flags().BoolVar(&plan, "plan", false, "show the order of the restarts")
	cmd.Flags().BoolVar(&finalize, "finalize", false, "raise the metadata.version of the cluster")
	cmd.MarkFlagsOneRequired("plan", "finalize")
	cmd.MarkFlagsMutuallyExclusive("plan", "finalize")
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

// unknownVersion matches the refusal of a node that takes a later metadata.version for one of Kafka's.
var unknownVersion = regexp.MustCompile(`This release has no metadata\.version .* metadata\.version=(\d+)`)

func explainUnknownVersion(err error) error {
	if m := unknownVersion.FindStringSubmatch(fmt.Sprint(err)); m != nil {
		return cli.Failf("a node runs an earlier release, which supports metadata.version %s at most", m[1]).WithNext("chronikctl cluster upgrade --plan")
	}
	return err
}

// finalizeUpgrade raises the metadata.version to the latest one that this build knows.
func finalizeUpgrade(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change) error {
	const version = metadata.LatestVersion
	request := func(validateOnly bool) error {
		ctx, cancel := app.WithTimeout(parent)
		defer cancel()
		return explainUnknownVersion(c.FinalizeVersion(ctx, version, validateOnly))
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	now, err := c.FinalizedVersion(ctx)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("● metadata.version %d is already finalized", version)
	var deferred *command.StoredSettings
	if now != version {
		if err := request(true); err != nil {
			app.Hintf("metadata.version %d cannot be finalized. Nothing has changed", version)
			return err
		}
		deferred = deferredSettings(parent, app, c, now)
		for line := range strings.Lines(deferredText(deferred) + finalizeNotice(now)) {
			app.Hintf("%s", strings.TrimSuffix(line, "\n"))
		}
		app.Hintf("metadata.version %d -> %d, which all nodes support. Going back to an earlier release is not possible afterwards", now, version)
		proceed, err := app.Confirm(change, "Finalize the upgrade?", "")
		if err != nil {
			return err
		}
		text = fmt.Sprintf("metadata.version %d can be finalized", version)
		if proceed {
			if err := request(false); err != nil {
				return err
			}
			text = fmt.Sprintf("● finalized metadata.version %d", version)
			if now < metadata.HealingVersion {
				on := cli.Ctl("config set", "cluster", config.HealingDelayMs+"="+config.FirstHealingDelayMs).String()
				defer app.Hintf("to rebuild the replicas of a node that stays down: %s", on)
			}
		}
	}
	type doc struct {
		MetadataVersion int32                   `json:"metadataVersion"`
		DryRun          bool                    `json:"dryRun,omitempty"`
		Settings        *command.StoredSettings `json:"settings,omitempty"` // that take effect
	}
	return app.Print(out, cli.View{Kind: "FinalizedVersion", Doc: doc{version, change.DryRun, deferred}, Names: []string{fmt.Sprint(version)},
		Text: func(w io.Writer, _ cli.Style) error {
			_, err := fmt.Fprintln(w, text)
			return err
		}})
}
