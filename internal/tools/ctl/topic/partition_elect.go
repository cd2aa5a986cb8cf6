package topic

import (
	"context"
	"errors"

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

--unclean elects a replica that is not in sync for partitions without a leader, when no in-sync replica will return. It chooses the live replica
with the latest records. Records that it lacks are erased from all other replicas, also from those that return later. The command shows what
each node has and loses, and asks for the cluster's name. It elects nothing if that has changed by then.`,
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
	if len(some) == 0 {
		command.NoteFiltered(ctx, app, c, command.Topics)
	}
	set, err := electable(ctx, c, some, o.unclean)
	if err != nil {
		return err
	}
	var results []command.ItemResult
	switch {
	case len(set) == 0 && o.unclean:
		app.Hintf("these partitions have leaders: nothing to do")
	case len(set) == 0:
		app.Hintf("every partition is led by its preferred replica: nothing to do")
	case o.unclean:
		results, err = electUnclean(parent, app, c, o, set)
	case o.change.DryRun:
		results = wouldElect(set, "")
	default:
		results, err = requestElections(parent, app, c, kadm.ElectPreferredReplica, set)
	}
	if err != nil {
		return err
	}
	return command.FinishNamed(app, &o.out, "LeaderElectionResult", "partition", append([]command.ItemResult{}, results...))
}

// plannedResult is the result of a partition in a dry run.
const plannedResult = "would get another leader"

func wouldElect(set kadm.TopicsSet, detail string) (results []command.ItemResult) {
	for _, id := range command.SortedPartitions(set) {
		results = append(results, command.ItemResult{Name: id.Name(), Result: plannedResult, Detail: detail})
	}
	return results
}

// requestElections sends Kafka's ElectLeaders.
func requestElections(parent context.Context, app *cli.App, c *metaclient.Client, how kadm.ElectLeadersHow, set kadm.TopicsSet) (results []command.ItemResult, err error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	resp, err := c.Admin().ElectLeaders(ctx, how, set)
	if err != nil {
		return nil, metaclient.Explain("elect leaders", err)
	}
	for _, id := range command.SortedPartitions(set) {
		if r, ok := resp[id.Topic][id.Partition]; ok {
			results = append(results, electionResult(id.Name(), r.Err, r.ErrMessage))
		} else {
			results = append(results, command.ItemResult{Name: id.Name(), Result: "failed", Error: "missing from the cluster's response", Code: cli.ExitFailed})
		}
	}
	return results, nil
}

func electionResult(name string, err error, message string) command.ItemResult {
	switch {
	case errors.Is(err, kerr.ElectionNotNeeded):
		return command.ItemResult{Name: name, Result: "unchanged"}
	case err != nil:
		return command.FailedItem(name, err, message)
	}
	return command.ItemResult{Name: name, Result: "elected"}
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
			wanted := leaderless(p)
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
