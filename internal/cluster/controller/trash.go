package controller

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// trashVersion is the first metadata.version with a trash.
	trashVersion = 2
	// trashEvery is how often the controller looks for topics to delete permanently, and trashDisksEvery how often
	// it compares the disks with their limit.
	trashEvery      = time.Second
	trashDisksEvery = 20 * time.Second
	// trashBatch bounds the topics that one proposal deletes permanently.
	trashBatch = 1000
)

// clientPartitions returns the number of partitions that count towards Limits.Partitions.
func clientPartitions(im *metadata.Image) int { return im.PartitionCount() - im.TrashSize().Partitions }

// trashDelay returns how long a deleted topic can be restored. It does not depend on which broker is the controller, unless they were
// started with different values.
func (tr *topicRules) trashDelay(im *metadata.Image) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour // any value is valid; the sum with a time must not overflow
	layers := tr.settings.layers(im, "")
	layers.Broker = nil
	return time.Duration(min(config.BrokerInt(config.TopicDeleteDelayMs, layers), longest.Milliseconds())) * time.Millisecond
}

// discard deletes a topic for clients. It goes to the trash if the cluster has one and the topic fits (B7).
func (tr *topicRules) discard(d *draft, t *metadata.Topic) error {
	if !tr.keepsDeleted(d.image(), t) {
		return tr.destroy(d, t)
	}
	if err := tr.trashTopic(d, t); err != nil {
		return err
	}
	return tr.shrinkTrash(d)
}

// keepsDeleted reports whether a topic goes to the trash when it is deleted.
func (tr *topicRules) keepsDeleted(im *metadata.Image, t *metadata.Topic) bool {
	return im.Cluster().MetadataVersion >= trashVersion && tr.trashDelay(im) > 0 && len(t.Partitions) <= tr.limits.Trash
}

// trashTopic puts a topic in the trash. The caller calls shrinkTrash afterwards.
func (tr *topicRules) trashTopic(d *draft, t *metadata.Topic) error {
	return d.add(&metadata.TopicTrashed{Name: t.Name, TopicID: t.ID, TrashName: metadata.TrashName(t.ID), TimestampMs: tr.nowMs()})
}

// restoreTopic gives a topic in the trash a name again. The name must be free.
func (tr *topicRules) restoreTopic(d *draft, t *metadata.Topic, name string) error {
	im := d.image()
	if err := checkNewName(im, name, false); err != nil {
		return err
	}
	if im.Topic(name) != nil {
		return refuse(ErrTopicExists, "Another topic is now named %s.", name)
	}
	var mirror uuid.UUID // a copy may return to the name that is reserved for its successor, which ends the recopy
	if t.Mirror != nil && t.Mirror.SourceName == name {
		mirror = t.Mirror.MirrorID
	}
	if err := checkUnreserved(im, name, mirror); err != nil {
		return err
	}
	if total := clientPartitions(im) + len(t.Partitions); total > tr.limits.Partitions {
		return tr.refuseTooMany(len(t.Partitions), total)
	}
	return d.add(&metadata.TopicRestored{TopicID: t.ID, Name: name, TimestampMs: tr.nowMs()})
}

// shrinkTrash deletes the oldest topics permanently while the trash holds more partitions than Limits allows. It
// then deletes a tenth more, so that a long list of deletions does not sort the trash each time.
func (tr *topicRules) shrinkTrash(d *draft) error {
	size := d.image().TrashSize().Partitions
	if size <= tr.limits.Trash {
		return nil
	}
	for _, t := range oldestTrash(d.image()) {
		if size <= tr.limits.Trash-tr.limits.Trash/10 || size <= len(t.Partitions) { // the newest stays
			break
		}
		if err := tr.destroy(d, t); err != nil {
			return err
		}
		size -= len(t.Partitions)
	}
	return nil
}

// oldestTrash returns the topics in the trash in the order of their deletion.
func oldestTrash(im *metadata.Image) []*metadata.Topic {
	return slices.SortedFunc(im.Trash(), byDeletion)
}

func byDeletion(a, b *metadata.Topic) int {
	return cmp.Or(cmp.Compare(a.TrashedOffset, b.TrashedOffset), slices.Compare(a.ID[:], b.ID[:]))
}

// expiredTrash returns the topics whose time in the trash is over, oldest first.
func expiredTrash(im *metadata.Image, delay time.Duration, nowMs int64) []*metadata.Topic {
	var expired []*metadata.Topic
	for t := range im.Trash() {
		if delay == 0 || nowMs-t.TrashedMs >= delay.Milliseconds() {
			expired = append(expired, t)
		}
	}
	slices.SortFunc(expired, byDeletion)
	return expired
}

// freeDisks permanently deletes the topics whose space is needed, and returns their number.
func (c *Controller) freeDisks(ctx context.Context) (int, error) {
	im := c.log.Image()
	return c.destroyTrash(ctx, crowdedTrash(im, c.readDisks(ctx, im), true))
}

// runTrash deletes topics in the trash permanently, while this node is the controller.
func (c *Controller) runTrash(ctx context.Context) {
	tick := pause.NewTicker(trashEvery)
	defer tick.Stop()
	var looked time.Time // when the disks were last compared
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		im := c.log.Image()
		if !c.leads.Load() || im.TrashSize().Topics == 0 {
			continue
		}
		n, err := c.destroyTrash(ctx, expiredTrash(im, c.topics.trashDelay(im), c.expiryMs()))
		c.report(n, err, "topics in the trash deleted permanently", "cannot delete topics in the trash permanently")
		if time.Since(looked) >= trashDisksEvery {
			looked = time.Now()
			n, err := c.freeDisks(ctx)
			c.report(n, err, "topics in the trash deleted permanently, because a disk is nearly full", "cannot free space by deleting topics in the trash")
		}
	}
}

// destroyTrash permanently deletes the given topics unless they were restored in the meantime, and returns their number.
func (c *Controller) destroyTrash(ctx context.Context, topics []*metadata.Topic) (n int, err error) {
	for some := range slices.Chunk(topics, trashBatch) {
		done := 0
		err := c.propose(ctx, "delete topics in the trash", func(d *draft) error {
			done = 0
			for _, was := range some {
				t := d.image().TopicByID(was.ID)
				if t == nil || !t.InTrash() || t.TrashedOffset != was.TrashedOffset {
					continue // restored, or deleted permanently by somebody else
				}
				if err := c.topics.destroy(d, t); err != nil {
					return err
				}
				done++
			}
			return nil
		})
		if err != nil {
			return n, err
		}
		n += done
	}
	return n, nil
}

// trashed returns the topic in the trash with the given id.
func trashed(im *metadata.Image, id uuid.UUID) (*metadata.Topic, error) {
	if t := im.TopicByID(id); t != nil && t.InTrash() {
		return t, nil
	}
	return nil, refuse(ErrUnknownTopicID, "No topic with id %s is in the trash.", id)
}

// inTrashNote returns a note to add to a message about a topic in the trash.
func inTrashNote(t *metadata.Topic) string {
	if t.InTrash() {
		return ", which was deleted and can be restored"
	}
	return ""
}
