package mirror

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

type createOptions struct {
	changing
	from, topics, groups, tier []string
	name, startAt              string
	noACLs                     bool
}

func createCommand(app *cli.App) *cobra.Command {
	var o createOptions
	cmd := &cobra.Command{
		Use: "create --from HOST:PORT", Short: "Check a cluster and begin to copy it",
		Long: `Check a cluster and begin to copy it: records at the same offsets, topic settings, group offsets and ACLs.

Needs a super user. Every node tries every broker of the source, and all obstacles are reported at once; the exit code is 1 then, and
nothing has changed. Topics that the source gets later are copied too, if they match --topics.
If the source needs TLS or a login, put a Kafka client's properties file with bootstrap.servers on each node, as mirrors/NAME.properties.
With that file, --name is enough.`,
		Example: `  chronikctl mirror create --from kafka1:9092
  chronikctl mirror create --from kafka1:9092 --topics 'orders,pay*' --groups billing --dry-run
  chronikctl mirror create --from kafka1:9092,kafka2:9092 --name old --start-at @-24h --no-acls`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			req, err := o.request(cmd, app.Now())
			if err != nil {
				return err
			}
			return o.run(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error { return create(ctx, app, c, &o, req) })
		},
	}
	o.register(cmd, false)
	f := cmd.Flags()
	f.StringSliceVar(&o.from, "from", nil, "brokers of the source, as the nodes reach them: `HOST:PORT,...`")
	f.StringVar(&o.name, "name", "", "the mirror's `name` (default: the first host of --from)")
	f.StringSliceVar(&o.topics, "topics", nil, "copy only the topics that match these `patterns`, with * and ?; !pattern leaves out (default: all)")
	f.StringSliceVar(&o.groups, "groups", nil, "copy only the offsets of the groups that match these `patterns` (default: all)")
	f.StringVar(&o.startAt, "start-at", "earliest", "`where` to begin: earliest, latest, or a time such as @-24h; compacted topics are always copied whole")
	f.StringSliceVar(&o.tier, "tier", nil, "tier the copies that match these `patterns`, also later ones, unless they are compacted; needs a store")
	f.BoolVar(&o.noACLs, "no-acls", false, "do not copy ACLs")
	_ = cmd.RegisterFlagCompletionFunc("start-at", cobra.FixedCompletions([]string{"earliest", "latest"}, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

func (o *createOptions) request(cmd *cobra.Command, now time.Time) (*chronikapi.CreateMirrorRequest, error) {
	if len(o.from) == 0 && o.name == "" {
		return nil, cli.Usagef("missing: --from, or --name of a login file that the nodes have").WithNext(createHint)
	}
	for _, flag := range []string{"topics", "groups"} { // an unset variable in a script must not select everything
		if list, _ := cmd.Flags().GetStringSlice(flag); cmd.Flags().Changed(flag) && len(list) == 0 {
			return nil, cli.Usagef("--%s is empty", flag).WithNext("leave the flag out to copy all %s", flag)
		}
	}
	if cmd.Flags().Changed("tier") && len(o.tier) == 0 {
		return nil, cli.Usagef("--tier is empty").WithNext("leave the flag out to keep all copies on the disks")
	}
	req := &chronikapi.CreateMirrorRequest{ID: uuid.New(), Name: o.name, Topics: o.topics, Groups: o.groups, NoACLs: o.noACLs, ValidateOnly: o.change.DryRun,
		Tier: o.tier}
	var err error
	if req.Bootstrap, err = addresses(o.from); err != nil {
		return nil, err
	}
	if req.Name == "" {
		host, _, _ := net.SplitHostPort(req.Bootstrap[0])
		req.Name = strings.Trim(strings.NewReplacer(":", "-", "%", "-").Replace(host), "-") // for IPv6
	}
	req.StartAt, err = parseStart(o.startAt, now)
	return req, err
}

// addresses checks the value of --from, and adds the default port.
func addresses(from []string) ([]string, error) {
	var all []string
	for _, a := range from {
		address, err := metaclient.NetworkAddress(a)
		if err != nil {
			return nil, cli.Usagef("--from: %v", err).WithNext("write it as --from kafka1:9092,kafka2:9092")
		}
		all = append(all, address)
	}
	return all, nil
}

func parseStart(s string, now time.Time) (int64, error) {
	switch s {
	case "earliest", "start":
		return chronikapi.MirrorFromEarliest, nil
	case "latest", "end":
		return chronikapi.MirrorFromLatest, nil
	}
	const next = "use earliest, latest, or a time such as @-24h or @2026-01-31T08:00:00Z"
	if strings.Trim(s, "0123456789") == "" {
		return 0, cli.Usagef("--start-at %q: an offset cannot apply to all partitions", s).WithNext(next)
	}
	p, err := metaclient.ParsePosition("@"+strings.TrimPrefix(s, "@"), now)
	switch {
	case err != nil:
		return 0, cli.Usagef("--start-at: %v", err).WithNext(next)
	case p.Time().After(now) || p.Time().UnixMilli() < 0:
		return 0, cli.Usagef("--start-at %s: must be between 1970 and now", s).WithNext(next)
	}
	return p.Time().UnixMilli(), nil
}

// createResult is the document of `mirror create`. Numbers that are not known are -1.
type createResult struct {
	Name            string              `json:"name"`
	Created         bool                `json:"created"`
	DryRun          bool                `json:"dryRun"`
	SourceClusterID string              `json:"sourceClusterId"`
	Topics          int64               `json:"topics"`
	Partitions      int64               `json:"partitions"`
	Bytes           int64               `json:"bytes"`
	Groups          int64               `json:"groups"`
	ACLs            int64               `json:"acls"`
	DiskPercent     int64               `json:"diskPercent"`
	Users           []string            `json:"missingUsers"`
	Skipped         []health.MirrorSkip `json:"skipped"`
	Warnings        []string            `json:"warnings"`
	Obstacles       []string            `json:"obstacles"`
	TieredTopics    int64               `json:"tieredTopics,omitempty"`
}

func create(parent context.Context, app *cli.App, c *metaclient.Client, o *createOptions, req *chronikapi.CreateMirrorRequest) error {
	ctx, cancel := context.WithTimeout(parent, metaclient.MirrorCheckTime+app.Timeout)
	defer cancel()
	progress := app.NewProgress()
	progress.Set("checking the source from every node")
	r, err := c.CreateMirror(ctx, req)
	progress.Clear()
	if parent.Err() != nil && !req.ValidateOnly {
		app.Hintf("interrupted; the mirror may still be created   (chronikctl mirror status)")
	}
	if err != nil {
		return orNext(err, "chronikctl mirror create --help")
	}
	doc := createResult{Name: req.Name, Created: r.Created, DryRun: req.ValidateOnly, SourceClusterID: r.SourceClusterID, Topics: r.Topics,
		Partitions: r.Partitions, Bytes: r.Bytes, Groups: r.Groups, ACLs: r.ACLs, DiskPercent: r.DiskPercent, Users: health.NotNil(r.Users),
		Skipped: health.NewMirrorSkips(r.Skipped), Warnings: health.NotNil(r.Warnings), Obstacles: health.NotNil(r.Obstacles), TieredTopics: r.Tiered}
	if err := app.Print(&o.out, cli.View{Kind: "MirrorCreateResult", Doc: doc, Names: []string{"mirror/" + doc.Name}, Text: lines(doc.text())}); err != nil {
		return err
	}
	switch {
	case len(doc.Obstacles) > 0:
		return cli.Failf("cannot create mirror %s: %s; nothing has changed", doc.Name, cli.Plural(len(doc.Obstacles), "obstacle")).
			WithNext("remove the obstacles and run the command again; --topics leaves topics out")
	case doc.DryRun:
		app.Hintf("dry run: nothing was changed")
	default:
		app.Hintf("next: chronikctl mirror status --watch")
	}
	return nil
}

func (r *createResult) text() []string {
	var text []string
	if summary := r.summary(); summary != "" {
		text = append(text, summary)
	}
	if len(r.Users) > 0 {
		text = append(text, "Passwords cannot be copied. Create these users: "+strings.Join(r.Users, ", "))
	}
	text = append(text, prefixed("Skipped: ", skipLines(r.Skipped))...)
	text = append(text, prefixed("▲ ", r.Warnings)...)
	return append(text, prefixed("✗ ", r.Obstacles)...)
}

func (r *createResult) summary() string {
	switch {
	case r.Topics < 0 && r.Created:
		return "Mirror " + r.Name + " is created."
	case r.Topics <= 0 && len(r.Obstacles) > 0:
		return ""
	}
	parts := []string{cli.Plural(r.Topics, "topic")}
	if r.TieredTopics > 0 {
		parts[0] += " (" + cli.Count(r.TieredTopics) + " tiered)"
	}
	if r.Bytes >= 0 {
		parts = append(parts, cli.Bytes(r.Bytes))
	}
	if r.Groups >= 0 {
		parts = append(parts, cli.Plural(r.Groups, "group"))
	}
	if r.ACLs >= 0 {
		parts = append(parts, cli.Plural(r.ACLs, "ACL"))
	}
	text := fmt.Sprintf("Mirror %s: %s.", r.Name, strings.Join(parts, ", "))
	if r.DiskPercent >= 0 {
		text += fmt.Sprintf(" Disks afterwards: %d %% full.", r.DiskPercent)
	}
	return text
}

// skipLines returns a line for each setting and reason, with the topics that have it.
func skipLines(all []health.MirrorSkip) []string {
	var kinds []health.MirrorSkip
	topics := map[health.MirrorSkip][]string{}
	for _, s := range all {
		kind := health.MirrorSkip{Setting: s.Setting, Reason: s.Reason}
		if topics[kind] == nil {
			kinds = append(kinds, kind)
		}
		topics[kind] = append(topics[kind], s.Topic)
	}
	var text []string
	for _, kind := range kinds {
		what := some(topics[kind])
		if kind.Setting != "" {
			what = kind.Setting + " of " + what
		}
		text = append(text, what+": "+kind.Reason)
	}
	return text
}
