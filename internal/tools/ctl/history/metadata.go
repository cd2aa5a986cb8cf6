package history

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// NewMetadataCommand returns `chronikctl metadata`.
func NewMetadataCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "metadata", Short: "Read and verify the metadata log"}
	cmd.AddCommand(metadataTailCommand(app), metadataHistoryCommand(app), metadataShowCommand(app), metadataDiffCommand(app), metadataDumpCommand(app),
		metadataVerifyCommand(app))
	return cmd
}

type tailOptions struct {
	output  cli.Output
	last    int64
	follow  bool
	from    string
	types   []string
	entity  string
	diff    bool
	sum     bool
	routine bool
}

// routineUsage describes the flag --routine.
const routineUsage = "also show heads, backups and sweeps of the store"

// namesRoutine reports whether a pattern names entities that routine events change, which shows them without --routine.
func namesRoutine(pattern string) bool {
	kind, _, _ := strings.Cut(pattern, "/")
	return slices.Contains([]string{"head", "heads", "backup", "backups", "sweep"}, kind)
}

// hidesRoutine reports whether no routine event can be shown.
func (o *tailOptions) hidesRoutine() bool {
	return !o.routine && !slices.ContainsFunc(logreader.EntryTypes(), func(name string) bool { return metadata.IsRoutineType(name) && o.hasType(name) }) &&
		!namesRoutine(o.entity)
}

func (o *tailOptions) hasType(name string) bool {
	return slices.ContainsFunc(o.types, func(s string) bool { return strings.EqualFold(s, name) })
}

func metadataTailCommand(app *cli.App) *cobra.Command {
	o := tailOptions{output: cli.Output{Formats: []cli.Format{cli.Table, cli.Wide, cli.JSON, cli.JSONL}}}
	cmd := &cobra.Command{
		Use: "tail", Short: "Show the latest entries of the metadata log",
		Long: `Show the latest entries of the metadata log.

Every change to the cluster is one entry: topics, partitions, leaders, in-sync replicas, settings, brokers, producer ids.
--diff applies the log with the server's own code and shows what each entry changed. --summary combines equal changes by the same author.
The routine work of the store is hidden, and -n does not count it, unless --routine, --type or --entity asks for it.`,
		Example: "  chronikctl metadata tail\n  chronikctl metadata tail --from @-10m --summary\n  chronikctl metadata tail --from 0 --entity topic/orders --diff\n  chronikctl metadata tail -n 100 --type TopicCreated,TopicDeleted -o jsonl",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runTail(cmd.Context(), app, &o) },
	}
	o.output.Register(cmd)
	f := cmd.Flags()
	f.Int64VarP(&o.last, "num", "n", 20, "begin this many entries before the end; 0 shows only new entries")
	f.BoolVarP(&o.follow, "follow", "f", false, "keep printing entries as they are committed")
	f.StringVar(&o.from, "from", "", "begin at this `offset`, or at @TIME such as @-10m")
	f.StringSliceVar(&o.types, "type", nil, "only these event `types` (TopicCreated,...)")
	_ = cmd.RegisterFlagCompletionFunc("type", func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
		return logreader.EntryTypes(), cobra.ShellCompDirectiveNoFileComp
	})
	f.StringVar(&o.entity, "entity", "", "only this entity and its parts: topic/orders, broker/2, 'partition/orders/*'")
	f.BoolVar(&o.diff, "diff", false, "show what each entry changed")
	f.BoolVar(&o.sum, "summary", false, "show one line for equal changes by the same author")
	f.BoolVar(&o.routine, "routine", false, routineUsage)
	cmd.MarkFlagsMutuallyExclusive("summary", "diff")
	cmd.MarkFlagsMutuallyExclusive("summary", "follow")
	return cmd
}

func runTail(ctx context.Context, app *cli.App, o *tailOptions) error {
	if o.last < 0 {
		return cli.Usagef("-n %d: must not be negative", o.last)
	}
	if _, err := path.Match(o.entity, ""); err != nil {
		return cli.Usagef("--entity %s: %v", o.entity, err)
	}
	known := logreader.EntryTypes()
	for _, name := range o.types {
		if !slices.ContainsFunc(known, func(s string) bool { return strings.EqualFold(s, name) }) {
			return cli.Usagef("--type %s: must be one of %s", cli.Printable(name), strings.Join(known, ", "))
		}
	}
	c, err := command.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	tctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	start, end, err := c.LogBounds(tctx)
	if err != nil {
		return command.TailError(err)
	}
	from, err := tailStart(ctx, app, c, o, start, end)
	if err != nil {
		return err
	}
	if !o.follow && from >= end {
		from = end
	}
	t := &tailing{app: app, o: o, end: end, from: from, fold: logreader.NewFold(from), now: app.Now(), hides: o.hidesRoutine()}
	if (o.diff || o.sum) && from > 0 {
		tctx, cancel := app.WithTimeout(ctx)
		defer cancel()
		if fold, err := logreader.FoldAt(tctx, c, from-1); err == nil {
			t.fold = fold
		} else {
			app.Hintf("some previous values are unknown: %s", metaclient.Cause(err))
		}
	}
	t.stream = command.ListStream{W: app.Out, Kind: "MetadataEntryList", JSONL: o.output.Format == cli.JSONL}
	err = t.run(ctx, c, from)
	switch {
	case o.sum:
		if err == nil {
			err = app.Print(&o.output, t.summary.view(app.Now()))
		}
	case !o.output.Human():
		if cerr := t.stream.Close(); err == nil {
			err = cerr
		}
	}
	return err
}

// tailStart converts --from or -n to an offset.
func tailStart(ctx context.Context, app *cli.App, c *metaclient.Client, o *tailOptions, start, end int64) (int64, error) {
	if o.from == "" && o.hidesRoutine() {
		from, err := logreader.LatestFrom(ctx, c, start, end, o.last, app.WithTimeout)
		if err != nil {
			return 0, command.TailError(err)
		}
		return from, nil
	}
	if o.from == "" {
		return max(start, end-o.last), nil
	}
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	r, err := metaclient.ParseRange(o.from, app.Now())
	if err != nil {
		return 0, err
	}
	if r.Bounded {
		return 0, cli.Usagef("--from %s: one offset or time, not a range", o.from)
	}
	spans, err := c.Resolve(ctx, r, metaclient.MetadataTopic)
	if err != nil {
		return 0, err
	}
	return spans[metaclient.MetadataTopic][0].Start, nil
}

// tailing is the state of one run of tail.
type tailing struct {
	app       *cli.App
	o         *tailOptions
	from, end int64
	summary   summary
	fold      *logreader.Fold
	stream    command.ListStream
	now       time.Time
	headed    bool
	hides     bool // routine events
}

func (t *tailing) run(ctx context.Context, c *metaclient.Client, begin int64) error {
	if begin >= t.end && !t.o.follow {
		return nil
	}
	tail, err := logreader.OpenTail(ctx, c, begin)
	if err != nil {
		return command.TailError(err)
	}
	defer tail.Close()
	tail.SkipHeads = t.hides && !t.o.diff && !t.o.sum
	lastErr, waits := "", &command.Waiting{App: t.app, Contact: tail.Contact}
	for {
		entries, err := t.next(ctx, tail)
		waits.Look()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil && (!t.o.follow || errors.Is(err, logreader.ErrOtherCluster)):
			return metaclient.Explain("read the metadata log", err)
		case errors.Is(err, context.DeadlineExceeded): // no new entries
			continue
		case err != nil:
			if s := metaclient.Cause(err); s != lastErr && !waits.Silent {
				lastErr = s
				t.app.Hintf("reading the log: %s; retrying", s)
			}
			if err := pause.For(ctx, time.Second); err != nil {
				return err
			}
			continue
		}
		lastErr = ""
		for _, e := range entries {
			if !t.o.follow && e.Offset >= t.end {
				return t.foldError()
			}
			if err := t.take(e); err != nil {
				return fmt.Errorf("write output: %w", err)
			}
			if !t.o.follow && e.Offset == t.end-1 {
				return t.foldError()
			}
		}
		if err := t.foldError(); err != nil {
			return err
		}
	}
}

// next returns the next entries. While following, it returns after a short time even if there are none.
func (t *tailing) next(ctx context.Context, tail *logreader.Tail) ([]logreader.Entry, error) {
	if t.o.follow {
		ctx, cancel := context.WithTimeout(ctx, command.LookInterval)
		defer cancel()
		return tail.Poll(ctx)
	}
	ctx, cancel := t.app.WithTimeout(ctx)
	defer cancel()
	return tail.Next(ctx)
}

// foldError returns the error for a log that contradicts itself, with the exit code for "no".
func (t *tailing) foldError() error {
	if t.fold.Err == nil {
		return nil
	}
	return &cli.Error{Code: cli.ExitNo, What: "cannot apply the metadata log", Err: t.fold.Err}
}

func (t *tailing) take(e logreader.Entry) error {
	var changes []logreader.EntityChange
	show := e.Offset >= t.from && t.wanted(e)
	if t.o.diff || t.o.sum {
		step := t.fold.Advance(e)
		switch {
		case !show:
		case t.o.sum:
			t.summary.add(step)
		case step.Before != step.After:
			changes = step.Changes()
		}
	}
	if !show || t.o.sum {
		return nil
	}
	if t.o.output.Human() {
		return t.writeText(e, changes)
	}
	return t.stream.Item(NewEntryDoc(e, changes))
}

func (t *tailing) wanted(e logreader.Entry) bool {
	if len(t.o.types) > 0 && !t.o.hasType(e.Type) || t.hides && e.Routine() {
		return false
	}
	return t.o.entity == "" || selectsEntity(t.o.entity, e.Key) || selectsListed(t.o.entity, e.Event)
}

// selectsListed reports whether a pattern selects one of the heads or backups that an event lists.
func selectsListed(pattern string, ev metadata.Event) bool {
	return slices.ContainsFunc(metadata.ListedKeys(ev), func(key string) bool { return matchesPart(pattern, key) })
}

// selectsEntity reports whether a pattern selects an entity or its parent: config/* selects all settings, and topic/orders also the
// partitions and settings of the topic.
func selectsEntity(pattern, key string) bool {
	if matchesPart(pattern, key) {
		return true
	}
	topic, ok := strings.CutPrefix(pattern, "topic/")
	return ok && (matchesPart("partition/"+topic, key) || matchesPart("config/topic/"+topic, key))
}

// matchesPart reports whether a pattern matches the leading segments of a key.
func matchesPart(pattern, key string) bool {
	segments := strings.Split(key, "/")
	ok, _ := path.Match(pattern, strings.Join(segments[:min(len(segments), strings.Count(pattern, "/")+1)], "/"))
	return ok
}

type EntryDoc struct {
	Offset  int64                    `json:"offset"`
	Epoch   int32                    `json:"epoch"`
	Time    string                   `json:"time,omitempty"`
	Type    string                   `json:"type"`
	Entity  string                   `json:"entity,omitempty"`
	Hash    string                   `json:"hash,omitempty"`
	Event   json.RawMessage          `json:"event,omitempty"`
	Author  *metadata.Author         `json:"author,omitempty"`
	Changes []logreader.EntityChange `json:"changes,omitempty"`
	Error   string                   `json:"error,omitempty"`
}

func NewEntryDoc(e logreader.Entry, changes []logreader.EntityChange) EntryDoc {
	d := EntryDoc{Offset: e.Offset, Epoch: e.Epoch, Type: e.Type, Entity: e.Key, Hash: e.Hash, Changes: changes}
	if !e.Time.IsZero() {
		d.Time = e.Time.UTC().Format(time.RFC3339Nano)
	}
	if json.Valid(e.Value) {
		d.Event = e.Value
	}
	if e.Err != nil {
		d.Error = e.Err.Error()
	}
	if !e.Author.IsCluster() {
		d.Author = &e.Author
	}
	return d
}

// writeText prints an entry on one line, with its diff below. The columns keep their width while the log is followed.
func (t *tailing) writeText(e logreader.Entry, changes []logreader.EntityChange) error {
	st := t.app.OutStyle()
	wide := t.o.output.Format == cli.Wide
	var b strings.Builder
	if !t.headed {
		t.headed = true
		head := fmt.Sprintf("%10s  %5s  %-12s  %-20s  %s", "OFFSET", "EPOCH", "TIME", "TYPE", "WHAT")
		if wide {
			head = fmt.Sprintf("%10s  %5s  %-12s  %-8s  %-28s  %-20s  %s", "OFFSET", "EPOCH", "TIME", "HASH", "ENTITY", "TYPE", "WHAT")
		}
		b.WriteString(st.Dim(head) + "\n")
	}
	when := "-"
	if !e.Time.IsZero() {
		when = e.Time.In(t.now.Location()).Format("15:04:05.000")
	}
	what := cli.Printable(logreader.Describe(e))
	if by := e.Author; !by.IsCluster() {
		what += "  " + st.Dim(cli.Printable("by "+byWhom(by)))
	}
	name := fmt.Sprintf("%-20s", cli.Printable(e.Type))
	if e.Err != nil {
		name = st.Bad(name)
	}
	if wide {
		fmt.Fprintf(&b, "%10d  %5d  %-12s  %-8.8s  %-28s  %s  %s\n", e.Offset, e.Epoch, when, command.OrDash(e.Hash), cli.Printable(command.OrDash(e.Key)), name, what)
	} else {
		fmt.Fprintf(&b, "%10d  %5d  %-12s  %s  %s\n", e.Offset, e.Epoch, when, name, what)
	}
	for _, c := range changes {
		writeChange(&b, st, c)
	}
	_, err := io.WriteString(t.app.Out, b.String())
	return err
}

// byWhom describes an author with the reason.
func byWhom(a metadata.Author) string {
	if a.Reason == "" {
		return a.String()
	}
	return fmt.Sprintf("%s, %q", a, a.Reason)
}

func writeChange(b *strings.Builder, st cli.Style, c logreader.EntityChange) {
	paint := map[string]func(string) string{"+": st.Good, "-": st.Bad, "~": st.Warn}[c.Op]
	fmt.Fprintf(b, "            %s\n", paint(c.Op+" "+cli.Printable(c.Key)))
	if c.Op != "~" {
		fmt.Fprintf(b, "                %s\n", cli.Printable(c.Brief()))
		return
	}
	for _, f := range c.Fields {
		fmt.Fprintf(b, "                %-16s %s → %s\n", f.Field, command.OrDash(f.Before), command.OrDash(f.After))
	}
}
