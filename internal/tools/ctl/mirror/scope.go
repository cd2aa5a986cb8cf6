package mirror

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const createHint = "chronikctl mirror create --from HOST:PORT"

// scope is the mirror and the topics that a command is about.
type scope struct {
	mirror   string   // empty: the mirror of the topics, or the only one
	topics   []string // empty: all
	all      bool
	patterns bool  // topics may be patterns, until find has expanded them
	hidden   int32 // topics that the patterns were not tried on, because the user may not describe them
}

// register adds --mirror, and completes topics.
func (s *scope) register(app *cli.App, cmd *cobra.Command) {
	cmd.Flags().StringVar(&s.mirror, "mirror", "", "the mirror's `name`, if there are several")
	_ = cmd.RegisterFlagCompletionFunc("mirror", command.CompleteFlag(completeMirrors(app))) // fails only for a flag that does not exist
	cmd.ValidArgsFunction = completeTopics(app)
	cmd.Args = func(_ *cobra.Command, args []string) error {
		s.topics = slices.Compact(slices.Sorted(slices.Values(command.TopicNames(args))))
		return nil
	}
}

// registerWithAll is like register, for a command that needs either topics or --all.
func (s *scope) registerWithAll(app *cli.App, cmd *cobra.Command) {
	s.register(app, cmd)
	cmd.Flags().BoolVar(&s.all, "all", false, "all topics of the mirror")
	take := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case s.all && len(args) > 0:
			return cli.Usagef("--all takes no topics").WithNext("%s --help", cmd.CommandPath())
		case !s.all && len(args) == 0:
			return cli.Usagef("name at least one topic, or --all").WithNext("chronikctl mirror status   (lists the topics)")
		}
		return take(cmd, args)
	}
}

// command returns another command about the same topics.
func (s *scope) command(path string, m *health.Mirror) cli.Command {
	if len(s.topics) > 0 {
		return cli.Ctl(path, s.topics)
	}
	return cli.Ctl(path).With("--all").With("--mirror", m.Name)
}

// find returns the one mirror that the scope names, with all of its topics.
func (s *scope) find(ctx context.Context, app *cli.App, c *metaclient.Client) (*health.Mirror, error) {
	all, err := ask(ctx, app, c.Mirrors, chronikapi.DescribeMirrorsRequest{})
	if err == nil {
		err = s.expand(all)
	}
	if err == nil {
		all, err = s.choose(all)
	}
	switch {
	case err != nil:
		return nil, orNext(err, "chronikctl status")
	case len(all) == 0:
		return nil, cli.Failf("the cluster has no mirror").WithNext(createHint)
	case len(all) > 1 && len(s.topics) > 0:
		return nil, cli.Usagef("the topics belong to different mirrors: %s", some(mirrorNames(all))).WithNext("run the command once for each mirror")
	case len(all) > 1:
		return nil, app.Retype(cli.Usagef("there are several mirrors: %s", some(mirrorNames(all))), "or another one", "--mirror", all[0].Name)
	}
	return &all[0], nil
}

// choose returns the mirrors that the scope is about. It fails for a name that does not exist.
func (s *scope) choose(all []health.Mirror) ([]health.Mirror, error) {
	where := "a mirror"
	if s.mirror != "" {
		names := mirrorNames(all)
		if !slices.Contains(names, s.mirror) {
			return nil, cli.Failf("mirror %s does not exist%s", s.mirror, didYouMean(s.mirror, names)).WithNext("chronikctl mirror status   (lists the mirrors)")
		}
		all, where = slices.DeleteFunc(all, func(m health.Mirror) bool { return m.Name != s.mirror }), "mirror "+s.mirror
	}
	known := topicNames(all)
	for _, topic := range s.topics {
		switch {
		case slices.Contains(known, topic):
		case slices.Contains(mirrorNames(all), topic):
			return nil, cli.Usagef("%s is a mirror, not a topic", topic).WithNext("use --mirror %s, with --all if the command has it", cli.Quote(topic))
		default:
			if slices.ContainsFunc(all, func(m health.Mirror) bool { return m.HiddenTopics > 0 }) {
				where += ", or this user may not describe it"
			}
			return nil, cli.Failf("%s is not a topic of %s%s", topic, where, didYouMean(topic, known)).
				WithNext("chronikctl mirror status   (lists the topics, and what is skipped)")
		}
	}
	return slices.DeleteFunc(all, func(m health.Mirror) bool { return len(s.topics) > 0 && len(m.TopicNames(s.has)) == 0 }), nil
}

// has reports whether a topic of the chosen mirror is in the scope.
func (s *scope) has(t *health.MirrorTopic) bool {
	_, named := slices.BinarySearch(s.topics, t.Topic)
	return named || len(s.topics) == 0
}

func didYouMean(typed string, known []string) string {
	if meant := cli.Nearest(typed, known); meant != "" {
		return " (did you mean " + meant + "?)"
	}
	return ""
}

func mirrorNames(all []health.Mirror) []string {
	var names []string
	for i := range all {
		names = append(names, all[i].Name)
	}
	return names
}

func topicNames(all []health.Mirror) []string {
	var names []string
	for i := range all {
		names = append(names, all[i].TopicNames(func(*health.MirrorTopic) bool { return true })...)
	}
	return names
}

func completeMirrors(app *cli.App) cobra.CompletionFunc { return complete(app, "mirrors", mirrorNames) }

func completeTopics(app *cli.App) cobra.CompletionFunc {
	return complete(app, "mirror topics", topicNames)
}

func complete(app *cli.App, what string, names func([]health.Mirror) []string) cobra.CompletionFunc {
	return command.CompleteNames(app, what, func(ctx context.Context, c *metaclient.Client) ([]string, error) {
		all, err := c.Mirrors(ctx, chronikapi.DescribeMirrorsRequest{})
		return names(all), err
	})
}
