package steps

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
)

// save writes what step 4 commits.
func (a *attempt) save(h *heads) (*catalog.Descriptor, error) {
	type savedTopic struct {
		*metadata.Topic
		key    string
		frozen bool
	}
	var saved []savedTopic
	for t := range h.final.ClientTopics() {
		if t.Internal || a.omits(t) {
			continue
		}
		policy := h.final.StorePolicy(t, config.Layers{})
		err := a.writer.AddTopic(catalog.Topic{Name: t.Name, ID: t.ID, Partitions: int32(len(t.Partitions)), Settings: a.Controller.Settings(h.final, t),
			Excluded: !policy.BackedUp, Frozen: policy.BackedUp && policy.Frozen})
		if err != nil {
			return nil, err
		}
		if policy.BackedUp {
			saved = append(saved, savedTopic{t, t.ID.String(), policy.Frozen})
		}
	}
	slices.SortFunc(saved, func(x, y savedTopic) int { return cmp.Compare(x.key, y.key) })
	for _, t := range saved {
		for n, s := range h.of(t.ID) {
			if head := a.contribution(h.final, t.Topic, int32(n), &s, t.frozen); head.Head != nil || head.Gap != "" {
				if err := a.writer.AddHead(t.Name, head); err != nil {
					return nil, err
				}
			}
		}
	}
	return a.writer.Finish(h.final, a.Now())
}

// contribution returns what a partition contributes: the head that its leader has reported, or else its latest.
func (a *attempt) contribution(im *metadata.Image, t *metadata.Topic, n int32, s *state, frozen bool) catalog.Head {
	c := catalog.Head{Topic: t.ID, Partition: n, Head: im.Head(t.ID, n)}
	switch {
	case s.done:
		c.Head, c.Gap = s.head, s.why
	case frozen: // its backup stays as it is (S15)
	case s.givenUp:
		c.Gap = s.why
	default:
		c.Gap = "it took too long: " + cmp.Or(s.why, "it was uploading")
	}
	if old := a.start.TopicByID(t.ID); c.Gap == "" && old != nil && (old.InTrash() || old.RestoredMs != t.RestoredMs) {
		c.Gap = "offsets in it may be missing, because it left the trash during the backup"
	}
	c.Gap = cmp.Or(c.Gap, s.damage)
	return c
}
