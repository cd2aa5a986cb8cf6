package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/uuid"
)

const unaffected = "later backups do not need it"

// repair keeps the damage of a partition out of later backups, if it can, and says how in each of found.
func (t *term) repair(ctx context.Context, topic uuid.UUID, partition int32, damaged *metadata.Head, found []damage, readAll bool) {
	im := t.Image()
	_, p := im.Partition(topic, partition)
	head := im.Head(topic, partition)
	current, err := found, error(nil) // the damage of head
	if p == nil || head == nil {
		current = nil
	} else if *head != *damaged {
		current, err = damageOf(ctx, t.o.Store, object.Folder{Cluster: im.Cluster().ID, Topic: topic, Partition: partition}, head, readAll)
	}
	var onDisk int64
	var refusal error
	unmarked := t.mark(ctx, im, slices.Concat(slices.DeleteFunc(slices.Clone(found), func(d damage) bool { // or only this term would know of older backups
		return slices.ContainsFunc(current, func(c damage) bool { return c.Object == d.Object })
	}), current))
	if len(current) > 0 {
		onDisk, refusal = t.again(ctx, t.Image(), topic, partition, head, current) // any later leader sees the mark
	}
	for i := range found {
		d := &found[i]
		shared := slices.ContainsFunc(current, func(c damage) bool { // a lost manifest or page hides its chunks
			return c.Object == d.Object || c.First <= d.First && d.First < c.End
		})
		switch {
		case err != nil:
			d.Repair = fmt.Sprintf("cannot tell whether later backups need it: %v", err)
		case len(current) < maxDamage && !shared:
			d.Repair = unaffected
		case refusal != nil:
			d.Repair = fmt.Sprintf("cannot upload the partition again: %v", refusal)
		case d.First < onDisk:
			d.Repair = fmt.Sprintf("cannot upload it again: the records below offset %d are no longer on disk", onDisk)
		case unmarked != nil && head.Tiered:
			d.Repair = fmt.Sprintf("it is being uploaded again, but another leader would not know; verify again: %v", unmarked)
		default:
			d.Repair = chronikapi.RepairedByNextBackup
		}
	}
}

// mark records damage that no listing shows. Later checks then find it again (S18), and later leaders of a tiered partition keep its records
// on disk (S3).
func (t *term) mark(ctx context.Context, im *metadata.Image, found []damage) error {
	owned := false
	for _, d := range slices.Backward(found) {
		f, id, kind, _ := object.ParseName(d.Object)
		if kind != object.KindChunk || d.Problem == problemMissing || strings.HasSuffix(d.Problem, problemMarked) {
			continue
		}
		if !owned {
			if _, err := t.o.Owner.Advance(ctx, im.Offset()); err != nil { // S6
				return err
			}
			owned = true
		}
		if err := t.o.Store.Put(ctx, f.Name(id, object.KindDamaged), []byte("A verification has found the chunk with this name damaged.\n")); err != nil {
			return err
		}
	}
	return nil
}

// again asks the leader of a partition to replace the damage of its head; see Uploads.Again.
func (t *term) again(ctx context.Context, im *metadata.Image, id uuid.UUID, partition int32, head *metadata.Head, found []damage) (onDisk int64, err error) {
	topic, p := im.Partition(id, partition)
	switch {
	case p == nil:
		return 0, errors.New("its topic is deleted")
	case im.StorePolicy(topic, config.Layers{}).Frozen:
		return 0, errors.New("its topic has remote.log.copy.disable=true")
	case p.Leader == metadata.NoLeader:
		return 0, errors.New("the partition has no leader")
	}
	var last int64
	for _, d := range found {
		last = max(last, d.First)
	}
	if len(found) == maxDamage { // there may be more
		last = head.End
	}
	return t.o.Nodes.Again(ctx, p.Leader, steps.Partition{Topic: id, Index: partition, Epoch: p.LeaderEpoch}, head.Sequence, last)
}

// Unrepaired is damage that a verification has found, and that no upload replaces. The zero value stands for none.
type Unrepaired struct {
	Backup int64
	// Text describes the first object, and counts the others.
	Text string
	// ReadAll is set if only a verification that reads every byte can tell that the damage is gone.
	ReadAll bool
}

// after returns what is unrepaired after the verification of a backup.
func (u Unrepaired) after(backup int64, readAll bool, r verified) Unrepaired {
	left := slices.DeleteFunc(slices.Clone(r.Damage), func(d damage) bool {
		return d.Repair == unaffected || d.Repair == chronikapi.RepairedByNextBackup
	})
	switch {
	case backup < u.Backup || u.ReadAll && !readAll:
		return u
	case r.Damaged == 0:
		return Unrepaired{}
	case len(left) == 0:
		return u
	}
	return Unrepaired{Backup: backup, Text: describeDamage(left),
		ReadAll: readAll && slices.ContainsFunc(left, func(d damage) bool { return d.Problem != problemMissing })}
}

// describeDamage describes the first object, and counts the others. It returns "" for none.
func describeDamage(all []damage) string {
	if len(all) == 0 {
		return ""
	}
	d := all[0]
	text := fmt.Sprintf("%s: %s", d.Object, d.Problem)
	if d.Topic != "" && d.End > d.First {
		text = fmt.Sprintf("offsets %d to %d of %s-%d, in %s", d.First, d.End-1, d.Topic, d.Partition, text)
	}
	if len(all) > 1 {
		text += fmt.Sprintf("; and %d more", len(all)-1)
	}
	return text
}
