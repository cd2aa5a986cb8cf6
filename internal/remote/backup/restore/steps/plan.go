package steps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// namesShown is how many names a sentence lists.
const namesShown = 5

// Here is the cluster that a plan is for.
type Here struct {
	Controller *controller.Restores
	// FreeBytes is the disk space that the restore may use on each node that has answered.
	FreeBytes                    []int64
	EnforcesACLs, OpenWithoutACL bool
	// SkipMissing is that of the request.
	SkipMissing bool
	// Parallel is that of Filling. Only cuts and SkipMissing need it.
	Parallel func(n int, task func(i int))
	// Damage describes what checks have found in one of the cluster's own backups, or returns "". Only a plan of topics needs it.
	Damage func(catalog.ID) string
}

// Plan is what a restore would do. Restore is set if the backup is readable.
type Plan struct {
	Choice
	Restore metadata.Restore
	// Only, Losses and Seeks are those of the response.
	Only   []chronikapi.RestoredTopic
	Losses []chronikapi.RestoreLoss
	Seeks  []chronikapi.RestoreSeek
}

// MakePlan chooses a backup as Choose does, and says what stands in the way and what will differ. It changes nothing.
func MakePlan(ctx context.Context, s objstore.Store, here Here, cluster string, named catalog.Selector) (*Plan, error) {
	im := here.Controller.Image()
	self := im.Cluster().ID
	if own := im.Store(); own != nil && own.URL != s.String() { // in another store, this id is that of a lost cluster
		self = ""
	}
	c, err := Choose(ctx, s, self, cluster, named)
	if err != nil {
		return nil, err
	}
	p, d := &Plan{Choice: *c}, c.Backup
	if d == nil {
		return p, nil
	}
	v, err := readSaved(ctx, s, d)
	if unreadable(err) {
		p.refuse("Backup %d of cluster %s cannot be read: %v. Give the number of an earlier one.", d.ID.Number, p.Folder, err)
		return p, nil
	} else if err != nil {
		return nil, err
	}
	p.Restore = metadata.Restore{From: s.String(), Cluster: p.Folder, Backup: d.ID.Number, Random: d.ID.Random, TakenMs: d.Time.UnixMilli(),
		Topics: int32(len(v.topics)), Partitions: int32(v.partitions()), Groups: int32(d.Groups), Bytes: d.Bytes,
		FirstProducerID: v.image.NextProducerID() + metadata.RestoreProducerGap}
	if err := here.Controller.CheckRestore(im, v.partitions()); err != nil {
		p.refuse("%s", err)
	}
	for _, err := range d.ReadGroups(ctx, s) {
		if unreadable(err) {
			p.warn("Offsets of groups cannot be read, so the restore can end only with --skip-missing: %v.", err)
		} else if err != nil {
			return nil, err
		}
	}
	p.compareTopics(im, v, here)
	if _, err := p.planRecords(ctx, s, here, v); err != nil {
		return nil, err
	}
	p.compareAccess(im, v.image, here.EnforcesACLs)
	p.compareSettings(im, v.image)
	p.warn("A committed transaction may return in part, even within one partition.")
	p.warn("Positions saved outside groups (Flink, Streams' local state, Connect's source offsets) may be ahead of the data, and need resetting.")
	return p, nil
}

func (p *Plan) compareTopics(im *metadata.Image, v *saved, here Here) {
	var fewer, belowMinISR, refused, skipped, mirrored []string
	for i := range v.topics {
		t := &v.topics[i]
		name := t.Topic.Name
		r, err := here.Controller.PlanRestoredTopic(im, t)
		if err != nil {
			if t.As != "" || im.ClientTopic(name) == nil { // or the obstacle is that the cluster is not empty
				refused = append(refused, fmt.Sprintf("%s (%v)", name, err))
			}
			continue
		}
		had := len(t.Topic.Partitions[0].TargetReplicas())
		if r.Replicas < had {
			fewer = append(fewer, fmt.Sprintf("%s (%d of %d)", name, r.Replicas, had))
		}
		if minISR := v.image.MinISR(name, had); r.Replicas < minISR {
			belowMinISR = append(belowMinISR, fmt.Sprintf("%s (%d)", name, minISR))
		}
		for _, s := range r.Skipped {
			skipped = append(skipped, fmt.Sprintf("%s of %s (%s)", s.Name, name, s.Reason))
		}
		if t.Topic.ReadOnly() && t.As == "" {
			mirrored = append(mirrored, name)
		}
	}
	if len(refused) > 0 {
		p.refuse("This cluster refuses topics: %s.", some(refused))
	}
	p.warnOf(fewer, "There are too few nodes, so topics get fewer replicas: %s.")
	p.warnOf(belowMinISR, "Topics will acknowledge records with fewer replicas than their min.insync.replicas: %s.")
	p.warnOf(skipped, "This release refuses settings, which are left out: %s.")
	p.warnOf(v.excluded, "Topics with backup.enable=false return empty: %s.")
	p.warnOf(v.frozen, "Topics with remote.log.copy.disable=true return as they were when copying stopped: %s.")
	p.warnOf(mirrored, "Mirrors do not return, and their topics fail over and become writable: %s.")
}

func (p *Plan) compareAccess(im, old *metadata.Image, enforces bool) {
	var existing []string
	for u := range old.Users() {
		if im.User(u.Name) != nil {
			existing = append(existing, u.Name)
		}
	}
	p.warnOf(existing, "Users that exist here keep their current passwords: %s.")
	for range old.ACLs() {
		if !enforces {
			p.warn("The ACLs return, but this cluster does not enforce them: every client can read the restored records.")
		}
		break
	}
}

// compareSettings names the settings of the old cluster and its nodes that differ here. The effective ones of topics return with these.
func (p *Plan) compareSettings(im, old *metadata.Image) {
	differing := map[string]bool{}
	for r, values := range old.Configs() {
		for name, value := range values {
			if r.Type == metadata.ResourceBroker && im.Config(r.Type, r.Name)[name] != value && name != config.MinInsyncReplicas {
				differing[name] = true
			}
		}
	}
	p.warnOf(slices.Sorted(maps.Keys(differing)), "Settings of the cluster and its nodes do not return: %s.")
}

func (p *Plan) warnOf(names []string, format string) {
	if len(names) > 0 {
		p.warn(format, some(names))
	}
}

func some(names []string) string { return someOf(names, len(names)) }

// someOf lists the first names of a total.
func someOf(names []string, total int) string {
	shown := names[:min(len(names), namesShown)]
	if total > len(shown) {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), total-len(shown))
	}
	return strings.Join(shown, ", ")
}
