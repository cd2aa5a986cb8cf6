package top

import (
	"context"
	"errors"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/registry"
)

// Tool is the chronik-top command.
var Tool = cli.Tool{
	Name:  "chronik-top",
	Short: "Watch a cluster live in the terminal",
	Long: `chronik-top watches a cluster live in the terminal: throughput, health, every change of its metadata with what it changed,
nodes with their disks and running operations, partitions and replicas, the newest records of a topic, consumer groups
with a forecast of their lag, the latency of requests, and the busiest clients. It is read-only.

It also works with other Kafka-compatible clusters, which lack the metadata log, latencies and clients.

Exit codes: 0 ok, 1 failed, 2 usage, 3 unreachable or (with --once) out of time, 4 denied,
10 (with --once) the cluster is not healthy.`,
	Build: build,
}

// textFormat is the default format of --once.
const textFormat cli.Format = "text"

// gcPercent trades memory for processor time: nearly all of a sample is garbage a second later.
const gcPercent = 200

type options struct {
	out      cli.Output
	once     bool
	history  bool
	record   string
	replay   string
	speed    float64
	theme    string
	ascii    bool
	screen   string
	interval time.Duration
	registry registry.Options
}

func build(app *cli.App, root *cobra.Command) {
	o := &options{speed: 1, out: cli.Output{Formats: []cli.Format{textFormat, cli.JSON, cli.YAML}}}
	f := root.Flags()
	f.BoolVar(&o.once, "once", false, "print the screen once and exit; -o json contains all screens")
	o.out.Register(root)
	f.BoolVar(&o.history, "history", false, "read the whole metadata log, and not only its recent part")
	f.StringVar(&o.record, "record", "", "record the session to this `file`")
	f.StringVar(&o.replay, "replay", "", "show a recorded `file` instead of a cluster")
	f.Var((*speedFlag)(&o.speed), "speed", "replay speed factor; 0 shows the end immediately")
	f.StringVar(&o.theme, "theme", "auto", "colours: "+strings.Join(themeNames, ", "))
	f.BoolVar(&o.ascii, "ascii", false, "draw with ASCII only")
	f.StringVar(&o.screen, "screen", "overview", "the first screen: "+strings.Join(screenNames(), ", "))
	f.DurationVar(&o.interval, "interval", time.Second, "how often status and offsets are sampled")
	o.registry.Register(f.StringVar, "instead of the profile's, decode records with")
	_ = root.RegisterFlagCompletionFunc("theme", cobra.FixedCompletions(themeNames, cobra.ShellCompDirectiveNoFileComp))
	_ = root.RegisterFlagCompletionFunc("screen", cobra.FixedCompletions(screenNames(), cobra.ShellCompDirectiveNoFileComp))
	root.Use = "chronik-top"
	root.Args = cobra.NoArgs
	root.Example = "  chronik-top\n  chronik-top --screen metadata --record incident.jsonl\n  chronik-top --replay incident.jsonl --speed 10\n  chronik-top --once -o json"
	root.RunE = func(cmd *cobra.Command, _ []string) error { return runTop(cmd.Context(), app, o) }
}

func runTop(ctx context.Context, app *cli.App, o *options) error {
	start := slices.Index(screenNames(), o.screen)
	switch {
	case start < 0:
		return cli.Usagef("--screen %s: must be one of %s", o.screen, strings.Join(screenNames(), ", "))
	case !slices.Contains(themeNames, o.theme):
		return cli.Usagef("--theme %s: must be one of %s", o.theme, strings.Join(themeNames, ", "))
	case o.speed < 0 || o.interval < 100*time.Millisecond:
		return cli.Usagef("--speed must not be negative, and --interval must be at least 100ms")
	case o.record != "" && o.replay != "":
		return cli.Usagef("--record and --replay cannot be used together")
	case !o.once && !app.OutTTY:
		return cli.Usagef("standard output is not a terminal").WithNext("chronik-top --once")
	}
	if _, err := o.registry.Config(app, nil); err != nil && o.registry.User == "" { // the profile may have a user's password
		return err
	}
	if o.theme == "auto" && (app.Getenv("NO_COLOR") != "" || app.Color == "never" || app.Getenv("TERM") == "dumb") {
		o.theme = "mono"
	}
	m := newModel(o.theme, o.ascii, screens[start].screen)
	m.slack = max(0, o.interval-time.Second)
	if o.once {
		o.speed = 0 // only the end of a recording is printed
		return runOnce(ctx, app, o, m)
	}
	return runLive(ctx, app, o, m)
}

// feed opens the source of inputs and starts reading it. After inputs is closed, wait returns the source's error. If the source is a
// cluster, beside runs with its client until ctx is done.
func feed(ctx context.Context, app *cli.App, o *options, beside func(*metaclient.Client)) (inputs <-chan Input, target string, wait func() error, err error) {
	ch := make(chan Input, inputBound)
	if o.replay != "" {
		f, h, next, err := openRecording(o.replay)
		if err != nil {
			return nil, "", nil, err
		}
		done := make(chan error, 1)
		go func() {
			defer f.Close()
			defer close(ch)
			done <- replay(ctx, next, o.speed, ch)
		}()
		return ch, h.Target, func() error { return <-done }, nil
	}
	client, err := metaclient.Open(ctx, app)
	if err != nil {
		return nil, "", nil, err
	}
	target = strings.Join(client.Target.Bootstrap, ",")
	done := make(chan error, 1)
	go func() {
		defer close(ch)
		defer client.Close()
		var wg sync.WaitGroup
		wg.Go(func() { beside(client) })
		(&live{app: app, client: client, interval: o.interval, history: o.history, inputs: ch}).run(ctx)
		wg.Wait()
		done <- nil
	}()
	inputs = ch
	if o.record != "" {
		f, err := os.OpenFile(o.record, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
		if err != nil {
			return nil, "", nil, cli.Failf("record: %v", err)
		}
		var failed error // set before inputs is closed
		inputs = recordTo(f, target, ch, func(err error) { failed = err })
		return inputs, target, func() error { return errors.Join(<-done, failed, f.Close()) }, nil
	}
	return inputs, target, func() error { return <-done }, nil
}

// runLive runs the interactive program until the user quits.
func runLive(ctx context.Context, app *cli.App, o *options, m *model) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := tea.NewProgram(m, tea.WithContext(ctx), tea.WithInput(app.In), tea.WithOutput(app.Out), tea.WithFPS(30), tea.WithoutSignalHandler())
	wanted := make(watches, 1)
	clients := make(watches, 1)
	inputs, target, wait, err := feed(ctx, app, o, func(client *metaclient.Client) {
		d := newDecoding(o.registry.Config(app, client.Target.Settings))
		defer d.close()
		var wg sync.WaitGroup
		defer wg.Wait()
		wg.Go(func() { readClients(ctx, client, o.interval, clients, func(msg clientsMsg) { p.Send(msg) }) })
		readRecords(ctx, client, d, wanted, func(msg recordsMsg) { p.Send(msg) })
	})
	if err != nil {
		return err
	}
	if app.Getenv("GOGC") == "" {
		defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	}
	m.snap = &Snapshot{Target: target, At: app.Now(), HashOffset: -1, Replay: o.replay != ""}
	if o.replay == "" {
		m.connection, m.records.wanted = new(app.Connection()), wanted
		m.clients.wanted = clients
		m.refreshClients()
	}
	c := newCollector(target, o.replay != "")
	collected := make(chan struct{})
	go func() {
		defer close(collected)
		c.run(ctx, inputs, app.Now, func(s *Snapshot) { p.Send(SnapshotMsg{s}) })
	}()
	_, err = p.Run()
	cancel()
	<-collected
	for range inputs { // unblock the source
	}
	werr := wait()
	switch {
	case err != nil && !errors.Is(err, tea.ErrInterrupted) && !errors.Is(err, context.Canceled) && !errors.Is(err, tea.ErrProgramKilled):
		return cli.Failf("terminal: %v", err)
	case errors.Is(werr, context.Canceled):
		return nil
	}
	return werr
}

// runOnce prints the first complete frame of a screen, or a document with the data of all screens.
func runOnce(ctx context.Context, app *cli.App, o *options, m *model) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if o.replay == "" {
		client, err := metaclient.Connect(ctx, app) // so that an unreachable cluster gives exit code 3 instead of an empty frame
		if err != nil {
			return err
		}
		if m.screen == screenClients || o.out.Format != textFormat {
			m.clients.newest = new(askForClients(ctx, client, watch{number: 1}))
		}
		client.Close()
	}
	inputs, target, wait, err := feed(ctx, app, o, func(*metaclient.Client) {})
	if err != nil {
		return err
	}
	c := newCollector(target, o.replay != "")
	timeout := time.NewTimer(app.Timeout)
	defer timeout.Stop()
	needed := m.screen
	if o.out.Format != textFormat {
		needed = 0
	}
	var denial error
	for open := true; open && denial == nil && (o.replay != "" || !c.complete(needed)); {
		var in Input
		select {
		case in, open = <-inputs:
		case <-timeout.C:
			if o.replay == "" {
				open = false
			}
		}
		if !open {
			break
		}
		c.take(in)
		if in.Trouble != nil {
			denial = in.Trouble.denial
		}
	}
	cancel()
	for range inputs {
	}
	if err := wait(); err != nil && !errors.Is(err, context.Canceled) {
		return err
	}
	if denial != nil {
		return denial
	}
	m.bare = true
	if app.Color != "always" {
		m.themeName = "plain"
	}
	m.show(c.snapshot())
	m.width, m.height = onceSize(app, m)
	if m.snap.Status == nil && o.replay == "" {
		e := &cli.Error{Code: cli.ExitUnreachable, What: "the cluster did not answer in time: " + m.snap.Cluster}
		return e.WithNext("try another broker (-b HOST:PORT) or a longer --timeout")
	}
	var unread []string
	if o.replay == "" {
		unread = c.missing(needed)
	}
	if err := printOnce(app, &o.out, m, unread); err != nil {
		return err
	}
	return onceResult(m.snap, unread)
}

// atEnd reports whether the image has reached the quorum's committed offset.
func (c *collector) atEnd() bool {
	if c.fold == nil || c.status == nil || c.catchingUp() {
		return false
	}
	return c.status.Quorum == nil || c.fold.Image.Offset()+1 >= c.status.Quorum.HighWatermark || len(c.events) > 0 && c.fold.Err != nil
}

// onceSize returns the terminal's width, or 120, and enough lines for all sections and rows.
func onceSize(app *cli.App, m *model) (width, height int) {
	width = app.Width
	if width < minWidth {
		width = 120
	}
	height = 40
	if l := m.list(); l != nil {
		height += l.size()
	}
	return width, height
}
