package group

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type groupWatchOptions struct {
	out   cli.Output
	watch command.Watch
	until bool
}

func groupWatchCommand(app *cli.App) *cobra.Command {
	o := groupWatchOptions{out: cli.Output{Formats: []cli.Format{cli.Table, cli.JSONL}}}
	cmd := &cobra.Command{
		Use: "watch GROUP", Short: "Follow the lag of a group, with its rates and when it will have caught up",
		Example: "  chronikctl group watch billing\n  chronikctl group watch billing --exit-when-caught-up -o jsonl",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteFirst(command.CompleteGroups(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.watch.Check(); err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return watchGroup(cmd.Context(), app, c, &o, groupNames(args)[0])
		},
	}
	o.out.Register(cmd)
	cmd.Flags().DurationVar(&o.watch.Interval, "interval", 2*time.Second, "how often to refresh")
	cmd.Flags().BoolVar(&o.until, "exit-when-caught-up", false, "end when no record is left to read")
	return cmd
}

// groupSample is the progress of a group in a topic during up to metaclient.RateWindow. Rates are per second, -1 before the second sample.
type groupSample struct {
	Topic     string  `json:"topic"`
	Lag       int64   `json:"lag"`
	BehindMs  int64   `json:"behindMs"`
	ReadRate  float64 `json:"readPerSecond"`
	WriteRate float64 `json:"writtenPerSecond"`
	LeftMs    int64   `json:"leftMs"` // until the group has caught up; -1 if it does not catch up
	// LagIncomplete is set if the lag of a partition is unknown. Lag is then a lower bound or -1, and the other values are -1.
	LagIncomplete bool `json:"lagIncomplete,omitempty"`
	// CaughtUp is now, later or never, and empty while it is unknown.
	CaughtUp    string `json:"caughtUp,omitempty"`
	at          time.Time
	read, ended int64
	unread      int64 // the lag of the partitions that have records left
	lag         metaclient.LagSum
}

type groupProgress struct {
	Group  string        `json:"group"`
	State  string        `json:"state"`
	Time   time.Time     `json:"time"`
	Lag    int64         `json:"lag"`
	Topics []groupSample `json:"topics"`
	// LagError says why Lag is only a lower bound, or -1.
	LagError string               `json:"lagError,omitempty"`
	Type     metaclient.GroupType `json:"type,omitempty"`
}

func watchGroup(ctx context.Context, app *cli.App, c *metaclient.Client, o *groupWatchOptions, name string) error {
	kept, at := map[string][]groupSample{}, time.Time{}
	read := func(ctx context.Context, app *cli.App) (*metaclient.Group, error) {
		ctx, cancel := app.WithTimeout(ctx)
		defer cancel()
		return c.RequireGroup(ctx, app.Now(), name)
	}
	return command.Follow(ctx, app, &o.out, o.watch, read, func(g *metaclient.Group, err error, newPage func()) (bool, error) {
		if err != nil {
			if at.IsZero() || cli.ExitCode(err) != cli.ExitUnreachable { // the first sample must succeed
				return false, err
			}
			app.Hintf("%v; retrying", err)
			return false, nil
		}
		at = time.Now()
		p := groupProgress{Group: name, State: g.State, Time: app.Now().UTC(), Lag: g.Lag, Topics: sampleTopics(g, kept, at), LagError: g.LagError, Type: g.Type}
		newPage()
		if err := app.Print(&o.out, progressView(g, p)); err != nil || !o.until {
			return false, err
		}
		if g.Lag != 0 && g.HasHiddenOffsets() { // waiting would not end
			return false, &cli.Error{Code: cli.ExitDenied, What: "cannot tell when group " + name + " has caught up: " + g.LagError}
		}
		return g.CaughtUp(), nil
	})
}

// sampleTopics sums up the partitions by topic and compares them with the kept samples, which it updates.
func sampleTopics(g *metaclient.Group, kept map[string][]groupSample, now time.Time) []groupSample {
	samples := []groupSample{}
	for i := range g.Partitions {
		p := &g.Partitions[i]
		if n := len(samples); n == 0 || samples[n-1].Topic != p.Topic {
			samples = append(samples, groupSample{Topic: p.Topic, ReadRate: -1, WriteRate: -1, LeftMs: -1})
		}
		s := &samples[len(samples)-1]
		s.lag.Add(p)
		if p.Lag > 0 && p.BehindMs < 0 {
			s.BehindMs = -1
		} else if s.BehindMs >= 0 {
			s.BehindMs = max(s.BehindMs, p.BehindMs)
		}
		s.unread += max(0, p.Unread())
		s.read, s.ended = s.read+max(0, p.Progress()), s.ended+max(0, p.End)
	}
	for i := range samples {
		s := &samples[i]
		s.at, s.Lag, s.LagIncomplete = now, s.lag.Lag(), s.lag.Incomplete
		past := kept[s.Topic]
		for len(past) > 1 && now.Sub(past[0].at) > metaclient.RateWindow {
			past = past[1:]
		}
		switch {
		case s.LagIncomplete:
			s.BehindMs, kept[s.Topic] = -1, nil
			continue
		case len(past) > 0 && now.After(past[0].at) && s.read >= past[0].read && s.ended >= past[0].ended:
			s.predict(&past[0], g.HasMembers())
		default: // the first sample, or the offsets have gone back
			past = nil
			s.predict(nil, g.HasMembers())
		}
		if len(past) == 0 || now.Sub(past[len(past)-1].at) >= metaclient.RateSpacing {
			past = append(past, *s)
		}
		kept[s.Topic] = past
	}
	return samples
}

// predict sets the rates since an older sample, which may be nil, and the forecast, by the rules of chronik-top.
func (s *groupSample) predict(old *groupSample, members bool) {
	var since time.Duration
	if old != nil {
		since = s.at.Sub(old.at)
		s.ReadRate, s.WriteRate = float64(s.read-old.read)/since.Seconds(), float64(s.ended-old.ended)/since.Seconds()
		if gain := s.ReadRate - s.WriteRate; s.unread == 0 {
			s.LeftMs = 0
		} else if gain > 0 {
			s.LeftMs = int64(float64(s.Lag) / gain * 1000)
		}
	}
	switch left := metaclient.CaughtUpIn(s.Lag, s.BehindMs, s.ReadRate, s.WriteRate); {
	case left == 0 && (s.unread == 0 || members || s.ReadRate > 0):
		s.CaughtUp = "now"
	case left > 0:
		s.CaughtUp = "later"
	case since >= metaclient.RateMinimum:
		s.CaughtUp = "never"
	}
}

func progressView(g *metaclient.Group, p groupProgress) cli.View {
	grid := &cli.Grid{Empty: noOffsets(g), Columns: []cli.Column{{Title: "TOPIC"}, {Title: "LAG", Right: true}, {Title: "BEHIND", Right: true}, {Title: "READ/S", Right: true},
		{Title: "WRITTEN/S", Right: true}, {Title: "CAUGHT UP IN", Right: true}}}
	rate := func(v float64) string {
		if v < 0 {
			return "-"
		}
		return cli.Rate(v)
	}
	for _, s := range p.Topics {
		left := s.CaughtUp
		if left == "later" {
			left = command.Behind(s.LeftMs)
		}
		grid.Add(s.Topic, command.AtLeast(command.CountOrDash(s.Lag), s.LagIncomplete), command.Behind(s.BehindMs), rate(s.ReadRate), rate(s.WriteRate), command.OrDash(left))
	}
	return cli.View{Kind: "GroupProgress", Doc: p, Table: grid, Text: func(w io.Writer, st cli.Style) error {
		state := groupState(g)
		if _, err := fmt.Fprintf(w, "%s   %s   %s\n", st.Bold("group "+cli.Printable(g.Name)), st.Mark(state.Level, state.Text),
			st.Dim(strings.Join(append([]string{g.MembersText(), p.Time.Format(time.TimeOnly)}, typeFacts(g)...), " · "))); err != nil {
			return err
		}
		if g.LagError != "" {
			fmt.Fprintln(w, st.Mark(cli.LevelWarn, cli.Printable(lagText(g)+": "+g.LagError)))
		}
		return grid.Write(w, st, false)
	}}
}
