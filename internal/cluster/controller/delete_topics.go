package controller

import (
	"context"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// TopicRef identifies a topic by id, or by name if the id is zero.
type TopicRef struct {
	Name string
	ID   uuid.UUID
}

// DeletedTopic is the outcome for one topic of a request. Name and ID are set if known, or as
// given if the topic was refused as a duplicate.
type DeletedTopic struct {
	Name string
	ID   uuid.UUID
	Err  error
}

// DeleteTopics deletes topics for clients in one proposal. They can be restored for some time; see trash.go. The results are in the order of the request. A topic that is
// named more than once, by name or id, is refused once and not deleted.
func (c *Controller) DeleteTopics(ctx context.Context, refs []TopicRef) ([]DeletedTopic, error) {
	return c.deleteTopics(ctx, refs, c.topics.discard)
}

// deleteTopics checks whether the topics may be deleted, and applies remove to those that may.
func (c *Controller) deleteTopics(ctx context.Context, refs []TopicRef, remove func(d *draft, t *metadata.Topic) error) ([]DeletedTopic, error) {
	var results []DeletedTopic
	err := c.propose(ctx, "delete topics", func(d *draft) error {
		results = make([]DeletedTopic, 0, len(refs))
		times := make(map[TopicRef]int, len(refs))
		for _, ref := range refs {
			times[resolve(d.image(), ref)]++
		}
		for _, ref := range refs {
			full := resolve(d.image(), ref)
			n := times[full]
			times[full] = 0
			if n == 0 {
				continue
			}
			if n > 1 {
				results = append(results, DeletedTopic{ref.Name, ref.ID, refuse(ErrInvalidRequest, "Duplicate topic in request.")})
				continue
			}
			results = append(results, DeletedTopic{full.Name, full.ID, c.topics.deleteTopic(d, ref, full, remove)})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// resolve returns both name and id of a topic that exists.
func resolve(im *metadata.Image, ref TopicRef) TopicRef {
	if !ref.ID.IsZero() {
		if t := im.ClientTopicByID(ref.ID); t != nil {
			return TopicRef{t.Name, t.ID}
		}
		return TopicRef{ID: ref.ID}
	}
	if t := im.ClientTopic(ref.Name); t != nil {
		return TopicRef{t.Name, t.ID}
	}
	return ref
}

func (tr *topicRules) deleteTopic(d *draft, ref, full TopicRef, remove func(d *draft, t *metadata.Topic) error) error {
	t := d.image().ClientTopicByID(full.ID)
	switch {
	case !ref.ID.IsZero() && ref.Name != "":
		return refuse(ErrInvalidRequest, "You may not specify both topic name and topic id.")
	case ref.ID.IsZero() && ref.Name == "":
		return refuse(ErrInvalidRequest, "Neither topic name nor id were specified.")
	case ref.Name == metadata.MetadataTopic || ref.ID == metadata.MetadataTopicID:
		return refuse(ErrInvalidRequest, "Internal topic %s cannot be deleted.", metadata.MetadataTopic)
	case t == nil && !ref.ID.IsZero():
		return refuse(ErrUnknownTopicID, "This server does not host this topic ID.")
	case t == nil:
		return refuse(ErrUnknownTopic, "This server does not host this topic-partition.")
	case t.Internal:
		return refuse(ErrInvalidRequest, "Internal topic %s cannot be deleted.", t.Name)
	case !config.BrokerBool(config.DeleteTopicEnable, tr.settings.layers(d.image(), "")):
		return refuse(ErrTopicDeletionDisabled, "Topic deletion is disabled.")
	}
	return remove(d, t)
}

// destroy deletes a topic permanently, whether or not it is in the trash: its tombstone lets all nodes delete its data (B10).
func (tr *topicRules) destroy(d *draft, t *metadata.Topic) error {
	if n := d.image().TombstoneCount(); n >= tr.limits.Tombstones {
		return refuse(ErrInvalidRequest, "Too many deleted topics are waiting for their data to be removed everywhere (%d).", n)
	}
	return d.add(&metadata.TopicDeleted{Name: t.Name, TopicID: t.ID, TimestampMs: tr.nowMs()})
}

// maxPurge bounds the tombstones of one event.
const maxPurge = 10_000

// PurgeTombstones removes tombstones of topics that were deleted before a time, at most 10,000 per call, and
// returns how many. The caller must know that their data is deleted on every broker, and that no rollback
// will need them. Those that wait for a sweep stay; see purgeable.
func (c *Controller) PurgeTombstones(ctx context.Context, beforeMs int64) (int, error) {
	var purged []*metadata.Tombstone
	err := c.propose(ctx, "purge tombstones", func(d *draft) error {
		if purged = c.topics.purgeable(d.image(), beforeMs); len(purged) == 0 {
			return nil
		}
		ids := make([]uuid.UUID, len(purged))
		for i, t := range purged {
			ids[i] = t.ID
		}
		return d.add(&metadata.TombstonesPurged{TopicIDs: ids})
	})
	if err != nil {
		return 0, err
	}
	c.warnOfOrphans(purged)
	return len(purged), nil
}
