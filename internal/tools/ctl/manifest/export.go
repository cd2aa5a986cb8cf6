package manifest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.yaml.in/yaml/v3"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/security"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// NewExportCommand returns `chronikctl export`.
func NewExportCommand(app *cli.App) *cobra.Command {
	var only []string
	cmd := &cobra.Command{
		Use: "export [PATTERN...]", Short: "Print topics, settings, ACLs and quotas as a file for apply",
		Long: `Print topics, settings, ACLs and quotas as a YAML file for chronikctl apply. This also works against Kafka.

Patterns select topics; --only topics leaves out the rest. The file has what is set on topics and the cluster, but no secrets, users, internal
topics, replication throttles, or settings of nodes and groups. Its first lines name what else is left out. If a read fails, nothing is printed.
topicDefaults has the retention and compaction that the topics inherit; if the nodes disagree, the value that keeps most records.`,
		Example:           "  chronikctl export > cluster.yaml\n  chronikctl export 'log-*' --only topics",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, s := range only {
				if !slices.Contains(sections, s) {
					return cli.Usagef("--only %s: must be one of %s", s, strings.Join(sections, ", "))
				}
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return (&export{app: app, c: c, patterns: command.TopicNames(args)}).print(ctx, only)
			})
		},
	}
	cmd.Flags().StringSliceVar(&only, "only", sections, "only these `sections`")
	_ = cmd.RegisterFlagCompletionFunc("only", cobra.FixedCompletions(sections, cobra.ShellCompDirectiveNoFileComp))
	return cmd
}

// export reads the sections of a file from a cluster.
type export struct {
	app      *cli.App
	c        *metaclient.Client
	patterns []string
	omitted  strings.Builder // the comments at the top of the file

	clusterSettings map[string]string // the cluster section, once it is read
	defaults        map[string]any    // the topic defaults, once the topics are read
}

func (x *export) omit(format string, args ...any) {
	x.app.Hintf("left out: "+format, args...)
	x.omitted.WriteString("# left out: " + cli.Printable(fmt.Sprintf(format, args...)) + "\n")
}

func (x *export) print(ctx context.Context, only []string) error {
	read := map[string]func(context.Context) (any, error){"cluster": x.cluster, "topics": x.topics, "acls": x.acls, "quotas": x.quotas}
	text := bytes.NewBufferString("version: 1\n")
	for _, section := range sections {
		if !slices.Contains(only, section) {
			continue
		}
		content, err := read[section](ctx)
		if cli.ExitCode(err) == cli.ExitDenied {
			return x.denied(section, only, err)
		}
		if err == nil && section == "topics" && len(x.defaults) > 0 {
			err = encode(text, defaultsKey, x.defaults)
		}
		if err == nil && content != nil {
			err = encode(text, section, content)
		}
		if err != nil {
			return err
		}
	}
	_, err := fmt.Fprint(x.app.Out, x.omitted.String(), text)
	return err
}

// clusterRights has the right on the cluster that each section needs, except for topics.
var clusterRights = map[string]string{"cluster": "describe-configs", "acls": "describe", "quotas": "describe-configs"}

// denied adds the next steps to the error of a section that this user may not read.
func (x *export) denied(section string, only []string, err error) error {
	var next string
	var cause *cli.Error
	switch text := err.Error(); { // an explained error keeps only the name of Kafka's error
	case strings.Contains(text, kerr.TopicAuthorizationFailed.Message) && errors.As(err, &cause):
		next = cause.Next + "\nor export only other topics, selected by names or patterns"
	case strings.Contains(text, kerr.ClusterAuthorizationFailed.Message) && section != "topics":
		next = "ask an administrator for " + clusterRights[section] + " on the cluster"
		if slices.Contains(only, "topics") {
			next += "\nor export only the topics: " + cli.Ctl("export", x.patterns).With("--only", "topics").String()
		}
	default: // such as a failed login
		return err
	}
	return &cli.Error{Code: cli.ExitDenied, Err: err, Next: strings.TrimSpace(next)}
}

func encode(w io.Writer, key string, content any) error {
	encoder := yaml.NewEncoder(w)
	encoder.SetIndent(2)
	return cmp.Or(encoder.Encode(map[string]any{key: content}), encoder.Close())
}

// noteLength warns of a list that one apply does not take.
func (x *export) noteLength(what string, n, most int) {
	if n > most {
		x.app.Hintf("note: the file has %d %s, and one apply takes at most %d; apply it in parts", n, what, most)
	}
}

// topic is a topic in a file.
type topic struct {
	Name              string         `yaml:"name"`
	Partitions        int            `yaml:"partitions"`
	ReplicationFactor int            `yaml:"replicationFactor"`
	Settings          map[string]any `yaml:"settings,omitempty"`
}

// own returns the settings that are set on a resource itself. Another product may have settings of
// topics for which apply would refuse the whole file.
func (x *export) own(r *metaclient.ResourceConfig, isChronik bool) map[string]any {
	own := map[string]any{}
	for _, v := range r.Values {
		switch s := config.BrokerSetting(v.Name); {
		case !v.Own, v.Name == config.LeaderThrottledReplicas, v.Name == config.FollowerThrottledReplicas:
		case v.Value == nil || cli.Secret(v.Name, *v.Value):
			x.omit("%s of %s, which is secret", v.Name, r.Name)
		case r.Resource.Cluster && (s == nil || s.ReadOnly):
			x.omit("%s of the cluster, which apply cannot set", v.Name)
		case !r.Resource.Cluster && !isChronik && config.TopicSetting(v.Name) == nil:
			x.omit("%s=%s of %s, which Chronik does not have", v.Name, *v.Value, r.Name)
		default:
			own[v.Name] = scalar(*v.Value)
		}
	}
	return own
}

// scalar returns a value that is printed without quotes where that is possible.
func scalar(value string) any {
	if value == "" {
		return value
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: value}
}

func (x *export) cluster(ctx context.Context) (any, error) {
	configs, err := x.c.Configs(ctx, metaclient.Resource{Cluster: true})
	if err != nil {
		return nil, err
	}
	own := x.own(&configs[0], false)
	if len(own) == 0 {
		return nil, nil
	}
	x.clusterSettings = map[string]string{}
	for name := range own {
		x.clusterSettings[name] = *configs[0].Value(name).Value
	}
	return own, nil
}

func (x *export) topics(ctx context.Context) (any, error) {
	details, err := x.c.Admin().ListTopics(ctx)
	if err = cmp.Or(err, details.Error()); err != nil {
		return nil, metaclient.Explain("list topics", err)
	}
	var resources []metaclient.Resource
	selected := kadm.TopicDetails{}
	for _, name := range command.SortedTopics(details) {
		if command.MatchesAny(name, x.patterns) {
			resources = append(resources, metaclient.Resource{Topic: name})
			selected[name] = details[name]
		}
	}
	for _, p := range x.patterns {
		if !slices.ContainsFunc(resources, func(r metaclient.Resource) bool { ok, _ := path.Match(p, r.Topic); return ok }) {
			return nil, cli.Failf("%s matches no topic that this user may describe", p).WithNext("chronikctl topic list")
		}
	}
	factors, err := x.c.ReplicationFactors(ctx, selected)
	if err != nil {
		x.omit("moves of partitions, so a replicationFactor may be too high: %v", err)
	}
	v, known := x.c.Visibility(ctx)
	if !known { // Kafka hides topics without saying so, unless it has no authorizer
		_, err := x.c.ACLs(ctx)
		v.TopicsFiltered = !errors.Is(err, metaclient.ErrNoAuthorizer)
	}
	if v.TopicsFiltered {
		x.omit("any topics that this user may not describe")
	}
	configs, err := x.c.Configs(ctx, resources...)
	if err != nil {
		return nil, err
	}
	all := make([]topic, len(configs))
	for i := range configs {
		name := configs[i].Resource.Topic
		all[i] = topic{
			Name:              name,
			Partitions:        len(details[name].Partitions),
			ReplicationFactor: int(factors[name].Fewest),
			Settings:          x.own(&configs[i], known),
		}
	}
	x.defaults = x.topicDefaults(ctx, configs)
	x.noteLength("topics", len(all), chronikapi.MaxApplyTopics)
	return all, nil
}

func (x *export) acls(ctx context.Context) (any, error) {
	all, err := x.c.ACLs(ctx)
	if errors.Is(err, metaclient.ErrNoAuthorizer) {
		x.omit("ACLs, because the cluster has no authorizer")
		return nil, nil
	}
	var rows [][]string
	var refused []string
	for _, a := range all {
		if err := a.Check(); err != nil { // apply would refuse the whole file
			refused = append(refused, fmt.Sprintf("%q, which Chronik cannot store: %v", metaclient.ACLText(a), err))
			continue
		}
		rows = append(rows, []string{"principal", a.Principal, "resource", string(a.Resource), "name", a.Name, "pattern", string(a.Type),
			"operation", string(a.Operation), "permission", string(a.Permission), "host", a.Host})
	}
	slices.Sort(refused)
	for _, text := range refused {
		x.omit("the ACL %s", text)
	}
	x.noteLength("ACLs", len(rows), chronikapi.MaxApplyACLs)
	slices.SortFunc(rows, slices.Compare)
	list := []*yaml.Node{}
	for _, row := range rows {
		line := &yaml.Node{Kind: yaml.MappingNode, Style: yaml.FlowStyle}
		for _, word := range row {
			line.Content = append(line.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: word})
		}
		list = append(list, line)
	}
	return list, err
}

func (x *export) quotas(ctx context.Context) (any, error) {
	type quota struct {
		User     string         `yaml:"user,omitempty"`
		ClientID string         `yaml:"clientId,omitempty"`
		Address  string         `yaml:"address,omitempty"`
		Limits   map[string]any `yaml:"limits"`
	}
	described, err := x.c.Admin().DescribeClientQuotas(ctx, false, nil)
	all := []quota{}
	for _, d := range described {
		e := security.DescribedEntity(d.Entity)
		if len(d.Entity) != (strings.Count(e.Name(), "/")+1)/2 { // without that part, the quota would apply to others
			return nil, cli.Failf("cannot export the quota of %s: a name is empty", d.Entity.String()).WithNext("remove it, or leave quotas out with --only")
		}
		q := quota{e.User, e.ClientID, e.Address, map[string]any{}}
		for _, v := range d.Values {
			q.Limits[v.Key] = scalar(strconv.FormatFloat(v.Value, 'f', -1, 64))
		}
		all = append(all, q)
	}
	slices.SortFunc(all, func(a, b quota) int {
		return slices.Compare([]string{a.Address, a.User, a.ClientID}, []string{b.Address, b.User, b.ClientID})
	})
	x.noteLength("quotas", len(all), chronikapi.MaxApplySettings)
	return all, metaclient.Explain("read the quotas", err)
}
