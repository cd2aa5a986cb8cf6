package txn

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func txnAbortCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var producer int64
	cmd := &cobra.Command{
		Use: "abort (ID... | --producer PRODUCER)", Short: "Abort open transactions, so that consumers continue",
		Long: `Abort open transactions, so that consumers continue.

The producer of a transactional id is fenced: if it is still running, its next request fails, and it has to start again.
A transaction that no coordinator knows (txn list --hanging) has no transactional id; name it by its producer's id.
The cluster refuses that while a coordinator has the transaction open, or is down.`,
		Example: "  chronikctl txn abort payments-1 --dry-run\n  chronikctl txn abort payments-1 --yes",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("producer") == (len(args) > 0) {
				return cli.Usagef("specify either transactional ids or --producer").WithNext("chronikctl txn list --hanging")
			}
			return nil
		},
		ValidArgsFunction: command.CompleteTransactions(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			var all []metaclient.Transaction
			if len(args) > 0 {
				all, err = openTransactions(ctx, app, c, txnNames(args))
			} else {
				all, err = unknownTransaction(ctx, app, c, producer)
			}
			if err != nil {
				return err
			}
			return endTransactions(cmd.Context(), app, c, &out, change, all, "abort", c.AbortTransaction)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	cmd.Flags().Int64Var(&producer, "producer", 0, "the transaction of this `producer` that no coordinator knows")
	return cmd
}

func txnCommitCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var producer int64
	var epoch int16
	cmd := &cobra.Command{
		Use: "commit ID --producer PRODUCER --epoch EPOCH", Short: "Commit the open transaction of a producer that has stopped",
		Long: `Commit the open transaction of a producer that has stopped.

Only for applications that commit in two steps, such as Flink's sink: they first record the producer's id and epoch, and then commit. If one stops
in between, its records are complete, but nobody can read them. Take both numbers from what the application has recorded. If they are not those
of the open transaction, nothing is changed.`,
		Example: "  chronikctl txn commit payments-1 --producer 4711 --epoch 3 --yes",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteFirst(command.CompleteTransactions(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			all, err := openTransactions(ctx, app, c, txnNames(args))
			if err != nil {
				return err
			}
			if t := &all[0]; t.ProducerID != producer || t.ProducerEpoch != epoch {
				return cli.Failf("the open transaction of %s is that of producer %d, epoch %d; nothing has changed", t.ID, t.ProducerID, t.ProducerEpoch)
			}
			return endTransactions(cmd.Context(), app, c, &out, change, all, "commit", c.CommitTransaction)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	f := cmd.Flags()
	f.Int64Var(&producer, "producer", 0, "the producer's `id`")
	f.Int16Var(&epoch, "epoch", 0, "the producer's `epoch`")
	_, _ = cmd.MarkFlagRequired("producer"), cmd.MarkFlagRequired("epoch") // fail only for flags that do not exist
	return cmd
}

// openTransactions returns the state of transactional ids, all of which must have an open transaction.
func openTransactions(ctx context.Context, app *cli.App, c *metaclient.Client, ids []string) ([]metaclient.Transaction, error) {
	all, err := requireTransactions(ctx, app, c, ids)
	if err != nil {
		return nil, err
	}
	command.NoteFiltered(ctx, app, c, command.Topics) // a transaction ends in the other topics too
	for i := range all {
		if !all[i].Open() {
			return nil, cli.Failf("%s has no open transaction", all[i].ID).WithNext("chronikctl txn list --hanging")
		}
	}
	return all, nil
}

// unknownTransaction returns a producer's open transaction that is unknown to any coordinator.
func unknownTransaction(ctx context.Context, app *cli.App, c *metaclient.Client, producer int64) ([]metaclient.Transaction, error) {
	all, partial := c.HangingTransactions(ctx, app.Now(), 0)
	i := slices.IndexFunc(all, func(t metaclient.Transaction) bool { return t.ProducerID == producer })
	if i < 0 && partial != nil && (len(all) == 0 || cli.ExitCode(partial) != cli.ExitDenied) {
		return nil, partial
	}
	if i >= 0 && all[i].ID != "" {
		return nil, cli.Failf("the coordinator knows the transaction of producer %d", producer).WithNext("%s", cli.Ctl("txn abort", all[i].ID))
	}
	command.NoteFiltered(ctx, app, c, command.Topics)
	if i < 0 {
		return nil, cli.Failf("producer %d has no open transaction", producer).WithNext("chronikctl txn list --hanging")
	}
	if err := c.CheckAbort(ctx, &all[i]); err != nil {
		return nil, err
	}
	if !all[i].Hanging() {
		app.Hintf("note: this user may not describe all transactional ids; the cluster aborts the transaction only if it is hanging")
	}
	if cli.ExitCode(partial) == cli.ExitUnreachable {
		app.Hintf("note: the transaction may stay open in other partitions: %v", partial)
	}
	return all[i : i+1], nil
}

// requireUnchanged fails if a transaction has ended while the prompt was shown. Its producer may
// have opened another one, which the user has not agreed to end.
func requireUnchanged(ctx context.Context, app *cli.App, c *metaclient.Client, all []metaclient.Transaction) error {
	for i := range all {
		t := &all[i]
		if t.ID == "" {
			continue // no coordinator knows it, so it does not end by itself
		}
		now, err := requireTransactions(ctx, app, c, []string{t.ID})
		if err != nil {
			return err
		}
		if !t.Same(&now[0]) {
			return cli.Failf("the transaction of %s has ended in the meantime; nothing was changed", t.ID).WithNext("chronikctl txn list --hanging")
		}
	}
	return nil
}

// endTransactions asks for confirmation and ends transactions. verb is "abort" or "commit".
func endTransactions(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, all []metaclient.Transaction, verb string,
	end func(context.Context, *metaclient.Transaction) error) error {
	done := map[string]string{"abort": "aborted", "commit": "committed"}[verb]
	results := make([]command.ItemResult, len(all))
	for i := range all {
		t := &all[i]
		results[i] = command.ItemResult{Name: t.ID, Result: "would be " + done, Detail: "in " + cli.Plural(len(t.Partitions), "partition")}
		if t.ID == "" {
			results[i].Name = fmt.Sprintf("producer %d", t.ProducerID)
		}
		if !change.Yes && !change.DryRun {
			app.Hintf("  - %s, open for %s, %s", results[i].Name, command.Behind(t.OpenMs), txnPartitions(t))
		}
	}
	question := fmt.Sprintf("%s%s %s?", strings.ToUpper(verb[:1]), verb[1:], cli.Plural(len(all), "transaction"))
	proceed, err := app.Confirm(change, question, "")
	if err != nil {
		return err
	}
	if proceed {
		ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
		defer cancel()
		if !change.Yes {
			if err := requireUnchanged(ctx, app, c, all); err != nil {
				return err
			}
		}
		for i := range all {
			if err := end(ctx, &all[i]); err != nil {
				results[i] = command.ItemResult{Name: results[i].Name, Result: "failed", Error: err.Error(), Code: cli.ExitCode(err)}
			} else {
				results[i].Result = done
			}
		}
	}
	return command.FinishNamed(app, out, "TransactionEndResult", "transaction", results)
}
