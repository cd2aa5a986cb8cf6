package mirror

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// beingCreated ends the reason for which a pass skips a topic that the next one will copy.
const beingCreated = "is being created on the source: try again"

// readTopics returns the topics for a reconcile.Snapshot, beginning with a listing of all topics.
func readTopics(ctx context.Context, c *source.Client, im *metadata.Image, m *metadata.Mirror, listing source.Cluster) ([]reconcile.Topic, error) {
	var topics []reconcile.Topic
	var wanted []string
	for _, t := range listing.Topics {
		switch {
		case t.Internal || !m.SelectsTopic(t.Name):
		case reconcile.Wanted(im, m, t.Name):
			wanted = append(wanted, t.Name)
		default:
			topics = append(topics, reconcile.Topic{Name: t.Name})
		}
	}
	settings, err := c.Settings(ctx, wanted)
	if err != nil {
		return nil, err
	}
	names := slices.Clone(wanted)
	for t := range im.MirrorTopics(m.ID) {
		if _, listed := listing.Topic(t.Name); !listed && reconcile.Wanted(im, m, t.Name) {
			names = append(names, t.Name)
		}
	}
	after, err := c.Topics(ctx, names)
	if err != nil {
		return nil, err
	}
	for _, t := range after.Topics {
		var s *source.Settings
		before, _ := listing.Topic(t.Name)
		if i, ok := slices.BinarySearch(wanted, t.Name); ok && before.Err == nil && before.ID == t.ID {
			s = &settings[i]
		}
		topics = append(topics, topicOf(t, s))
	}
	slices.SortFunc(topics, func(a, b reconcile.Topic) int { return cmp.Compare(a.Name, b.Name) })
	return topics, nil
}

func topicOf(t source.Topic, s *source.Settings) reconcile.Topic {
	out := reconcile.Topic{Name: t.Name, ID: t.ID}
	for _, p := range t.Partitions {
		out.Epochs = append(out.Epochs, max(p.LeaderEpoch, -1))
	}
	switch {
	case source.KindOf(t.Err) == source.Missing:
		out.Missing = true
	case t.Err != nil:
		out.Err = t.Err
	case s == nil:
		out.Err = fmt.Errorf("topic %s %s", t.Name, beingCreated)
	case s.Err != nil:
		out.Err = s.Err
	default:
		out.Values, out.Chosen = s.Values, s.Chosen
	}
	return out
}
