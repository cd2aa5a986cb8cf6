package mirror

import (
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// patternHelp is part of the help of the commands that take patterns.
const patternHelp = "Topics may be patterns, as in create --topics: 'pay*,!pay-test'. Each must match a topic."

// expand replaces patterns by the topics that they select. A cut-over cannot be undone, so a pattern that matches nothing is an error,
// also one that leaves out.
func (s *scope) expand(all []health.Mirror) error {
	if !s.patterns || !strings.ContainsAny(strings.Join(s.topics, ""), `*?[!,\`) { // no name of a topic has these
		return nil
	}
	all, err := (&scope{mirror: s.mirror}).choose(slices.Clone(all))
	if err != nil {
		return err
	}
	const next = "chronikctl mirror status   (lists the topics, and what is skipped)"
	where := "a mirror"
	if s.mirror != "" {
		where = "mirror " + s.mirror
	}
	for i := range all {
		s.hidden += all[i].HiddenTopics
	}
	if s.hidden > 0 {
		where += " that this user may describe"
	}
	known, selection := topicNames(all), metadata.Mirror{Topics: strings.Split(strings.Join(s.topics, ","), ",")}
	for _, p := range selection.Topics {
		if err := metadata.CheckMirrorPattern(p); err != nil {
			return cli.Usagef("%v", err).WithNext(next)
		}
		if one := (metadata.Mirror{Topics: []string{strings.TrimPrefix(p, "!")}}); !slices.ContainsFunc(known, one.SelectsTopic) {
			return cli.Failf("%s matches no topic of %s (patterns are not regular expressions)", cli.Quote(p), where).WithNext(next)
		}
	}
	known = slices.DeleteFunc(known, func(name string) bool { return !selection.SelectsTopic(name) })
	if len(known) == 0 { // which would mean all
		return cli.Failf("the patterns leave out every topic").WithNext(next)
	}
	s.topics = slices.Sorted(slices.Values(known))
	return nil
}
