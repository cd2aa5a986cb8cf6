package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type createOptions struct {
	out         cli.Output
	partitions  int32
	replication int16
	configs     []string
	like        string
	ifNotExists bool
	dryRun      bool
}

func topicCreateCommand(app *cli.App) *cobra.Command {
	var o createOptions
	cmd := &cobra.Command{
		Use: "create TOPIC...", Short: "Create topics",
		Example: "  chronikctl topic create orders\n  chronikctl topic create payments -p 12 -r 3 -c retention.ms=1d\n  chronikctl topic create a b c --if-not-exists",
		Args:    cobra.MinimumNArgs(1),
		ValidArgsFunction: func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			return createTopics(ctx, app, c, o, args)
		},
	}
	o.out.Register(cmd)
	f := cmd.Flags()
	f.Int32VarP(&o.partitions, "partitions", "p", -1, "partitions of each topic; -1 for the cluster's default")
	f.Int16VarP(&o.replication, "replication-factor", "r", -1, "replicas of each partition; -1 for the cluster's default")
	f.StringArrayVarP(&o.configs, "topic-config", "c", nil, "a topic setting, `key=value`; can be repeated")
	_ = cmd.RegisterFlagCompletionFunc("topic-config", completeTopicSettings("="))
	f.StringVar(&o.like, "like", "", "take partitions, replicas and settings from this `topic`, unless -p, -r and -c say otherwise")
	_ = cmd.RegisterFlagCompletionFunc("like", command.CompleteTopics(app))
	f.BoolVar(&o.ifNotExists, "if-not-exists", false, "succeed if the topic already exists, and warn if it differs")
	f.BoolVar(&o.dryRun, "dry-run", false, "validate the request without creating the topics")
	return cmd
}

func createTopics(ctx context.Context, app *cli.App, c *metaclient.Client, o createOptions, names []string) error {
	configs, err := parseConfigs(o.configs)
	if err != nil {
		return err
	}
	if o.partitions == 0 || o.partitions < -1 || o.replication == 0 || o.replication < -1 {
		return cli.Usagef("--partitions and --replication-factor must be greater than 0, or -1 for the cluster's default")
	}
	if slices.Contains(names, "") {
		return cli.Usagef("the topic name must not be empty")
	}
	if o.like != "" {
		if err := o.takeFromSource(ctx, app, c, configs); err != nil {
			return err
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if err := settings.Warn(ctx, app, c, []metaclient.Resource{{Topic: names[0]}}, assignments(configs)); err != nil {
		return err
	}
	create := c.Admin().CreateTopics
	if o.dryRun {
		create = c.Admin().ValidateCreateTopics
	}
	resp, err := create(ctx, o.partitions, o.replication, configs, names...)
	if err != nil {
		return metaclient.Explain("create "+strings.Join(names, ", "), err)
	}
	results := make([]command.ItemResult, 0, len(names))
	warned := map[string]bool{}
	var created []string
	for _, n := range names {
		if r, answered := resp[n]; answered && r.Err == nil {
			created = append(created, n)
		}
		if r := resp[n]; r.Err == nil && strings.HasPrefix(r.ErrMessage, "warning: ") && !warned[r.ErrMessage] {
			warned[r.ErrMessage] = true
			app.Hintf("%s   (chronikctl status)", r.ErrMessage)
		}
		results = append(results, createResult(n, resp[n], o))
		if o.ifNotExists && errors.Is(resp[n].Err, kerr.TopicAlreadyExists) && (o.partitions > 0 || o.replication > 0 || len(configs) > 0) {
			if found, err := differences(ctx, c, n, o, configs); err != nil {
				app.Hintf("warning: topic %s exists, and may differ: %s", n, err.Error())
			} else if len(found) > 0 {
				app.Hintf("warning: topic %s exists with %s   (chronikctl topic alter --help)", n, strings.Join(found, "; "))
			}
		}
	}
	command.NoteTrashed(ctx, app, c, created, !o.dryRun)
	if o.dryRun {
		app.Hintf("dry run: nothing was created")
	}
	return finishItems(app, &o.out, "TopicCreateResult", results)
}

// takeFromSource fills in what the flags leave open from the topic of --like, without the throttles of its moves.
func (o *createOptions) takeFromSource(ctx context.Context, app *cli.App, c *metaclient.Client, configs map[string]*string) error {
	found, err := c.RequireTopics(ctx, o.like)
	if err != nil {
		return err
	}
	if o.partitions < 0 {
		o.partitions = int32(len(found[o.like].Partitions))
	}
	if o.replication < 0 {
		factors, err := c.ReplicationFactors(ctx, found)
		if err != nil {
			app.Hintf("warning: if %s is moving, the new topic gets too many replicas; -r sets their number: %s", o.like, err.Error())
		}
		o.replication = int16(factors[o.like].Fewest)
	}
	all, err := c.Admin().DescribeTopicConfigs(ctx, o.like)
	for _, resource := range all {
		err = cmp.Or(err, resource.Err)
		for _, s := range resource.Configs {
			if configs[s.Key] == nil && s.Source == kmsg.ConfigSourceDynamicTopicConfig && !strings.HasSuffix(s.Key, ".throttled.replicas") {
				configs[s.Key] = s.Value
			}
		}
	}
	return metaclient.Explain("read the settings of topic "+o.like, err)
}

// differences describes where an existing topic differs from what the flags ask for.
func differences(ctx context.Context, c *metaclient.Client, name string, o createOptions, configs map[string]*string) (found []string, err error) {
	topics, err := c.RequireTopics(ctx, name)
	if err != nil {
		return nil, err
	}
	if n := len(topics[name].Partitions); o.partitions > 0 && n != int(o.partitions) {
		found = append(found, fmt.Sprintf("%s, not %d", cli.Plural(n, "partition"), o.partitions))
	}
	if o.replication > 0 {
		factors, err := c.ReplicationFactors(ctx, topics)
		if err != nil {
			return nil, err
		}
		if n := int(factors[name].Fewest); n != int(o.replication) {
			found = append(found, fmt.Sprintf("%s, not %d", cli.Plural(n, "replica"), o.replication))
		}
	}
	if len(configs) == 0 {
		return found, nil
	}
	now, err := c.Configs(ctx, metaclient.Resource{Topic: name})
	if err != nil {
		return nil, err
	}
	for _, v := range now[0].Values {
		if want := configs[v.Name]; want != nil && v.Value != nil && *v.Value != *want {
			if normal, err := config.NormalizeTopic(v.Name, *want); err != nil || normal != *v.Value {
				found = append(found, fmt.Sprintf("%s=%s, not %s", v.Name, settings.WithUnits(v.Name, v.Value), settings.WithUnits(v.Name, want)))
			}
		}
	}
	return found, nil
}

func createResult(name string, r kadm.CreateTopicResponse, o createOptions) command.ItemResult {
	switch {
	case r.Topic == "":
		return command.ItemResult{Name: name, Result: "failed", Error: "missing from the cluster's response", Code: cli.ExitFailed}
	case errors.Is(r.Err, kerr.TopicAlreadyExists) && o.ifNotExists:
		return command.ItemResult{Name: name, Result: "exists"}
	case r.Err != nil:
		return command.FailedItem(name, r.Err, r.ErrMessage)
	}
	detail := ""
	if r.NumPartitions > 0 {
		detail = cli.Plural(int(r.NumPartitions), "partition") + ", " + cli.Plural(int(r.ReplicationFactor), "replica")
	}
	if o.dryRun {
		return command.ItemResult{Name: name, Result: "would be created", Detail: detail}
	}
	return command.ItemResult{Name: name, Result: "created", Detail: detail}
}
