package mirror

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/mirrorcheck"
)

type verifyOptions struct {
	scope
	out  cli.Output
	from []string
	file string
}

func verifyCommand(app *cli.App) *cobra.Command {
	var o verifyOptions
	cmd := &cobra.Command{
		Use: "verify [TOPIC...]", Short: "Read both clusters and compare them",
		Long: `Read both clusters and compare them: offsets, keys, values, headers and timestamps of records, what read_committed consumers see,
topic settings and group offsets. For compacted topics, each key's latest value must be equal. Without topics it also compares ACLs, and
finds topics that are not copied.

Both clusters may be in use. Records are compared up to the ends that the source has at the beginning, which the copy must reach within
--timeout. After a cut-over, records that the source got later are a difference.
This machine must reach the source. The login for this cluster is never sent there; --source-config has the one for the source.
The exit code is 0 if all is equal, and 10 if something differs. If a part could not be compared, it is 4 for missing rights, or else 5.`,
		Example: `  chronikctl mirror verify
  chronikctl mirror verify orders --from kafka1:9092
  chronikctl mirror verify --source-config kafka1.properties -o json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return verify(cmd.Context(), app, c, &o)
		},
	}
	o.out.Register(cmd)
	o.register(app, cmd)
	cmd.Flags().StringSliceVar(&o.from, "from", nil, "brokers of the source, if this machine knows them by other addresses: `HOST:PORT,...`")
	cmd.Flags().StringVar(&o.file, "source-config", "", "take the source's address, TLS and login from a Kafka client's properties `file`")
	return cmd
}

func verify(ctx context.Context, app *cli.App, c *metaclient.Client, o *verifyOptions) error {
	m, err := o.describe(ctx, app, c)
	if err != nil {
		return err
	}
	source, err := o.connect(ctx, app, c, m)
	if err != nil {
		return err
	}
	defer source.Close()
	progress, begun := app.NewProgress(), time.Now()
	progress.Set("reading the ends of both clusters")
	options := mirrorcheck.Options{Source: source, Here: c, Mirror: m, Whole: len(o.topics) == 0, Timeout: app.Timeout, Settle: 2 * app.Timeout}
	if app.ErrTTY {
		options.Progress = func(share float64, records int64) {
			left := time.Duration(float64(time.Since(begun)) * (1 - share) / max(share, 1e-6))
			progress.Set("%s %3.0f %%  %s, %s left", cli.Bar(share, 20), 100*share, cli.Plural(records, "record"), cli.Age(left))
		}
	}
	report, err := mirrorcheck.Run(ctx, options)
	progress.Clear()
	if err != nil {
		return err
	}
	if err := app.Print(&o.out, verifyView(m.Name, report, o.out.Format == cli.Wide)); err != nil {
		return err
	}
	return verdict(report, m)
}

// describe returns the mirror with the partitions of the topics to compare.
func (o *verifyOptions) describe(ctx context.Context, app *cli.App, c *metaclient.Client) (*health.Mirror, error) {
	m, err := o.find(ctx, app, c)
	if err != nil {
		return nil, err
	}
	if m.Deleted {
		return nil, cli.Failf("mirror %s is deleted, so its source is not known", m.Name).WithNext("%s", o.command("mirror failover", m).With("--dry-run"))
	}
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	all, err := (&scope{mirror: m.Name, topics: o.topics}).read(ctx, c, true)
	if err != nil {
		return nil, err
	}
	return &all[0], nil
}

// connect opens a client for the source, and checks that it is the mirror's source (X7).
func (o *verifyOptions) connect(ctx context.Context, app *cli.App, c *metaclient.Client, m *health.Mirror) (*metaclient.Client, error) {
	target, err := metaclient.OtherTarget(app, o.file, o.from, m.Bootstrap)
	if err != nil {
		return nil, err
	}
	const next = "--from HOST:PORT if this machine knows the source by another address; --source-config FILE if it needs TLS or a login"
	what := "the source at " + strings.Join(target.Bootstrap, ",")
	source, err := metaclient.ConnectTarget(ctx, app, target)
	if err != nil {
		return nil, &cli.Error{Code: cli.ExitCode(err), What: what, Err: err, Next: next}
	}
	theirs, err := clusterID(ctx, app, source)
	if err != nil {
		source.Close()
		return nil, &cli.Error{Code: cli.ExitCode(err), What: what, Err: err, Next: next}
	}
	ours, err := clusterID(ctx, app, c)
	switch {
	case err != nil:
	case theirs == ours:
		err = cli.Failf("%s is this cluster itself", what).WithNext(next)
	case theirs != m.SourceClusterID:
		err = cli.Failf("%s is cluster %s, but mirror %s copies cluster %s", what, theirs, m.Name, m.SourceClusterID).WithNext(next)
	}
	if err != nil {
		source.Close()
		return nil, err
	}
	return source, nil
}

func clusterID(ctx context.Context, app *cli.App, c *metaclient.Client) (string, error) {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	m, err := c.BrokerMetadata(ctx)
	return m.Cluster, metaclient.Explain("read the cluster's id", err)
}

func verdict(r *mirrorcheck.Report, m *health.Mirror) error {
	status := cli.Ctl("mirror status").With("--mirror", m.Name)
	if r.Equal {
		return nil
	}
	if r.Count(mirrorcheck.Differs) > 0 {
		next := status.String() + "   (nothing is copied to a topic after its cut-over)"
		if slices.ContainsFunc(r.Notes, func(n mirrorcheck.Note) bool { return n.Kind == mirrorcheck.Differs && !aboutMoved(n, m) }) {
			next = fmt.Sprintf("%s   (settings and ACLs follow within 30 s)\nchronikctl mirror recopy TOPIC   (if records of a read-only topic differ)", status)
		}
		return &cli.Error{Code: cli.ExitNo, What: "the clusters differ", Next: next}
	}
	if slices.ContainsFunc(r.Notes, func(n mirrorcheck.Note) bool { return metaclient.Code(n.Err) == cli.ExitDenied }) {
		next := "use logins that may read the topics and describe their settings, the groups and the cluster, on both sides"
		if len(m.TopicNames((*health.MirrorTopic).Writable)) > 0 {
			next += "\na lock-out that is a topic's first ACL on the source refuses readers too: allow this login Read and DescribeConfigs there"
		}
		return &cli.Error{Code: cli.ExitDenied, What: "the comparison is incomplete", Err: errors.New("this user lacks rights"), Next: next}
	}
	return &cli.Error{Code: cli.ExitPartial, What: "the comparison is incomplete", Next: status.String() + "   (then verify again, or with a longer --timeout)"}
}

// aboutMoved reports whether a note is about a topic that has been cut over, or one of its partitions.
func aboutMoved(n mirrorcheck.Note, m *health.Mirror) bool {
	kind, name, _ := strings.Cut(n.Subject, "/")
	if kind == "partition" {
		name = name[:max(0, strings.LastIndexByte(name, '-'))]
	}
	t := m.Topic(name)
	return (kind == "topic" || kind == "partition") && t != nil && t.Writable()
}

// verifyResult is the document of `mirror verify`.
type verifyResult struct {
	Mirror string `json:"mirror"`
	*mirrorcheck.Report
}

func verifyView(mirror string, r *mirrorcheck.Report, wide bool) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "SUBJECT"}, {Title: "RESULT"}, {Title: "OFFSET", Right: true}, {Title: "DETAIL"}}}
	v := cli.View{Kind: "MirrorVerifyResult", Doc: verifyResult{mirror, r}, Table: g, Text: lines(verifyText(r, wide))}
	for _, n := range r.Notes {
		if g.Add(n.Subject, string(n.Kind), count(n.Offset), n.Text); n.Kind != mirrorcheck.LeftOut {
			v.Names = append(v.Names, n.Subject)
		}
	}
	v.Names = slices.Compact(v.Names)
	return v
}

// verifyText has a line for each difference. Other notes with the same text share a line, unless the output is wide.
func verifyText(r *mirrorcheck.Report, wide bool) []string {
	var text []string
	var shared []mirrorcheck.Note
	subjects := map[mirrorcheck.Note][]string{}
	for _, n := range r.Notes {
		switch key := (mirrorcheck.Note{Kind: n.Kind, Text: n.Text}); {
		case n.Kind == mirrorcheck.Differs && n.Offset >= 0:
			text = append(text, fmt.Sprintf("✗ %s differs at offset %d: %s", n.Subject, n.Offset, n.Text))
		case n.Kind == mirrorcheck.Differs:
			text = append(text, fmt.Sprintf("✗ %s: %s", n.Subject, n.Text))
		default:
			if subjects[key] == nil {
				shared = append(shared, key)
			}
			subjects[key] = append(subjects[key], n.Subject)
		}
	}
	for _, key := range shared {
		label, list := "Left out", some(subjects[key])
		if key.Kind == mirrorcheck.NotCompared {
			label = "▲ Not compared"
		}
		if wide {
			list = strings.Join(subjects[key], ", ")
		}
		text = append(text, fmt.Sprintf("%s: %s (%s)", label, key.Text, list))
	}
	same := fmt.Sprintf("%s, settings of %s, offsets of %s", cli.Plural(r.Records, "record"), cli.Plural(r.Topics, "topic"), cli.Plural(r.Groups, "group"))
	if r.ACLs > 0 {
		same += ", " + cli.Plural(r.ACLs, "ACL")
	}
	switch differences := r.Count(mirrorcheck.Differs); {
	case r.Equal:
		return append(text, "Equal: "+same+".")
	case differences > 0:
		return append(text, fmt.Sprintf("Different: %s. These match: %s.", cli.Plural(differences, "difference"), same))
	}
	return append(text, "Incomplete: not everything was compared. These match: "+same+".")
}
