package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type consumeOptions struct {
	output     cli.Output
	offset     string
	format     string
	partitions []int32
	limit      int64
	group      string
	beginning  bool
	committed  bool
	registry   registryOptions
	filter     filter
	protocol   metaclient.GroupType
	// offsetGiven is set if -o was given an offset, not only a format.
	offsetGiven bool
}

func NewConsumeCommand(app *cli.App) *cobra.Command {
	o := consumeOptions{output: cli.Output{Formats: []cli.Format{textFormat, cli.JSON, cli.JSONL}, Format: textFormat}, offset: "start"}
	cmd := &cobra.Command{
		Use: "consume TOPIC...", Short: "Read records",
		Long: `Read records, by default all from the start, and then wait for more. Records of open and aborted transactions are included,
unless --read-committed is set; "end" is then where the oldest open transaction begins.

Offsets: ` + metaclient.RangeHelp + `

The format of printed records: %t topic, %p partition, %o offset, %k key, %v value, %d timestamp, %h{%k=%v } headers.
All verbs: pkg.go.dev/github.com/twmb/franz-go/pkg/kgo#NewRecordFormatter

--key, --header and --contains print only records that match all of them, after any decoding. -n counts matches; -o :end ends the search.

` + shareHelp + "\n\n" + registryHelp,
		Example: `  chronikctl consume orders
  chronikctl consume orders -n 10 -f '%t %p %o %k %v\n'
  chronikctl consume orders -o :end -o json
  chronikctl consume orders -o :end --key customer-7 --contains refund
  chronikctl consume orders -o @-1h:
  chronikctl consume orders -p 0 -o -5:end
  chronikctl consume orders --from-beginning --read-committed -o :end
  chronikctl consume orders -n 10 --registry http://localhost:8081
  chronikctl consume orders -g billing
  chronikctl consume orders -g audit --group-protocol consumer -n 10
  chronikctl consume orders -g workers --group-protocol share`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			topics := command.TopicNames(args)
			if err := o.checkGroupFlags(cmd.Flags().Changed, topics); err != nil {
				return err
			}
			return runConsume(cmd.Context(), app, &o, topics)
		},
	}
	f := cmd.Flags()
	f.VarP(offsetOrFormat{&o}, "offset", "o", "where to begin and end; also accepts json, jsonl and text, as --output does")
	f.Var(&o.output, "output", "output `format`: text|json|jsonl")
	f.StringVarP(&o.format, "format", "f", `%v\n`, "how a record is printed as text")
	f.Int32SliceVarP(&o.partitions, "partition", "p", nil, "only these partitions")
	f.Int64VarP(&o.limit, "num", "n", 0, "stop after this many records")
	f.StringVarP(&o.group, "group", "g", "", "read as a member of this group, and commit what was printed")
	f.StringVar((*string)(&o.protocol), "group-protocol", string(metaclient.ClassicGroup), "the `protocol` of --group: classic, consumer (KIP-848) or share (KIP-932)")
	f.BoolVar(&o.beginning, "from-beginning", false, "begin at the start, which is the default; a group continues at its committed offsets, as in Kafka")
	f.BoolVar(&o.committed, "read-committed", false, "leave out aborted transactions, and wait where an open one begins")
	o.registry.register(cmd)
	o.filter.register(cmd)
	_ = cmd.RegisterFlagCompletionFunc("group-protocol", cobra.FixedCompletions(metaclient.GroupTypeNames(), cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("offset", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return []string{"start", "end", ":end", "@-1h:", "json", "jsonl"}, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	})
	_ = cmd.RegisterFlagCompletionFunc("output", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return []string{"text", "json", "jsonl"}, cobra.ShellCompDirectiveNoFileComp
	})
	return cmd
}

// offsetOrFormat is the value of -o. It accepts an offset range, as other Kafka tools do, and an output format, as the other commands here
// do. Format names and offset names do not overlap.
type offsetOrFormat struct{ o *consumeOptions }

func (v offsetOrFormat) String() string {
	if v.o == nil {
		return ""
	}
	return v.o.offset
}

func (v offsetOrFormat) Type() string { return "range" }

func (v offsetOrFormat) Set(s string) error {
	if slices.Contains(v.o.output.Formats, cli.Format(s)) {
		return v.o.output.Set(s)
	}
	for _, f := range cli.AllFormats {
		if s == string(f) {
			return v.o.output.Set(s)
		}
	}
	v.o.offset, v.o.offsetGiven = s, true
	return nil
}

func runConsume(ctx context.Context, app *cli.App, o *consumeOptions, topics []string) error {
	rng, err := metaclient.ParseRange(o.offset, app.Now())
	if err != nil {
		return err
	}
	if o.beginning && rng.From != metaclient.AtStart {
		return cli.Usagef("--from-beginning cannot be combined with -o %s, which begins elsewhere", o.offset)
	}
	rng.Committed = o.committed
	printer, err := newRecordPrinter(app.Out, o.output.Format, o.format)
	if err != nil {
		return err
	}
	if o.protocol == metaclient.ShareGroup {
		if err := printer.CountDeliveries(); err != nil {
			return err
		}
	}
	if o.limit < 0 {
		return cli.Usagef("-n %d: must not be negative", o.limit)
	}
	if o.group != "" && (rng.Bounded || len(o.partitions) > 0) {
		return cli.Usagef("--group cannot be combined with --partition or an end offset: the group decides where it reads")
	}
	decoding, err := newDecoding(app, o)
	if err != nil {
		return err
	}
	c, err := metaclient.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	tctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	if _, err := c.RequireTopics(tctx, topics...); err != nil {
		return err
	}
	run := &consuming{app: app, o: o, topics: topics, printer: printer, decoding: decoding, progress: app.NewProgress(), cluster: c, unreadable: map[command.PartitionID]time.Time{}, next: map[command.PartitionID]int64{},
		searched: map[command.PartitionID]int64{}, waiting: &command.Waiting{App: app, Contact: metaclient.NewContact()}}
	if o.group != "" {
		err = run.asGroup(ctx, c, topics)
	} else {
		spans, rerr := run.resolve(tctx, rng)
		if rerr != nil {
			return rerr
		}
		err = run.partitions(ctx, c, spans)
	}
	run.progress.Clear()
	if cerr := printer.Close(); err == nil {
		err = cerr
	}
	if err == nil && o.filter.active() && run.printed == 0 {
		app.Hintf("no match among %s", cli.Plural(run.examined, "record"))
	}
	if decoding != nil {
		return decoding.finish(err)
	}
	return err
}

// consuming is the state of one run of consume.
type consuming struct {
	app      *cli.App
	o        *consumeOptions
	topics   []string
	printer  *recordPrinter
	decoding *decoding // nil without a registry
	progress *cli.Progress
	printed  int64
	examined int64
	kafka    *kgo.Client
	open     map[string]map[int32]int64 // end offsets that were not reached yet
	bounded  bool
	waiting  *command.Waiting
	lastErr  string // the last reported fetch error, which is not repeated

	cluster    *metaclient.Client
	unreadable map[command.PartitionID]time.Time // time of the first storage error of a partition's leader
	next       map[command.PartitionID]int64     // offset after the last received record
	searched   map[command.PartitionID]int64     // offset before which nothing is left to receive
}

func (r *consuming) full() bool { return r.o.limit > 0 && r.printed >= r.o.limit }

// partitions reads the spans until all are read, the limit is reached, or the user interrupts it.
func (r *consuming) partitions(ctx context.Context, c *metaclient.Client, spans map[string]map[int32]metaclient.Span) error {
	assigned := map[string]map[int32]kgo.Offset{}
	r.open = map[string]map[int32]int64{}
	wanted := map[int32]bool{}
	for t, parts := range spans {
		assigned[t], r.open[t] = map[int32]kgo.Offset{}, map[int32]int64{}
		for p, span := range parts {
			if len(r.o.partitions) > 0 && !slices.Contains(r.o.partitions, p) {
				continue
			}
			wanted[p] = true
			if r.bounded = r.bounded || span.End >= 0; span.End >= 0 && span.Start >= span.End {
				continue
			}
			assigned[t][p] = kgo.NewOffset().At(span.Start)
			if span.End >= 0 {
				r.open[t][p], r.searched[command.PartitionID{Topic: t, Partition: p}] = span.End, span.Start
			}
		}
	}
	for _, p := range r.o.partitions {
		if !wanted[p] {
			return cli.Failf("partition %d does not exist in %s", p, strings.Join(command.SortedTopics(spans), ", "))
		}
	}
	if r.done() {
		return nil
	}
	kc, err := c.With(kgo.ConsumePartitions(assigned), kgo.KeepControlRecords(), kgo.FetchMaxWait(500*time.Millisecond), kgo.KeepRetryableFetchErrors(),
		kgo.WithHooks(r.waiting.Contact), r.o.isolation())
	if err != nil {
		return err
	}
	defer metaclient.CloseWithin(kc.Close)
	r.kafka = kc
	return r.poll(ctx, nil)
}

// done reports whether every partition with an end offset was read up to that offset.
func (r *consuming) done() bool {
	if !r.bounded {
		return false
	}
	for _, parts := range r.open {
		if len(parts) > 0 {
			return false
		}
	}
	return true
}

// errTopicGone is the reason for the end of a run whose topic no longer exists.
var errTopicGone = errors.New("the topic was deleted, or another cluster answers here now")

// asGroup reads as a member of a group. If a topic is deleted, it leaves the group, and continues once the topic is restored or created again.
func (r *consuming) asGroup(ctx context.Context, c *metaclient.Client, topics []string) error {
	tctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	if err := r.checkGroup(tctx); err != nil {
		return err
	}
	if r.o.protocol == metaclient.ShareGroup {
		return r.asShareMember(ctx)
	}
	if r.o.beginning {
		r.explainCommittedOffsets(ctx)
	}
	for {
		err := r.asMember(ctx, c, topics)
		if !errors.Is(err, errTopicGone) {
			return err
		}
		r.app.Hintf("%v; waiting until it exists again, press Ctrl-C to stop", err)
		if err := r.awaitTopics(ctx, c, topics); err != nil {
			return err
		}
	}
}

// awaitTopics waits until topics exist. It returns errors that waiting cannot resolve, such as a missing permission.
func (r *consuming) awaitTopics(ctx context.Context, c *metaclient.Client, topics []string) error {
	for {
		if err := pause.For(ctx, command.LookInterval); err != nil {
			return err
		}
		tctx, cancel := r.app.WithTimeout(ctx)
		_, err := c.RequireTopics(tctx, topics...)
		cancel()
		if code := cli.ExitCode(err); err == nil || code != cli.ExitFailed && code != cli.ExitUnreachable {
			return err
		}
	}
}

func (r *consuming) asMember(ctx context.Context, c *metaclient.Client, topics []string) error {
	reset := kgo.NewOffset().AtStart()
	switch r.o.offset {
	case "start":
	case "end":
		reset = kgo.NewOffset().AtEnd()
	default:
		return cli.Usagef("with --group, -o must be start or end: the position of a group without committed offsets")
	}
	opts := []kgo.Opt{kgo.ConsumerGroup(r.o.group), kgo.ConsumeTopics(topics...), kgo.ConsumeResetOffset(reset),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.FetchMaxWait(500 * time.Millisecond), kgo.KeepRetryableFetchErrors(),
		kgo.WithHooks(r.waiting.Contact), r.o.isolation()}
	if r.o.protocol == metaclient.ConsumerGroup {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	kc, err := c.With(opts...)
	if err != nil {
		return err
	}
	defer metaclient.CloseWithin(kc.CloseAllowingRebalance)
	r.kafka = kc
	commit := func(records []*kgo.Record) error {
		cctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.app.Timeout)
		defer cancel()
		defer kc.AllowRebalance()
		if len(records) == 0 {
			return nil
		}
		return metaclient.Retry(cctx, func() error { return kc.CommitRecords(cctx, records...) })
	}
	return r.poll(ctx, commit)
}

// poll prints records until done. If commit is not nil, it is called with the printed records. A run with an end fails if no record arrives
// within --timeout. One without an end reports that it is waiting.
func (r *consuming) poll(ctx context.Context, commit func([]*kgo.Record) error) error {
	var last error
	for progressAt := time.Now(); ; {
		pctx, cancel := context.WithTimeout(ctx, command.LookInterval)
		fetches := r.kafka.PollRecords(pctx, 10_000)
		errs := slices.DeleteFunc(fetches.Errors(), func(fe kgo.FetchError) bool { return pctx.Err() != nil && errors.Is(fe.Err, pctx.Err()) })
		cancel()
		fatal := r.fetchErrors(ctx, errs)
		if len(errs) > 0 {
			last = errs[len(errs)-1].Err
		}
		printed, undecoded := r.print(ctx, fetches)
		if err := r.printer.Flush(); err != nil {
			return fmt.Errorf("write output: %w", err)
		}
		if commit != nil {
			if err := r.committed(commit(printed)); err != nil {
				return err
			}
		}
		if undecoded != nil {
			return undecoded
		}
		if r.bounded && fetches.NumRecords() == 0 && len(errs) == 0 && r.passGaps(ctx) {
			progressAt = time.Now()
		}
		if r.full() || r.done() {
			return nil
		}
		if fatal != nil { // the records received with the error are printed first
			return fatal
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if fetches.NumRecords() > 0 {
			progressAt, last = time.Now(), nil
		}
		if r.bounded && time.Since(progressAt) > r.app.Timeout {
			return r.waiting.Err("read to the end", r.app.Timeout, last)
		}
		if fetches.NumRecords() == 0 || r.waiting.Silent { // while a slow reader blocks the output, the cluster is not asked
			r.waiting.Look()
		}
		if !r.app.OutTTY {
			r.progress.Set("%s", cli.Plural(r.printed, "record"))
		}
	}
}

// print prints records until the limit is reached or one cannot be decoded, and returns the printed ones.
func (r *consuming) print(ctx context.Context, fetches kgo.Fetches) (printed []*kgo.Record, err error) {
	for it := fetches.RecordIter(); !it.Done() && !r.full(); {
		rec := it.Next()
		if !r.take(rec) {
			continue
		}
		decoded, ok, err := r.match(ctx, rec)
		if err != nil {
			return printed, err
		} else if !ok {
			continue
		}
		r.printer.Print(rec, decoded)
		r.printed++
		printed = append(printed, rec)
	}
	return printed, nil
}

// committed handles the result of a commit. If the commit failed because of a rebalance or because the cluster did not respond, the records
// are read again. The run then only fails if this was its last commit.
func (r *consuming) committed(err error) error {
	membership := errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.StaleMemberEpoch) ||
		errors.Is(err, kerr.FencedMemberEpoch)
	switch {
	case err == nil:
		return nil
	case !r.full() && (membership || metaclient.Code(err) == cli.ExitUnreachable):
		r.app.Hintf("offsets of group %s were not committed: %s; the last records may be printed again", r.o.group, metaclient.Cause(err))
		return nil
	}
	return metaclient.Explain("commit offsets of group "+r.o.group, err)
}

// fetchErrors returns an error that ends the run, and reports temporary errors.
func (r *consuming) fetchErrors(ctx context.Context, errs []kgo.FetchError) error {
	for _, fe := range errs {
		what := "read " + strings.Join(r.topics, ", ")
		if fe.Topic != "" && fe.Partition >= 0 {
			what = fmt.Sprintf("read %s-%d", fe.Topic, fe.Partition)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(fe.Err, kerr.KafkaStorageError) && r.stays(ctx, fe.Topic, fe.Partition):
			return r.storageError(ctx, fe)
		case metaclient.Missing(fe.Err):
			return &cli.Error{Code: cli.ExitFailed, What: what, Err: fmt.Errorf("%w (%s)", errTopicGone, metaclient.Cause(fe.Err))}
		case fatalFetch(fe.Err):
			return metaclient.Explain(what, fe.Err)
		}
		if s := metaclient.Cause(fe.Err); s != r.lastErr {
			r.lastErr = s
			r.app.Hintf("%s: %s; retrying", what, s)
		}
	}
	return nil
}

// take reports whether a record is to be printed: it is no control record, and not beyond the end. It also records that the end was reached.
func (r *consuming) take(rec *kgo.Record) bool {
	id := command.PartitionID{Topic: rec.Topic, Partition: rec.Partition}
	r.next[id] = rec.Offset + 1
	delete(r.unreadable, id)
	end, bounded := r.open[rec.Topic][rec.Partition]
	if r.bounded && !bounded {
		return false
	}
	beyond := bounded && rec.Offset >= end
	if bounded && rec.Offset >= end-1 {
		r.finish(rec.Topic, rec.Partition)
	}
	return !beyond && !rec.Attrs.IsControl()
}

// fatalFetch reports whether an error persists when the fetch is retried.
func fatalFetch(err error) bool {
	for _, fatal := range []error{kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.SaslAuthenticationFailed,
		kerr.InvalidGroupID, kerr.UnsupportedVersion, kerr.OffsetOutOfRange} {
		if errors.Is(err, fatal) {
			return true
		}
	}
	return errors.Is(err, kgo.ErrClientClosed)
}
