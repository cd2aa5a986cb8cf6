package mirrorcheck

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// topicsPerRequest bounds a request for settings.
const topicsPerRequest = 500

// compareSettings compares the effective settings (X11), and returns which topics either side compacts.
func (c *check) compareSettings(ctx context.Context) (compacted map[string]bool) {
	all := [2]map[string]kadm.ResourceConfig{c.sides[source].settings(ctx, c.names()), c.sides[here].settings(ctx, c.names())}
	compacted = map[string]bool{}
	for _, t := range c.topics {
		theirs, ours := all[source][t.Topic], all[here][t.Topic]
		compacted[t.Topic] = slices.ContainsFunc(slices.Concat(theirs.Configs, ours.Configs), func(s kadm.Config) bool {
			return s.Key == "cleanup.policy" && strings.Contains(s.MaybeValue(), "compact")
		})
		const what = "cannot read its settings"
		if err := cmp.Or(source.wrap(metaclient.Explain(what, theirs.Err)), here.wrap(metaclient.Explain(what, ours.Err))); err != nil {
			c.report.add(unread("topic/"+t.Topic, err))
			continue
		}
		notes := c.settingNotes(t, theirs.Configs, ours.Configs)
		if c.report.add(notes...); sound(notes) {
			c.report.Topics++
		}
	}
	return compacted
}

// settings returns an entry for each topic.
func (c *cluster) settings(ctx context.Context, topics []string) map[string]kadm.ResourceConfig {
	all := map[string]kadm.ResourceConfig{}
	for chunk := range slices.Chunk(topics, topicsPerRequest) {
		var found kadm.ResourceConfigs
		err := c.retry(ctx, func(ctx context.Context) (err error) {
			found, err = c.Admin().DescribeTopicConfigs(ctx, chunk...)
			return err
		})
		for _, name := range chunk {
			all[name] = kadm.ResourceConfig{Err: cmp.Or(err, errors.New("missing from the response"))}
		}
		for _, f := range found {
			all[f.Name] = f
		}
	}
	return all
}

func (c *check) settingNotes(t *health.MirrorTopic, theirs, ours []kadm.Config) []Note {
	var notes []Note
	subject := "topic/" + t.Topic
	for _, s := range translate(theirs) {
		i := slices.IndexFunc(ours, func(o kadm.Config) bool { return o.Key == s.Key })
		switch {
		case !metadata.IsCopiedSetting(s.Key):
		case i >= 0 && sameValue(*s.Value, ours[i].MaybeValue()):
		case c.skipped(t.Topic, s.Key) != "":
			notes = append(notes, note(LeftOut, subject, "the setting %s: %s", s.Key, c.skipped(t.Topic, s.Key)))
		case i < 0 && s.Source == kmsg.ConfigSourceDefaultConfig: // of another release, and nobody has asked for it
		case i < 0:
			notes = append(notes, note(LeftOut, subject, "the setting %s, which this cluster does not have", s.Key))
		default:
			notes = append(notes, note(Differs, subject, "%s is %q on the source, but %q here", s.Key, *s.Value, ours[i].MaybeValue()))
		}
	}
	return notes
}

// translate returns the settings that mean the same here. Kafka 3 has other names for some, and accepts other values.
func translate(theirs []kadm.Config) (all []kadm.Config) {
	values, sources := map[string]string{}, map[string]kmsg.ConfigSource{}
	for _, s := range theirs {
		if s.Value != nil {
			values[s.Key], sources[s.Key] = *s.Value, s.Source
		}
	}
	values = reconcile.Translated(values)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		all = append(all, kadm.Config{Key: name, Value: new(values[name]), Source: sources[name]})
	}
	return all
}

// sameValue ignores how a number is written, and the order of a list.
func sameValue(a, b string) bool {
	if strings.ContainsAny(a+b, ".eE") { // whole numbers can be too large for a float
		x, errX := strconv.ParseFloat(a, 64)
		y, errY := strconv.ParseFloat(b, 64)
		if errX == nil && errY == nil {
			return x == y
		}
	}
	items := func(s string) []string {
		return slices.Sorted(strings.FieldsFuncSeq(strings.ToLower(s), func(r rune) bool { return r == ',' || r == ' ' }))
	}
	return slices.Equal(items(a), items(b))
}
