package store

import (
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type statusOptions struct {
	out    cli.Output
	topics []string
	watch  command.Watch
}

func statusCommand(app *cli.App) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use: "status [TOPIC...]", Short: "Show what the store has, what is waiting, and what is wrong",
		Long: `Show what the store has, what is waiting, and what is wrong.

Each node tries the store first. A topic is tiered, backed-up or excluded, and frozen if it sets remote.log.copy.disable.
STORED is the size of its records in the store, LOCAL that of one copy on the disks, and WAITING the part that is still to be uploaded.
A size is "-" if a leader does not answer. Of many topics, the table shows the largest; -o wide has all, and the nodes.
The exit code is 0 if nothing is wrong, 10 if something is or the cluster has no store, 3 if no node could be reached, and 4 if access is denied.`,
		Example:           "  chronikctl store status\n  chronikctl store status orders\n  chronikctl store status --watch\n  chronikctl store status -o json",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.topics = command.TopicNames(args)
			return command.ShowStatus(cmd.Context(), app, &o.out, o.watch, o.read, o.view, (*statusResult).sound)
		},
	}
	o.out.Register(cmd)
	o.watch.Register(cmd)
	return cmd
}

// statusResult is the document of `store status`.
type statusResult struct {
	health.Store
	// Transactions replaces Store.Blocked.
	Transactions []blockingTransaction `json:"blocked"`
	Findings     []health.Finding      `json:"findings"`
	// Listed is Store.Usage.
	Listed chronikapi.StoreUsage `json:"usage,omitzero"`
}

type blockingTransaction struct {
	chronikapi.StoreBlocked
	TransactionalID string `json:"transactionalId,omitempty"`
}

// sound reports whether the store is known to work: some node must have read it.
func (r *statusResult) sound() bool {
	return r.State == chronikapi.StoreReady && r.WaitingBytes >= 0 && len(r.NodesWith(chronikapi.AccessOK)) > 0 &&
		!slices.ContainsFunc(r.Findings, func(f health.Finding) bool { return f.NeedsAction() })
}

func (o *statusOptions) read(ctx context.Context, app *cli.App) (doc *statusResult, err error) {
	err = command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) error {
		if len(o.topics) > 0 {
			if _, err := c.RequireTopics(ctx, o.topics...); err != nil {
				return err
			}
		}
		s, err := c.Store(ctx, chronikapi.DescribeStoreRequest{AllTopics: true, Probe: true})
		if err != nil {
			return err
		}
		doc = newStatusResult(s, o.topics)
		doc.nameTransactions(ctx, c)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i := range doc.Findings {
		doc.Findings[i].Next = app.Connection().Add(doc.Findings[i].Next)
	}
	return doc, nil
}

// newStatusResult narrows the lists to some topics, if any are named. The totals and findings remain those of the cluster.
func newStatusResult(s *health.Store, topics []string) *statusResult {
	doc := &statusResult{Store: *s, Listed: s.Usage, Findings: append([]health.Finding{}, s.Findings()...), Transactions: []blockingTransaction{}}
	for i := range doc.Findings {
		if f := &doc.Findings[i]; f.NeedsAction() {
			f.Severity = health.Degraded // a note for the cluster, but not for the store
		}
	}
	doc.Nodes = append([]chronikapi.StoreNode{}, s.Nodes...)
	doc.Topics = ofTopics(s.Topics, topics, func(t chronikapi.StoreTopic) string { return t.Topic })
	doc.Failing = ofTopics(s.Failing, topics, func(f chronikapi.StoreFailure) string { return f.Topic })
	doc.Lost = ofTopics(s.Lost, topics, func(l chronikapi.StoreLoss) string { return l.Topic })
	for _, b := range ofTopics(s.Blocked, topics, func(b chronikapi.StoreBlocked) string { return b.Topic }) {
		doc.Transactions = append(doc.Transactions, blockingTransaction{StoreBlocked: b})
	}
	if len(topics) > 0 {
		doc.HiddenTopics = 0
	}
	return doc
}

// ofTopics returns the items of some topics, or all if there are none. The result is not nil.
func ofTopics[T any](all []T, topics []string, topic func(T) string) []T {
	return slices.DeleteFunc(append([]T{}, all...), func(v T) bool { return len(topics) > 0 && !slices.Contains(topics, topic(v)) })
}

func (r *statusResult) nameTransactions(ctx context.Context, c *metaclient.Client) {
	var producers []int64
	for _, t := range r.Transactions {
		if t.ProducerID >= 0 {
			producers = append(producers, t.ProducerID)
		}
	}
	if len(producers) == 0 {
		return
	}
	ids := c.TransactionalIDs(ctx, producers)
	for i := range r.Transactions {
		r.Transactions[i].TransactionalID = ids[r.Transactions[i].ProducerID]
	}
}

func (o *statusOptions) view(doc *statusResult) cli.View {
	v := cli.View{Kind: "StoreStatus", Doc: doc, Table: storedTopicGrid(doc.Topics)}
	for _, t := range doc.Topics {
		v.Names = append(v.Names, "topic/"+t.Topic)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		return doc.write(w, st, o.out.Format == cli.Wide, len(o.topics) > 0)
	}
	return v
}
