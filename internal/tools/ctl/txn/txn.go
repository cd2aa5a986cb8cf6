package txn

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "txn", Aliases: []string{"txns", "transaction"}, Short: "Find, inspect and end transactions"}
	cmd.AddCommand(txnListCommand(app), txnDescribeCommand(app), txnAbortCommand(app), txnCommitCommand(app), txnDeleteCommand(app))
	return cmd
}

// hangingDefault is the duration of `txn list --hanging` if none is given.
const hangingDefault = time.Minute

func txnListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var hanging time.Duration
	cmd := &cobra.Command{
		Use: "list [PATTERN...]", Aliases: []string{"ls"}, Short: "List transactional ids with their transactions",
		Long: `List transactional ids with their transactions.

Consumers with isolation.level=read_committed do not read past the first record of an open transaction.
--hanging lists only transactions that have been open for longer than a duration, the oldest first, including those that no coordinator
knows. These have no transactional id and never end by themselves; all others are aborted after their timeout.
Their state is Hanging. It is Unknown, and the exit code 5, if a coordinator is down or this user may not describe all transactional ids.`,
		Example:           "  chronikctl txn list\n  chronikctl txn list 'payments-*' -o json\n  chronikctl txn list --hanging\n  chronikctl txn list --hanging=10s",
		ValidArgsFunction: command.CompleteTransactions(app),
		RunE: func(cmd *cobra.Command, patterns []string) error {
			if hanging < 0 {
				return cli.Usagef("--hanging must not be negative")
			}
			for _, p := range patterns {
				if _, err := time.ParseDuration(p); err == nil && cmd.Flags().Changed("hanging") {
					return cli.Usagef("%s would be read as a pattern", p).WithNext("%s", cli.Ctl("txn list").With("--hanging="+p))
				}
				if _, err := path.Match(p, ""); err != nil {
					return cli.Usagef("pattern %q: %v", p, err)
				}
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) (err error) {
				var all []metaclient.Transaction
				empty := "no transactions"
				if cmd.Flags().Changed("hanging") {
					empty += " open for longer than " + hanging.String()
					all, err = c.HangingTransactions(ctx, app.Now(), hanging)
				} else {
					all, err = c.Transactions(ctx, app.Now())
				}
				if len(all) == 0 && err != nil {
					return err
				}
				all = slices.DeleteFunc(all, func(t metaclient.Transaction) bool { return !command.MatchesAny(t.ID, patterns) })
				if err := app.Print(&out, txnListView(all, empty)); err != nil {
					return err
				}
				command.NoteFiltered(ctx, app, c, command.Transactions)
				if len(all) > 0 || cmd.Flags().Changed("hanging") { // their partitions are filtered too
					command.NoteFiltered(ctx, app, c, command.Topics)
				}
				return command.Partly(err)
			})
		},
	}
	out.Register(cmd)
	f := cmd.Flags()
	f.DurationVar(&hanging, "hanging", 0, "only transactions that have been open for longer than this `duration`")
	f.Lookup("hanging").NoOptDefVal = hangingDefault.String()
	return cmd
}

func txnListView(all []metaclient.Transaction, empty string) cli.View {
	grid := &cli.Grid{Empty: empty, Columns: []cli.Column{{Title: "TRANSACTIONAL ID"}, {Title: "STATE"}, {Title: "OPEN FOR", Plain: "open_for_ms", Right: true}, {Title: "TIMEOUT", Plain: "timeout_ms", Right: true},
		{Title: "PRODUCER", Right: true}, {Title: "EPOCH", Right: true}, {Title: "PARTITIONS"}, {Title: "COORDINATOR", Right: true, Wide: true}}}
	v := cli.View{Kind: "TransactionList", Doc: all, Table: grid}
	for i := range all {
		t := &all[i]
		grid.Add(command.OrDash(t.ID), txnState(t), command.BehindCell(t.OpenMs), command.BehindCell(t.TimeoutMs), t.ProducerID, t.ProducerEpoch, txnPartitions(t), command.LeaderOf(t.Coordinator))
		v.Names = append(v.Names, "transaction/"+t.ID)
	}
	return v
}

// txnState returns the state of a transaction with its severity.
func txnState(t *metaclient.Transaction) cli.Cell {
	switch {
	case t.Hanging(), t.Open() && t.TimeoutMs >= 0 && t.OpenMs > t.TimeoutMs:
		return cli.Cell{Text: t.State, Level: cli.LevelBad}
	case t.Coordinator < 0, t.OpenMs > hangingDefault.Milliseconds():
		return cli.Cell{Text: t.State, Level: cli.LevelWarn}
	}
	return cli.Cell{Text: t.State}
}

// txnPartitions names the first partitions of a transaction and counts the others.
func txnPartitions(t *metaclient.Transaction) string {
	const shown = 3
	var names []string
	for _, p := range t.Partitions[:min(shown, len(t.Partitions))] {
		names = append(names, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
	}
	list := command.OrDash(strings.Join(names, ", "))
	if more := len(t.Partitions) - shown; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	return list
}

func txnDescribeCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "describe ID...", Short: "Show the producer and partitions of transactions",
		Long: `Show the producer and partitions of transactions.

FIRST OFFSET is that of the transaction's first record in a partition: read_committed consumers wait there.`,
		Example: "  chronikctl txn describe payments-1",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTransactions(app),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				all, err := requireTransactions(ctx, app, c, txnNames(ids))
				if err != nil {
					return err
				}
				if err := c.LocateTransactions(ctx, all); err != nil {
					return err
				}
				command.NoteFiltered(ctx, app, c, command.Topics)
				return app.Print(&out, txnDescribeView(all))
			})
		},
	}
	out.Register(cmd)
	return cmd
}

// txnNames returns transactional ids given as arguments, which may have the form that --output name prints.
func txnNames(args []string) []string {
	names := make([]string, len(args))
	for i, a := range args {
		names[i] = strings.TrimPrefix(a, "transaction/")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// requireTransactions returns the state of transactional ids, all of which must exist.
func requireTransactions(ctx context.Context, app *cli.App, c *metaclient.Client, ids []string) ([]metaclient.Transaction, error) {
	if slices.Contains(ids, "") {
		return nil, cli.Usagef("the transactional id is empty").WithNext("chronikctl txn list")
	}
	all, err := c.Transactions(ctx, app.Now(), ids...)
	if err != nil {
		return nil, err
	}
	for _, id := range ids {
		if !slices.ContainsFunc(all, func(t metaclient.Transaction) bool { return t.ID == id }) {
			return nil, cli.Failf("transactional id %s does not exist", id).WithNext("chronikctl txn list")
		}
	}
	return all, nil
}

func txnDescribeView(all []metaclient.Transaction) cli.View {
	grid := &cli.Grid{Empty: "no partitions", Columns: []cli.Column{{Title: "TRANSACTIONAL ID"}, {Title: "PARTITION"}, {Title: "FIRST OFFSET", Right: true}}}
	v := cli.View{Kind: "TransactionDescription", Doc: all, Table: grid}
	for i := range all {
		v.Names = append(v.Names, "transaction/"+all[i].ID)
		addTxnPartitions(grid, &all[i], all[i].ID)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		for i := range all {
			if i > 0 {
				fmt.Fprintln(w)
			}
			if err := writeTxn(w, st, &all[i]); err != nil {
				return err
			}
		}
		return nil
	}
	return v
}

func writeTxn(w io.Writer, st cli.Style, t *metaclient.Transaction) error {
	state := txnState(t)
	facts := []string{fmt.Sprintf("producer %d, epoch %d", t.ProducerID, t.ProducerEpoch), "timeout " + command.Behind(t.TimeoutMs), "coordinator node " + command.LeaderOf(t.Coordinator)}
	if t.Open() {
		facts = append([]string{"open for " + command.Behind(t.OpenMs)}, facts...)
	}
	if _, err := fmt.Fprintf(w, "%s   %s   %s\n", st.Bold("transactional id "+cli.Printable(t.ID)), st.Mark(state.Level, state.Text), st.Dim(strings.Join(facts, " · "))); err != nil {
		return err
	}
	if len(t.Partitions) == 0 {
		return nil
	}
	grid := &cli.Grid{Columns: []cli.Column{{Title: "PARTITION"}, {Title: "FIRST OFFSET", Right: true}}}
	addTxnPartitions(grid, t)
	return grid.Write(w, st, false)
}

func addTxnPartitions(g *cli.Grid, t *metaclient.Transaction, before ...any) {
	for _, p := range t.Partitions {
		first := "-"
		if p.FirstOffset >= 0 {
			first = fmt.Sprint(p.FirstOffset)
		}
		g.Add(append(slices.Clone(before), fmt.Sprintf("%s-%d", p.Topic, p.Partition), first)...)
	}
}
