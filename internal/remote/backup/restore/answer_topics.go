package restore

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// selectionOf checks a request for a restore of topics.
func selectionOf(im *metadata.Image, req *chronikapi.RestoreBackupRequest) (sel steps.Selection, err error) {
	if err := controller.CheckTopicsRestorable(im); err != nil {
		return sel, err
	}
	sel = steps.Selection{Topics: namesOf(req), As: req.As, UntilMs: req.UntilMs, Untiered: req.Untiered}
	switch n := len(sel.Topics); {
	case req.From != "" && req.From != im.Store().URL, req.Cluster != "" && object.ClusterName(req.Cluster) != object.ClusterName(im.Cluster().ID):
		return sel, refuse("Topics are restored only from this cluster's own backups.")
	case n == 0 || n > chronikapi.MaxRestoreTopics:
		return sel, refuse("A restore of topics needs 1 to %d names.", chronikapi.MaxRestoreTopics)
	case n > 1 && req.As != "":
		return sel, refuse("Only a single topic can get another name.")
	case req.UntilMs < 0:
		return sel, refuse("The time is before 1970.")
	}
	for _, name := range sel.Topics {
		if err := metadata.CheckTopicName(name); err != nil {
			return sel, refuse("%s", err)
		}
	}
	if named := selectorOf(req); !named.IsZero() {
		sel.Backup, err = backup.Find(im, named)
	}
	return sel, err
}

func namesOf(req *chronikapi.RestoreBackupRequest) []string {
	return slices.Compact(slices.Sorted(slices.Values(req.Topics)))
}

// startTopics begins a restore of topics.
func (d *Director) startTopics(ctx context.Context, req *chronikapi.RestoreBackupRequest) error {
	if selectorOf(req).IsZero() {
		return refuse("A restore begins only with the backup that its plan has named.")
	}
	same := func(t metadata.RestoredTopic, name string) bool {
		return t.Former == name && t.Name == cmp.Or(req.As, name)
	}
	if r := d.o.Controller.Image().Restore(); r != nil && !r.Whole() && r.Phase != metadata.RestoreCancelling && selectorOf(req).Selects(backupOf(r)) &&
		r.UntilMs == req.UntilMs && r.Untiered == req.Untiered && slices.EqualFunc(r.Only, namesOf(req), same) {
		return nil // the answer to an earlier request was lost
	}
	return d.startPlanned(ctx, req)
}

// startPlanned plans again, and begins the restore unless there are obstacles.
func (d *Director) startPlanned(ctx context.Context, req *chronikapi.RestoreBackupRequest) error {
	p, err := d.plan(ctx, req)
	if err != nil {
		return err
	}
	if len(p.Obstacles) > 0 {
		return refuse("%s", strings.Join(p.Obstacles, " "))
	}
	return d.o.Controller.StartRestore(ctx, p.Restore)
}
