package mirror

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	askInterval = 250 * time.Millisecond
	// closingPatience is how long a command waits for steps 2 and 3 of X14, in addition to --timeout. They continue without it.
	closingPatience = time.Minute
	// reportInterval is the least time between two lines about obstacles where there is no terminal.
	reportInterval = 5 * time.Second
)

// cutOver is a promotion or a failover that a command waits for.
type cutOver struct {
	app   *cli.App
	send  func(context.Context, *chronikapi.CutOverMirrorRequest) (*chronikapi.CutOverMirrorResponse, error)
	req   chronikapi.CutOverMirrorRequest
	again cli.Command // the command itself

	progress *cli.Progress
	warnings []string // that have been shown
	shown    string   // the last line about obstacles
	shownAt  time.Time
}

func newCutOver(app *cli.App, c *metaclient.Client, s *scope, m *health.Mirror, failover bool) *cutOver {
	w := &cutOver{app: app, send: c.CutOverMirror, progress: app.NewProgress(), again: s.command("mirror promote", m),
		req: chronikapi.CutOverMirrorRequest{Mirror: m.Name, Topics: s.topics, Failover: failover, Attempt: uuid.New()}}
	if failover {
		w.again = s.command("mirror failover", m)
	}
	if failover && m.Deleted { // X17
		w.req.Mirror, w.req.Topics = "", m.TopicNames(s.has)
	}
	if s.hidden > 0 {
		w.warn([]string{"the patterns were not tried on " + cli.Plural(int(s.hidden), "mirrored topic") +
			" that this user may not describe, so matching topics may be left behind; check as a user who may describe all topics"})
	}
	for _, f := range m.Findings(app.Now()) { // X22
		w.warn([]string{cli.Printable(f.Text)})
	}
	return w
}

// plan returns what the cut-over would do, and shows its warnings.
func (w *cutOver) plan(ctx context.Context) (*chronikapi.CutOverMirrorResponse, error) {
	req := w.req
	req.ValidateOnly = true
	r, err := ask(ctx, w.app, w.send, &req)
	if err == nil {
		w.warn(r.Warnings)
	}
	return r, err
}

// wait asks until the topics are writable, or the promotion gives up. It outlasts a change of the controller.
func (w *cutOver) wait(ctx context.Context) (*chronikapi.CutOverMirrorResponse, error) {
	defer w.progress.Clear()
	var closingSince time.Time
	answered := time.Now()
	for {
		req := w.req
		r, err := ask(ctx, w.app, w.send, &req)
		switch {
		case err == nil && (r.State == chronikapi.CutOverDone || r.State == chronikapi.CutOverGaveUp):
			w.warn(r.Warnings)
			return r, nil
		case err == nil:
			if answered = time.Now(); r.State == chronikapi.CutOverClosing && closingSince.IsZero() {
				closingSince = answered
			}
			w.show(r)
		case ctx.Err() != nil:
		case cli.ExitCode(err) != cli.ExitUnreachable:
			return nil, err
		case time.Since(answered) > 3*w.app.Timeout:
			return nil, &cli.Error{Code: cli.ExitUnreachable, What: w.standing(!closingSince.IsZero()), Err: err, Next: w.next()}
		}
		if !closingSince.IsZero() && time.Since(closingSince) > closingPatience+w.app.Timeout {
			return nil, &cli.Error{Code: cli.ExitUnreachable, What: w.standing(true) + "; " + w.shown, Next: "chronikctl status\n" + w.next()}
		}
		if err := pause.For(ctx, askInterval); err != nil {
			w.progress.Clear()
			w.app.Hintf("interrupted: %s\n%s", w.abandon(ctx, !closingSince.IsZero()), cli.Lines(w.next()))
			return nil, err
		}
	}
}

// abandon withdraws a promotion after Ctrl-C, and says where things stand.
func (w *cutOver) abandon(ctx context.Context, closing bool) string {
	if closing || w.req.Failover {
		return w.standing(closing)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), metaclient.NodeProbeTimeout)
	defer cancel()
	req := w.req
	req.Abandon = true
	switch r, err := w.send(ctx, &req); {
	case err != nil:
		return w.standing(false)
	case r.State == chronikapi.CutOverGaveUp:
		return "the promotion is abandoned; the topics are still copied and read-only"
	case r.State == chronikapi.CutOverDone:
		return "the promotion had just ended; the topics are writable"
	}
	return w.standing(true)
}

// standing says what is known when the command ends before the cut-over.
func (w *cutOver) standing(closing bool) string {
	if closing {
		return "the copying has stopped, and the cut-over continues by itself; some topics are not writable yet"
	}
	return "it is not known whether the cut-over has begun"
}

func (w *cutOver) next() string {
	return fmt.Sprintf("%s   (shows which topics are writable)\n%s   (is safe to repeat)", cli.Ctl("mirror status", w.req.Topics), w.again)
}

// show says what the cut-over waits for: in place on a terminal, and otherwise in a line now and then.
func (w *cutOver) show(r *chronikapi.CutOverMirrorResponse) {
	w.warn(r.Warnings)
	line := "waiting"
	if r.State == chronikapi.CutOverClosing {
		line = "making the topics writable"
	}
	if len(r.Obstacles) > 0 {
		line += ": " + cli.Printable(r.Obstacles[0])
	}
	if len(r.Obstacles) > 1 {
		line += fmt.Sprintf(" (and %d more)", len(r.Obstacles)-1)
	}
	switch {
	case w.app.ErrTTY:
		w.progress.Set("%s", line)
		w.shown = line
	case line != w.shown && len(r.Obstacles) > 0 && time.Since(w.shownAt) >= reportInterval:
		w.app.Hintf("%s", line)
		w.shown, w.shownAt = line, time.Now()
	}
}

// warn shows each warning once.
func (w *cutOver) warn(warnings []string) {
	for _, text := range warnings {
		if !slices.Contains(w.warnings, text) {
			w.progress.Clear()
			w.app.Hintf("▲ %s", text)
			w.warnings = append(w.warnings, text)
		}
	}
}

// cutOverResult is the document of promote and failover.
type cutOverResult struct {
	Mirror    string         `json:"mirror"`
	State     string         `json:"state"` // planned, gave up or done
	Topics    []cutOverTopic `json:"topics"`
	Obstacles []string       `json:"obstacles"`
	Warnings  []string       `json:"warnings"`
	// Lockout has the commands that deny writes on the source: one for Kafka, and one for Chronik.
	Lockout []string `json:"lockout,omitempty"`
	// KeepWatching has, in the same order, those that allow the mirror Describe where the lock-out is a topic's first ACL (X20).
	KeepWatching []string `json:"keepWatching,omitempty"`
}

// cutOverTopic has the numbers of the plan, or -1.
type cutOverTopic struct {
	Topic             string `json:"topic"`
	State             string `json:"state"`
	Lag               int64  `json:"lag"`
	AgeMs             int64  `json:"lagAgeMs"`
	OpenTransactions  int64  `json:"openTransactions"`
	UnknownPartitions int32  `json:"unknownPartitions"`
	Locked            bool   `json:"locked,omitempty"`  // an ACL here refuses all its producers
	Damaged           int64  `json:"damaged,omitempty"` // copied offsets that are damaged, or were discarded
}

func (w *cutOver) result(r *chronikapi.CutOverMirrorResponse) *cutOverResult {
	doc := &cutOverResult{Mirror: r.Mirror, State: r.State, Topics: []cutOverTopic{}, Obstacles: health.NotNil(r.Obstacles), Warnings: health.NotNil(w.warnings)}
	for _, t := range r.Topics {
		doc.Topics = append(doc.Topics, cutOverTopic(t))
	}
	return doc
}

// names returns the topics in some states, or all.
func (r *cutOverResult) names(states ...string) []string {
	var names []string
	for _, t := range r.Topics {
		if len(states) == 0 || slices.Contains(states, t.State) {
			names = append(names, t.Topic)
		}
	}
	return names
}

func (r *cutOverResult) view(kind string, text []string) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "STATE"}, {Title: "LAG", Right: true}, {Title: "LAG AGE", Plain: "lag_age_ms", Right: true},
		{Title: "OPEN TRANSACTIONS", Right: true}, {Title: "MIRROR"}}}
	for _, t := range r.Topics {
		g.Add(t.Topic, t.State, count(t.Lag), span(t.AgeMs), count(t.OpenTransactions), r.Mirror)
	}
	return cli.View{Kind: kind, Doc: r, Table: g, Names: prefixed("topic/", r.names()), Text: lines(text)}
}

// writable announces the end of a cut-over; how is a phrase such as "complete and writable". A locked topic is never called writable (X22).
func (r *cutOverResult) writable(topics []string, how string) (text []string) {
	isLocked := map[string]bool{}
	for _, t := range r.Topics {
		isLocked[t.Topic] = t.Locked
	}
	var open, locked []string
	for _, name := range topics {
		if isLocked[name] {
			locked = append(locked, name)
		} else {
			open = append(open, name)
		}
	}
	if len(open) == 1 {
		text = append(text, fmt.Sprintf("%s is %s. Start its clients on this cluster.", open[0], how))
	} else if len(open) > 1 {
		text = append(text, fmt.Sprintf("%s are %s. Start their clients on this cluster.", some(open), how))
	}
	if len(locked) > 0 {
		text = append(text, "Cut over, but a DENY on this cluster refuses all producers until you delete it: "+some(locked))
	}
	return text
}
