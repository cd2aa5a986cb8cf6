package steps

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Selection is what a user asks of a restore of topics.
type Selection struct {
	// Backup is one of the cluster's own, or nil for the newest that has all the topics.
	Backup *metadata.Backup
	// Topics are distinct names in the backup. As is empty, or the new name of the only one.
	Topics   []string
	As       string
	UntilMs  int64
	Untiered bool
}

// selectTopics chooses the backup, sets p.Restore, and adds the obstacles to its start. It returns what the backup has of the topics, in
// the order of p.Restore.Only, or nil if there is no such backup.
func (p *Plan) selectTopics(ctx context.Context, s objstore.Store, here Here, sel Selection) (*saved, error) {
	im := here.Controller.Image()
	only, err := p.chooseOwn(ctx, s, im, sel)
	if err != nil || only == nil {
		return nil, err
	}
	d := p.Backup
	v, err := readSaved(ctx, s, d)
	if err == nil {
		err = v.keepOnly(only, sel.Untiered)
	}
	if unreadable(err) {
		p.refuse("Backup %d cannot be read: %v. Give the number of an earlier one.", d.ID.Number, err)
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	p.Restore = metadata.Restore{From: s.String(), Cluster: p.Folder, Backup: d.ID.Number, Random: d.ID.Random, TakenMs: d.Time.UnixMilli(),
		Topics: int32(len(only)), Partitions: int32(v.partitions()), Only: only, UntilMs: sel.UntilMs, Untiered: sel.Untiered}
	for i := range v.topics {
		for _, h := range v.topics[i].Heads {
			p.Restore.Bytes += h.Bytes
		}
	}
	if err := here.Controller.CheckTopicRestore(im, &p.Restore); err != nil {
		p.refuse("%s", err)
	}
	if !d.Complete {
		p.warn("The backup is incomplete, so partitions may have an older state. See: chronikctl backup list %d", d.ID.Number)
	}
	for _, want := range only {
		if t := im.TopicByID(want.ID); t != nil && t.InTrash() {
			p.warn("The trash still has %s, perhaps with newer records than the backup. See: chronikctl topic list --trash", want.Former)
		}
	}
	return v, p.warnOfRecreation(ctx, s, im)
}

// chooseOwn finds the backup with the selected topics, and returns them. It returns nil after it has added an obstacle.
func (c *Choice) chooseOwn(ctx context.Context, s objstore.Store, im *metadata.Image, sel Selection) ([]metadata.RestoredTopic, error) {
	all := byAge(im)
	if sel.Backup != nil {
		all = []*metadata.Backup{sel.Backup}
	}
	for _, b := range slices.Backward(all[max(len(all)-maxOlder, 0):]) {
		d, ids, err := topicsIn(ctx, s, im, b, sel.Topics)
		switch {
		case unreadable(err): // an older one would silently have fewer records
			c.refuse("Backup %d cannot be read: %v. Give the number of an earlier one.", b.Number, err)
			return nil, nil
		case err != nil:
			return nil, err
		case len(ids) == len(sel.Topics):
			var only []metadata.RestoredTopic
			for _, name := range sel.Topics {
				only = append(only, metadata.RestoredTopic{ID: ids[name], Name: cmp.Or(sel.As, name), Former: name})
			}
			c.Folder, c.Backup = object.ClusterName(im.Cluster().ID), d
			return only, nil
		case sel.Backup != nil:
			missing := slices.DeleteFunc(slices.Clone(sel.Topics), func(name string) bool { return !ids[name].IsZero() })
			c.refuse("Backup %d does not have %s. See: chronikctl backup list %d", b.Number, some(missing), b.Number)
			return nil, nil
		}
	}
	if len(all) > maxOlder {
		c.refuse("None of the newest %d backups has %s. Give the number of an earlier one.", maxOlder, some(sel.Topics))
	} else {
		c.refuse("No backup of this cluster has %s. For the topics of one, add its number to: chronikctl backup list", some(sel.Topics))
	}
	return nil, nil
}

// byAge returns the cluster's backups, oldest first. Numbers that a claim has given say nothing about age.
func byAge(im *metadata.Image) []*metadata.Backup {
	all := slices.Clone(im.Backups())
	if slices.ContainsFunc(all, func(b *metadata.Backup) bool { return b.StoredAs != 0 }) {
		slices.SortStableFunc(all, func(a, b *metadata.Backup) int { return cmp.Compare(a.TimestampMs, b.TimestampMs) })
	}
	return all
}

// topicsIn returns the ids of those named topics whose records are in one of the cluster's backups.
func topicsIn(ctx context.Context, s objstore.Store, im *metadata.Image, b *metadata.Backup, names []string) (*catalog.Descriptor, map[string]uuid.UUID, error) {
	d, err := catalog.ReadCommitted(ctx, s, im.Cluster().ID, catalog.IDOf(b))
	if err != nil {
		return nil, nil, err
	}
	ids := map[string]uuid.UUID{}
	for t, err := range d.ReadTopics(ctx, s) {
		if err != nil {
			return nil, nil, err
		}
		if !t.Excluded && slices.Contains(names, t.Name) {
			ids[t.Name] = t.ID
		}
	}
	return d, ids, nil
}

// warnOfRecreation names the topics that are other ones in the oldest backup. The user may want their records, and not the successor's.
func (p *Plan) warnOfRecreation(ctx context.Context, s objstore.Store, im *metadata.Image) error {
	var names, recreated []string
	for _, t := range p.Restore.Only {
		names = append(names, t.Former)
	}
	oldest := byAge(im)[0]
	_, ids, err := topicsIn(ctx, s, im, oldest, names)
	if unreadable(err) {
		p.warn("The oldest backup, %d, cannot be read, so it is unknown whether earlier topics had these names: %v.", oldest.Number, err)
		return nil
	}
	for _, t := range p.Restore.Only {
		if id, ok := ids[t.Former]; ok && id != t.ID {
			recreated = append(recreated, t.Former)
		}
	}
	if len(recreated) > 0 {
		p.warn("Deleted and created again since backup %d: %s. For the records from before that, give the number of a backup that has them, such as %d.", oldest.Number, some(recreated), oldest.Number)
	}
	return err
}

// keepOnly drops all topics but those of a restore of topics, and gives these their new names.
func (v *saved) keepOnly(only []metadata.RestoredTopic, untiered bool) error {
	var kept []controller.BackupTopic
	var frozen []string
	for _, want := range only {
		i := slices.IndexFunc(v.topics, func(t controller.BackupTopic) bool { return t.Topic.ID == want.ID })
		if i < 0 {
			return fmt.Errorf("%w: the backup lacks topic %q", catalog.ErrDamaged, want.Former)
		}
		v.topics[i].As = want.Name
		if untiered {
			untier(&v.topics[i])
		}
		if kept = append(kept, v.topics[i]); slices.Contains(v.frozen, want.Former) {
			frozen = append(frozen, want.Former)
		}
	}
	v.topics, v.excluded, v.frozen = kept, nil, frozen
	return nil
}
