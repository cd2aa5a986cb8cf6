package catalog

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Inventory is what the sweep (S9) and a claim (S6) need to know about the backups of a cluster.
type Inventory struct {
	Store   objstore.Store
	Cluster string
}

// Folders returns the folder of the descriptors, and that of the parts.
func (v Inventory) Folders() []string {
	return []string{IndexFolder(v.Cluster), PartsFolder(v.Cluster)}
}

// Garbage returns a test for the objects that a sweep with this image may delete; see ParseName.
func (v Inventory) Garbage(im *metadata.Image) func(name string) bool {
	kept := make(map[ID]bool, len(im.Backups()))
	for _, b := range im.Backups() {
		kept[IDOf(b)] = true
	}
	return func(name string) bool {
		id, _, ok := ParseName(v.Cluster, name)
		return ok && !kept[id] && id.Number < im.NextBackupNumber()
	}
}

// Heads calls visit for each head of a committed backup.
func (v Inventory) Heads(ctx context.Context, b *metadata.Backup, visit func(topic uuid.UUID, partition int32, h *metadata.Head)) error {
	d, err := ReadCommitted(ctx, v.Store, v.Cluster, IDOf(b))
	if err != nil {
		return err
	}
	return v.heads(ctx, d, visit)
}

func (v Inventory) heads(ctx context.Context, d *Descriptor, visit func(uuid.UUID, int32, *metadata.Head)) error {
	for h, err := range d.ReadHeads(ctx, v.Store) {
		if err != nil {
			return err
		}
		if h.Head != nil {
			visit(h.Topic, h.Partition, h.Head)
		}
	}
	return nil
}

// Stored returns the backups in the index that a sweep can read, by number, which two of them may share. unreadable counts the others, and
// last is the highest number of any attempt.
func (v Inventory) Stored(ctx context.Context) (backups []metadata.Backup, unreadable int, last int64, err error) {
	listed, err := List(ctx, v.Store, v.Cluster)
	if err != nil {
		return nil, 0, 0, err
	}
	for _, e := range listed {
		d, err := ReadCommitted(ctx, v.Store, v.Cluster, e.ID)
		if err == nil {
			err = v.heads(ctx, d, func(uuid.UUID, int32, *metadata.Head) {})
		}
		if Lost(err) {
			unreadable++
			continue
		} else if err != nil {
			return nil, 0, 0, err
		}
		b := d.Backup()
		b.KeptUntilMs = e.KeptUntilMs
		backups = append(backups, b)
	}
	last, err = LastNumber(ctx, v.Store, v.Cluster)
	return backups, unreadable, last, err
}
