package steps

import (
	"context"
	"fmt"
	"maps"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

// saved is what a backup has besides records and offsets. It is about as large as an image.
type saved struct {
	image            *metadata.Image
	topics           []controller.BackupTopic // by name
	excluded, frozen []string
}

func readSaved(ctx context.Context, s objstore.Store, d *catalog.Descriptor) (*saved, error) {
	im, err := d.Image(ctx, s)
	if err != nil {
		return nil, err
	}
	v, index := &saved{image: im}, map[uuid.UUID]int{}
	for t, err := range d.ReadTopics(ctx, s) {
		if err != nil {
			return nil, err
		}
		old := im.ClientTopicByID(t.ID)
		if _, twice := index[t.ID]; twice || old == nil || old.Internal || len(old.Partitions) == 0 {
			return nil, fmt.Errorf("%w: the image of the backup does not match its topic %q", catalog.ErrDamaged, t.Name)
		}
		index[t.ID] = len(v.topics)
		v.topics = append(v.topics, controller.BackupTopic{Topic: old, Own: im.Config(metadata.ResourceTopic, old.Name), Effective: t.Settings})
		if t.Excluded {
			v.excluded = append(v.excluded, old.Name)
		} else if t.Frozen {
			v.frozen = append(v.frozen, old.Name)
		}
	}
	for h, err := range d.ReadHeads(ctx, s) {
		if err != nil {
			return nil, err
		}
		i, ok := index[h.Topic]
		if !ok || v.topics[i].Topic.Partition(h.Partition) == nil {
			return nil, fmt.Errorf("%w: the backup has a head of the unknown partition %s-%d", catalog.ErrDamaged, h.Topic, h.Partition)
		}
		if t := &v.topics[i]; h.Head != nil {
			t.Heads = append(t.Heads, sourceOf(&h, t.Effective[config.RemoteStorageEnable] == "true"))
		}
	}
	return v, nil
}

// sourceOf returns what the leader of a partition needs of its saved head. A log whose tiering was being turned off is downloaded.
func sourceOf(saved *catalog.Head, tiering bool) metadata.HeadChange {
	h := saved.Head
	return metadata.HeadChange{TopicID: saved.Topic, Partition: saved.Partition, LeaderEpoch: h.Manifest.Epoch, Sequence: h.Manifest.Sequence,
		Manifest: h.Manifest, LogStart: h.LogStart, End: h.End, EndEpoch: h.EndEpoch, Tiered: h.Tiered && tiering, Bytes: h.Bytes, Spanning: h.Spanning}
}

// untier makes a topic return with its logs on the disks, and without the settings of tiering. Its effective cleanup policy stays.
func untier(t *controller.BackupTopic) {
	t.Own, t.Effective = maps.Clone(t.Own), maps.Clone(t.Effective)
	for _, name := range []string{config.RemoteStorageEnable, config.LocalRetentionMs, config.LocalRetentionBytes} {
		delete(t.Own, name)
		delete(t.Effective, name)
	}
	for i := range t.Heads {
		t.Heads[i].Tiered = false
	}
}

func (v *saved) partitions() (n int) {
	for i := range v.topics {
		n += len(v.topics[i].Topic.Partitions)
	}
	return n
}
