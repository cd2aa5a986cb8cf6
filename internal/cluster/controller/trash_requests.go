package controller

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// TrashedTopic is a deleted topic that can be restored.
type TrashedTopic struct {
	*metadata.Topic
	// Bytes is the size of all its replicas, -1 if it is unknown.
	Bytes int64
	// GoneMs is when it will be deleted permanently, in Unix milliseconds, unless its space is needed earlier.
	GoneMs int64
	// Successor is the topic that has its former name now, or nil.
	Successor *metadata.Topic
}

// TrashDelay returns how long deleted topics can be restored, 0 if they are deleted permanently at once.
func (c *Controller) TrashDelay() time.Duration {
	if im := c.log.Image(); im.Cluster().MetadataVersion >= trashVersion {
		return c.topics.trashDelay(im)
	}
	return 0
}

// DescribeTrash returns the deleted topics that can be restored, oldest first. It does not append to the log to prove that this node still
// leads, because tools ask every second: a controller that has just been replaced may answer without the newest deletions.
func (c *Controller) DescribeTrash(ctx context.Context) ([]TrashedTopic, error) {
	if !c.leads.Load() {
		return nil, fmt.Errorf("describe the trash: %w", metalog.ErrNotController)
	}
	im := c.log.Image()
	if im.TrashSize().Topics == 0 {
		return nil, nil
	}
	disks, delay := c.readDisks(ctx, im), c.topics.trashDelay(im).Milliseconds()
	all := make([]TrashedTopic, 0, im.TrashSize().Topics)
	crowded := crowdedTrash(im, disks, true) // in the same order
	for _, t := range oldestTrash(im) {
		gone := t.TrashedMs + delay
		if len(crowded) > 0 && crowded[0] == t {
			gone, crowded = min(gone, c.nowMs()), crowded[1:]
		}
		all = append(all, TrashedTopic{Topic: t, Bytes: disks.topic(t), GoneMs: gone, Successor: im.ClientTopic(t.FormerName)})
	}
	return all, nil
}

// topic returns the size of all replicas of a topic, or -1 if no broker has reported any.
func (d *disks) topic(t *metadata.Topic) int64 {
	total, known := int64(0), false
	for n, p := range t.Partitions {
		for _, id := range p.Replicas {
			if bytes := d.replica(t.ID, int32(n), id); bytes >= 0 {
				total, known = total+bytes, true
			}
		}
	}
	if !known {
		return -1
	}
	return total
}

// Restoration is a request to restore a topic from the trash. An empty Name means its former one. Replace puts the
// topic that has the name now in the trash, instead of refusing the request.
type Restoration struct {
	ID      uuid.UUID
	Name    string
	Replace bool
}

// RestoredTopic is the outcome of a Restoration. Replaced is the topic that went to the trash, or nil.
type RestoredTopic struct {
	Name     string
	Replaced *metadata.Topic
}

// RestoreTopic restores a deleted topic with its records, settings and committed offsets (B8). It is one proposal, so that a replacement
// renames both topics or neither. With validateOnly nothing changes.
func (c *Controller) RestoreTopic(ctx context.Context, r Restoration, validateOnly bool) (RestoredTopic, error) {
	var out RestoredTopic
	err := c.propose(ctx, "restore topic", func(d *draft) error {
		t, err := trashed(d.image(), r.ID)
		if err != nil {
			return err
		}
		if out = (RestoredTopic{Name: r.Name}); r.Name == "" {
			out.Name = t.FormerName
		}
		if now := d.image().ClientTopic(out.Name); now != nil && r.Replace {
			if now.Internal {
				return refuse(ErrInvalidRequest, "Internal topic %s cannot be replaced.", now.Name)
			}
			out.Replaced = now
			if err := c.topics.trashTopic(d, now); err != nil {
				return err
			}
		}
		if err := c.topics.restoreTopic(d, t, out.Name); err != nil {
			return err
		}
		if err := c.topics.shrinkTrash(d); err != nil {
			return err
		}
		if validateOnly {
			d.events = nil
		}
		return nil
	})
	if err == nil && !validateOnly {
		c.logger.Info("topic restored from the trash", "topic", out.Name, "id", r.ID.String(), "replaced", out.Replaced != nil)
	}
	return out, err
}

// PurgeTopics deletes topics permanently, whether or not they are in the trash. The results are in the order of the request.
func (c *Controller) PurgeTopics(ctx context.Context, ids []uuid.UUID) ([]DeletedTopic, error) {
	var results []DeletedTopic
	err := c.propose(ctx, "delete topics permanently", func(d *draft) error {
		results = make([]DeletedTopic, 0, len(ids))
		for _, id := range ids {
			r := DeletedTopic{ID: id}
			if t := d.image().TopicByID(id); t != nil && t.InTrash() {
				r.Name, r.Err = t.FormerName, c.topics.destroy(d, t)
			} else {
				full := resolve(d.image(), TopicRef{ID: id})
				r.Name, r.Err = full.Name, c.topics.deleteTopic(d, TopicRef{ID: id}, full, c.topics.destroy)
			}
			results = append(results, r)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}
