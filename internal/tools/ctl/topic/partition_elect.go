package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type electOptions struct {
	out     cli.Output
	change  cli.Change
	loss    command.DataLoss
	unclean bool
}

func partitionElectCommand(app *cli.App) *cobra.Command {
	var o electOptions
	cmd := &cobra.Command{
		Use: "elect [TOPIC[:PARTITIONS]...]", Short: "Make the preferred replicas the leaders of their partitions",
		Long: `Make the preferred replicas the leaders of their partitions, for the given ones or for all. ` + command.SelectionHelp + `

--unclean elects a replica that is not in sync for partitions without a leader, when no in-sync replica will return. Records that it lacks
are lost. The command asks for the cluster's name.`,
		Example:           "  chronikctl partition elect\n  chronikctl partition elect orders:0 --dry-run\n  chronikctl partition elect orders:0 --unclean --dry-run",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args)
			if err != nil {
				return err
			}
			if o.unclean && len(some) == 0 {
				return cli.Usagef("--unclean requires a topic or partitions as arguments").WithNext("chronikctl partition status --offline")
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return electLeaders(cmd.Context(), app, c, &o, some)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	o.loss.Register(cmd)
	cmd.Flags().BoolVar(&o.unclean, "unclean", false, "elect a replica that is not in sync, and lose the records that it lacks")
	return cmd
}

func electLeaders(parent context.Context, app *cli.App, c *metaclient.Client, o *electOptions, some command.Selection) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	set, err := electable(ctx, c, some, o.unclean)
	if err != nil {
		return err
	}
	results := []command.ItemResult{}
	if len(set) == 0 {
		what := "every partition is led by its preferred replica"
		if o.unclean {
			what = "these partitions have leaders"
		}
		app.Hintf("%s: nothing to do", what)
		return command.FinishNamed(app, &o.out, "LeaderElectionResult", "partition", results)
	}
	how, proceed := kadm.ElectPreferredReplica, !o.change.DryRun
	if o.unclean {
		how = kadm.ElectLiveReplica
		word, err := command.ClusterName(ctx, app, c)
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Elect replicas that are not in sync for %s, and lose the records that they lack?", cli.Plural(len(command.SortedPartitions(set)), "partition"))
		if proceed, err = o.loss.Confirm(app, o.change, question, word); err != nil {
			return err
		}
	}
	if !proceed {
		for _, id := range command.SortedPartitions(set) {
			results = append(results, command.ItemResult{Name: id.Name(), Result: "would get another leader"})
		}
		return command.FinishNamed(app, &o.out, "LeaderElectionResult", "partition", results)
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	resp, err := c.Admin().ElectLeaders(ctx, how, set)
	if err != nil {
		return metaclient.Explain("elect leaders", err)
	}
	for _, id := range command.SortedPartitions(set) {
		r, ok := resp[id.Topic][id.Partition]
		switch {
		case !ok:
			results = append(results, command.ItemResult{Name: id.Name(), Result: "failed", Error: "missing from the cluster's response", Code: cli.ExitFailed})
		case errors.Is(r.Err, kerr.ElectionNotNeeded):
			results = append(results, command.ItemResult{Name: id.Name(), Result: "unchanged"})
		case r.Err != nil:
			results = append(results, command.FailedItem(id.Name(), r.Err, r.ErrMessage))
		default:
			results = append(results, command.ItemResult{Name: id.Name(), Result: "elected"})
		}
	}
	return command.FinishNamed(app, &o.out, "LeaderElectionResult", "partition", results)
}

// electable returns the selected partitions that are not led by their preferred replica or, for an unclean election, that have no leader.
func electable(ctx context.Context, c *metaclient.Client, some command.Selection, unclean bool) (kadm.TopicsSet, error) {
	var topics kadm.TopicDetails
	var err error
	if len(some) > 0 {
		if topics, err = c.RequireTopics(ctx, some.Topics()...); err == nil {
			_, err = some.Resolve(topics)
		}
	} else {
		topics, err = c.Admin().ListTopicsWithInternal(ctx)
		delete(topics, metaclient.MetadataTopic) // it is led by the controller
	}
	if err != nil {
		return nil, metaclient.Explain("look up topics", err)
	}
	set := kadm.TopicsSet{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			wanted := p.Leader < 0
			if !unclean {
				wanted = len(p.Replicas) > 0 && p.Leader != p.Replicas[0]
			}
			if wanted && some.Has(t.Topic, p.Partition) {
				set.Add(t.Topic, p.Partition)
			}
		}
	}
	return set, nil
}
