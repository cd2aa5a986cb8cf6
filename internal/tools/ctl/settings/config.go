package settings

import (
	"context"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// resourceHelp describes the first argument of the commands for settings.
const resourceHelp = "RESOURCE is a topic (orders, topic/orders), several (orders,payments or 'log-*'), a node (node/1), or cluster for the defaults of all nodes.\n" +
	"It may also be a group, which need not exist yet (group/billing), several (group/billing,group/audit), or a pattern ('group/work*') for groups\n" +
	`that exist or have settings. In the name of a group, write \*, \?, \[ and \\ for these characters.`

func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "config", Short: "Show, change, compare and explain settings of topics, groups, nodes and the cluster"}
	cmd.AddCommand(configGetCommand(app), configSetCommand(app), configUnsetCommand(app), configDiffCommand(app), configExplainCommand(app))
	return cmd
}

// parseResources parses a RESOURCE argument. Patterns select from the topics of the cluster.
func parseResources(ctx context.Context, app *cli.App, c *metaclient.Client, arg string) ([]metaclient.Resource, error) {
	if names, ok := strings.CutPrefix(arg, "group/"); ok {
		return parseGroups(ctx, app, c, names)
	}
	var all []metaclient.Resource
	var known []string
	for _, s := range strings.Split(arg, ",") {
		kind, name, typed := strings.Cut(s, "/")
		switch {
		case s == "cluster":
			all = append(all, metaclient.Resource{Cluster: true})
			continue
		case typed && (kind == "node" || kind == "broker"):
			id, err := command.NodeID(name)
			if err != nil {
				return nil, err
			}
			all = append(all, metaclient.Resource{Node: id})
			continue
		case typed && kind == "group":
			return nil, cli.Usagef("%q: groups cannot be combined with other resources", arg)
		case typed && kind != "topic" || typed && name == "" || s == "":
			return nil, cli.Usagef("%q is not a resource: use TOPIC, topic/NAME, group/NAME, node/ID or cluster", s)
		case !typed:
			name = s
		}
		if !strings.ContainsAny(name, "*?[") {
			all = append(all, metaclient.Resource{Topic: name})
			continue
		}
		if _, err := path.Match(name, ""); err != nil {
			return nil, cli.Usagef("pattern %q: %v", name, err)
		}
		if known == nil {
			var err error
			if known, err = c.TopicNames(ctx); err != nil {
				return nil, metaclient.Explain("list topics", err)
			}
			command.NoteFiltered(ctx, app, c, command.Topics)
		}
		before := len(all)
		for _, t := range known {
			if ok, _ := path.Match(name, t); ok && !strings.HasPrefix(t, "__") {
				all = append(all, metaclient.Resource{Topic: t})
			}
		}
		if len(all) == before {
			return nil, cli.Failf("no topic matches %s", name).WithNext("chronikctl topic list")
		}
	}
	return all, nil
}

// sourceWords are the names of the places where a value can be set.
var sourceWords = map[string]string{"default": "default", "static_broker": "config file", "dynamic_default_broker": "cluster", "dynamic_broker": "node", "dynamic_topic": "topic"}

func SourceText(v *metaclient.ConfigValue) string {
	s, ok := sourceWords[v.Source]
	if !ok {
		s = v.Source
	}
	if v.Via != "" {
		s += " (" + v.Via + ")"
	}
	return s
}

// valueText returns a value in human-readable form.
func valueText(v *string, secret bool) string {
	switch {
	case secret:
		return "(secret)"
	case v == nil:
		return "-"
	case *v == "":
		return `""`
	}
	return *v
}

// inUnits returns the value of a setting in units, such as 7d0h for 604800000, or "" if it has none.
func inUnits(name string, value *string) string {
	if value == nil {
		return ""
	}
	n, err := strconv.ParseInt(*value, 10, 64)
	switch {
	case err != nil || n == 0:
		return ""
	case n == math.MaxInt64 || n == -1 && strings.Contains(name, "retention"):
		return "no limit"
	case n < 0:
		return ""
	case strings.HasSuffix(name, ".ms"):
		return strings.TrimSuffix(cli.Duration(time.Duration(n)*time.Millisecond), "0h")
	case strings.HasSuffix(name, ".bytes"):
		return cli.Bytes(n)
	}
	return ""
}

// FromUnits is config.FromUnits, for the commands that take settings.
func FromUnits(name, value string) string { return config.FromUnits(name, value) }

// CompleteSettings completes a resource, and then the names of its settings followed by suffix.
func CompleteSettings(app *cli.App, suffix string) cobra.CompletionFunc {
	resources := command.CompleteNames(app, "resources", func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		m, err := c.Admin().Metadata(ctx)
		if err != nil {
			return nil, err
		}
		names := []string{"cluster"}
		for _, b := range m.Brokers {
			names = append(names, fmt.Sprintf("node/%d", b.NodeID))
		}
		groups, _ := c.GroupNames(ctx) // the other resources are worth completing without them
		for _, g := range groups {
			names = append(names, metaclient.Resource{Group: g}.String())
		}
		return append(names, m.Topics.Names()...), nil
	})
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) == 0 {
			return resources(cmd, args, prefix)
		}
		var names []string
		for _, n := range command.SettingNames(args[0]) {
			if strings.HasPrefix(n, prefix) && !slices.Contains(args[1:], n) {
				names = append(names, n+suffix)
			}
		}
		if suffix != "" {
			return names, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
		}
		return names, cobra.ShellCompDirectiveNoFileComp
	}
}

// checkSettingNames returns an error for an unknown setting. The error suggests the most similar name.
func checkSettingNames(ctx context.Context, c *metaclient.Client, r *metaclient.ResourceConfig, names []string) error {
	known := []string{}
	for _, v := range r.Values {
		known = append(known, v.Name)
	}
	if r.Resource.Cluster { // lists only what is set; every node has all names
		m, err := c.BrokerMetadata(ctx)
		if err != nil || len(m.Brokers) == 0 {
			return metaclient.Explain("list nodes", err)
		}
		node, err := c.Configs(ctx, metaclient.Resource{Node: m.Brokers[0].NodeID})
		if err != nil {
			return err
		}
		for _, v := range node[0].Values {
			known = append(known, v.Name)
		}
	}
	for _, n := range names {
		if s := config.BrokerSetting(n); slices.Contains(known, n) || r.Resource.OfNodes() && s != nil && s.Unlisted {
			continue
		}
		if s := cli.Nearest(n, known); s != "" {
			return cli.Failf("%s has no setting %s (did you mean %s?)", r.Name, n, s)
		}
		return cli.Failf("%s has no setting %s", r.Name, n).WithNext("%s", cli.Ctl("config get", r.Name).With("--all"))
	}
	return nil
}
