package topic

import (
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// discardWait replaces the default of --timeout for a leader, which reads its whole log.
const discardWait = 6 * time.Hour

type discardOptions struct {
	out    cli.Output
	change cli.Change
	loss   command.DataLoss
	wait   time.Duration
}

func partitionDiscardCommand(app *cli.App) *cobra.Command {
	var o discardOptions
	cmd := &cobra.Command{
		Use: "discard-damage TOPIC[:PARTITIONS]...", Short: "Give up damaged records that no replica can supply",
		Long: `Give up damaged records that no replica can supply, in any kind of topic. Their offsets become a gap, which consumers skip.
` + command.SelectionHelp + `

Every replica must answer. The command shows the offsets, their transactions and the risks, and asks for the cluster's name. It discards nothing
if the plan has changed by then. Each leader reads its whole log, so --timeout is 6h by default.

The plan names a backup or a mirror's source that has the records. In a mirrored topic, a discard counts as a loss of the mirror.`,
		Example: "  chronikctl partition discard-damage orders:0 --dry-run",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args)
			if err != nil {
				return err
			}
			if o.wait = discardWait; cmd.Flags().Changed("timeout") {
				o.wait = app.Timeout
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			rows, err := planDiscards(cmd.Context(), app, c, &o, some)
			if err == nil {
				err = applyDiscards(cmd.Context(), app, c, &o, rows)
			}
			if err != nil {
				return err
			}
			return printDiscards(app, &o.out, rows)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	o.loss.Register(cmd)
	return cmd
}

// discardRow is the plan and the result for one partition.
type discardRow struct {
	Topic        string           `json:"topic"`
	Partition    int32            `json:"partition"`
	Result       string           `json:"result"`
	Offsets      int64            `json:"offsets"`
	Ranges       []discardedRange `json:"ranges"`
	Transactions []cutTransaction `json:"transactions"`
	Risks        []string         `json:"risks"`
	Error        string           `json:"error,omitempty"`
	// Elsewhere says who else has the offsets, or could not be checked.
	Elsewhere []string `json:"elsewhere,omitempty"`

	leader int32
	plan   chronikapi.DiscardPlan
	code   int
}

type discardedRange struct {
	First int64 `json:"first"`
	Last  int64 `json:"last"`
}

type cutTransaction struct {
	ProducerID  int64  `json:"producerId"`
	FirstOffset int64  `json:"firstOffset"`
	Outcome     string `json:"outcome"`
}

func (r *discardRow) fail(err error) {
	r.Result, r.Error, r.code = "failed", err.Error(), metaclient.Code(err)
}

func (r *discardRow) ranges() string {
	texts := make([]string, len(r.Ranges))
	for i, x := range r.Ranges {
		texts[i] = fmt.Sprintf("%d to %d", x.First, x.Last)
	}
	return strings.Join(texts, ", ")
}

// ask sends a request to the leader. It returns nil if the row has failed.
func (r *discardRow) ask(ctx context.Context, c *metaclient.Client, wait time.Duration, validateOnly bool) *chronikapi.DiscardDamageResponse {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	resp, err := c.DiscardDamage(ctx, r.leader, &chronikapi.DiscardDamageRequest{Topic: r.Topic, Partition: r.Partition,
		TimeoutMs: int32(min(wait.Milliseconds(), math.MaxInt32)), ValidateOnly: validateOnly, DiscardPlan: r.plan})
	if err != nil {
		r.fail(err)
		return nil
	}
	return resp
}

// planDiscards asks the leaders for their plans, one after the other, and shows them.
func planDiscards(parent context.Context, app *cli.App, c *metaclient.Client, o *discardOptions, some command.Selection) (rows []discardRow, err error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	var set kadm.TopicsSet
	topics, err := c.RequireTopics(ctx, some.Topics()...)
	if err == nil {
		set, err = some.Resolve(topics)
	}
	if err != nil {
		return nil, err
	}
	for _, id := range command.SortedPartitions(set) {
		p := topics[id.Topic].Partitions[id.Partition]
		r := discardRow{Topic: id.Topic, Partition: id.Partition, Result: "unchanged", Ranges: []discardedRange{}, Transactions: []cutTransaction{},
			Risks: []string{}, leader: p.Leader}
		switch {
		case leaderless(p):
			r.fail(cli.Failf("the partition has no leader: start its nodes"))
		case p.Leader < 0:
			r.fail(cli.Failf("its leader has no address on this listener: run the command on that node"))
		default:
			if resp := r.ask(parent, c, o.wait, true); resp != nil && len(resp.Plan.Ranges) > 0 {
				r.show(app, resp)
			}
		}
		rows = append(rows, r)
	}
	return rows, parent.Err()
}

// show records and prints a plan.
func (r *discardRow) show(app *cli.App, resp *chronikapi.DiscardDamageResponse) {
	r.plan, r.Result, r.Risks = resp.Plan, "would be discarded", discardRisks(r.Topic, resp)
	for _, x := range r.plan.Ranges {
		r.Ranges, r.Offsets = append(r.Ranges, discardedRange(x)), r.Offsets+x.Last-x.First+1
	}
	app.Hintf("%s-%d: no replica can supply offsets %s", r.Topic, r.Partition, r.ranges())
	for _, line := range health.HolderAdvice(r.Topic, r.Partition, resp.Holders) {
		line = app.Connection().Add(line)
		r.Elsewhere = append(r.Elsewhere, line)
		app.Hintf("  ▲ %s", line)
	}
	for _, t := range r.plan.Transactions {
		r.Transactions = append(r.Transactions, cutTransaction(t))
		outcome := "is " + t.Outcome
		if t.Outcome == "unknown" {
			outcome = "has an unknown outcome, and counts as aborted"
		}
		app.Hintf("  the transaction of producer %d from offset %d %s", t.ProducerID, t.FirstOffset, outcome)
	}
	for _, risk := range r.Risks {
		app.Hintf("  ▲ %s", risk)
	}
}

// discardRisks returns what may follow from the loss.
func discardRisks(topic string, resp *chronikapi.DiscardDamageResponse) []string {
	partly := "transactions with records there end partly: their other records stay"
	if len(resp.Plan.Transactions) == 0 { // the lost batches may be all that a transaction wrote here
		partly = "no transaction is known to have records there; if one has, its other records stay"
	}
	switch {
	case topic == "__consumer_offsets":
		return []string{"committed offsets may go back, so that groups read records again",
			"a group that loses an offset starts where auto.offset.reset says, and may skip records", "deleted groups and offsets may return"}
	case topic == "__transaction_state":
		return []string{"transactions may end in only some of their partitions, or hang: see chronikctl txn list --hanging",
			"transactional producers may have to be restarted, and fenced ones may write again"}
	case topic == "__share_group_state":
		return []string{"share groups may get acknowledged records again",
			"a share group that loses the state of a partition gets no records from it until its start is set with `group seek`"}
	case resp.Compacted:
		return []string{"keys may lose their latest value, and old values and deleted keys may return", partly}
	}
	return []string{"consumers skip these records without an error", partly}
}

// applyDiscards has the leaders execute the plans, if the user confirms them.
func applyDiscards(ctx context.Context, app *cli.App, c *metaclient.Client, o *discardOptions, rows []discardRow) error {
	var offsets int64
	for i := range rows {
		offsets += rows[i].Offsets
	}
	if offsets == 0 {
		return nil
	}
	name, err := command.ClusterName(ctx, app, c)
	if err != nil {
		return err
	}
	proceed, err := o.loss.Confirm(app, o.change, fmt.Sprintf("Discard the records at %s permanently?", cli.Plural(offsets, "offset")), name)
	for i := range rows {
		if r := &rows[i]; proceed && r.Offsets > 0 && r.ask(ctx, c, o.wait, false) != nil {
			r.Result = "discarded"
		}
	}
	return err
}

func printDiscards(app *cli.App, out *cli.Output, rows []discardRow) error {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "OFFSETS", Right: true}, {Title: "RESULT"}, {Title: "DETAIL"}}}
	v := cli.View{Kind: "DiscardDamageResult", Doc: rows, Table: g}
	failed, code := 0, cli.ExitOK
	for i := range rows {
		r := &rows[i]
		result, detail := cli.Cell{Text: r.Result}, r.ranges()
		if r.Error = app.Connection().Add(r.Error); r.code != cli.ExitOK {
			failed, code, result.Level, detail = failed+1, max(code, r.code), cli.LevelBad, r.Error
		} else if r.Offsets == 0 {
			detail = "no records are lost"
		}
		g.Add(r.Topic, r.Partition, cli.Count(r.Offsets), result, detail)
		v.Names = append(v.Names, command.PartitionID{Topic: r.Topic, Partition: r.Partition}.String())
	}
	if err := app.Print(out, v); err != nil {
		return err
	}
	return command.PartlyFailed(failed, len(rows), code)
}
