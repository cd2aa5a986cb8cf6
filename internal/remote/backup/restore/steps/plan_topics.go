package steps

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/uuid"
)

// MakeTopicPlan is MakePlan for a restore of topics. s is the cluster's own store.
func MakeTopicPlan(ctx context.Context, s objstore.Store, here Here, sel Selection) (*Plan, error) {
	p, im := &Plan{}, here.Controller.Image()
	v, err := p.selectTopics(ctx, s, here, sel)
	if err != nil || v == nil || len(p.Obstacles) > 0 {
		return p, err
	}
	if damage := here.Damage(p.Backup.ID); damage != "" {
		p.warnOfDamage(v, damage)
	}
	p.compareTopics(im, v, here)
	if p.checkUntil(im, v); len(p.Obstacles) > 0 {
		return p, nil
	}
	logs, err := p.planRecords(ctx, s, here, v)
	if err != nil || len(p.Obstacles) > 0 {
		return p, err
	}
	var untiered []string
	for i := range v.topics {
		t := &v.topics[i]
		p.Only = append(p.Only, describeTopic(t, logs))
		if here.EnforcesACLs {
			p.nameNewUsers(&p.Only[i], &authz.Authorizer{OpenWithoutACL: here.OpenWithoutACL}, v.image, im)
		}
		if slices.ContainsFunc(t.Heads, func(h metadata.HeadChange) bool { return h.Tiered && !p.Restore.KeepsTiered(&h) }) {
			untiered = append(untiered, t.As)
		}
	}
	p.warnOf(untiered, "Tiered records are downloaded to the disks: %s.")
	for range v.image.ACLs() {
		if !here.EnforcesACLs {
			p.warn("The backup has ACLs, but this cluster does not enforce any: every client can read the restored records.")
		}
		break
	}
	return p, p.planSeeks(ctx, s)
}

// checkUntil refuses to cut compacted topics: compaction has removed the values that their keys had at that time.
func (p *Plan) checkUntil(im *metadata.Image, v *saved) {
	if p.Restore.UntilMs == 0 {
		return
	}
	var compacted []string
	for _, t := range v.topics {
		if strings.Contains(t.Effective[config.CleanupPolicy], "compact") {
			compacted = append(compacted, t.Topic.Name)
		}
	}
	if len(compacted) == 0 {
		if p.Restore.UntilMs > p.Restore.TakenMs {
			p.warn("The backup is older than --until, so it may lack records from before that time.")
		}
		p.warn("One record with a wrong clock can cut a partition early, and a transaction over several partitions may return in part.")
		return
	}
	p.refuse("Compacted topics cannot be cut at a time: %s.", some(compacted))
	for _, b := range slices.Backward(byAge(im)) {
		if b.TimestampMs <= p.Restore.UntilMs {
			p.refuse("The last backup before that time is %d; restore that one without --until.", b.Number)
			return
		}
	}
	p.refuse("No backup is older than that time.")
}

func describeTopic(t *controller.BackupTopic, logs map[metadata.SavedPartition]*plannedLog) chronikapi.RestoredTopic {
	d := chronikapi.RestoredTopic{Name: t.Topic.Name, As: t.As}
	for n := range int32(len(t.Topic.Partitions)) {
		r := chronikapi.RestoredPartition{Partition: n}
		if l := logs[metadata.SavedPartition{TopicID: t.Topic.ID, Partition: n}]; l != nil {
			r.Start, r.End, r.SavedEnd = l.start(), l.StoredEnd(), max(l.From.End, l.From.LogStart)
		}
		d.Partitions = append(d.Partitions, r)
	}
	return d
}

// nameNewUsers lists who gains access to a topic. It compares with the ACLs of the former name in
// the backup, and with those of today: a permission may have been withdrawn since.
func (p *Plan) nameNewUsers(t *chronikapi.RestoredTopic, a *authz.Authorizer, saved, now *metadata.Image) {
	topic := authz.NamedTopic{Image: now, Name: t.As}
	former := []authz.NamedTopic{{Image: saved, Name: t.Name}, {Image: now, Name: t.Name}}
	t.NewReaders = a.Gained(metadata.OpRead, topic, former...)
	if writers := a.Gained(metadata.OpWrite, topic, former...); len(writers) > 0 {
		p.warn("These may write to %s, but cannot write to %s today or could not in the backup: %s.", t.As, t.Name, some(writers))
	}
}

// planSeeks lists the saved offsets of groups in the topics, within the offsets that return.
func (p *Plan) planSeeks(ctx context.Context, s objstore.Store) error {
	topics := map[uuid.UUID]chronikapi.RestoredTopic{}
	for i, t := range p.Restore.Only {
		topics[t.ID] = p.Only[i]
	}
	for g, err := range p.Backup.ReadGroups(ctx, s) {
		if unreadable(err) {
			p.warn("The saved offsets of some groups cannot be read: %v.", err)
			return nil
		} else if err != nil {
			return err
		}
		for _, o := range g.Offsets {
			t := topics[o.Topic]
			if o.Offset < 0 || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) {
				continue
			}
			if len(p.Seeks) == chronikapi.MaxRestoreSeeks {
				p.warn("The plan has only the first %d saved offsets of groups.", len(p.Seeks))
				return nil
			}
			r := t.Partitions[o.Partition]
			p.Seeks = append(p.Seeks, chronikapi.RestoreSeek{Group: g.ID, Share: g.Share, Topic: t.As, Partition: o.Partition, Offset: max(min(o.Offset, r.End), r.Start)})
		}
	}
	return nil
}

// warnOfDamage passes on what is known about the backup. That text has the id of a topic that was deleted.
func (p *Plan) warnOfDamage(v *saved, damage string) {
	where := ", perhaps in other topics"
	for _, t := range v.topics {
		named := " of " + t.Topic.Name + "-"
		for _, prefix := range []string{" of ", " of ~"} { // the name in the trash is "~" and the id
			damage = strings.Replace(damage, prefix+t.Topic.ID.String()+"-", named, 1)
		}
		if regexp.MustCompile(regexp.QuoteMeta(named) + `\d+, in `).MatchString(damage) {
			where = ""
		}
	}
	p.warn("The backup is known to be damaged%s: %s. See: chronikctl backup verify %d", where, damage, p.Restore.Backup)
}
