package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
)

func refuse(format string, args ...any) error {
	return &controller.Refusal{Reason: controller.ErrRestoreRefused, Message: fmt.Sprintf(format, args...)}
}

// Answer handles the request of a tool.
func (d *Director) Answer(ctx context.Context, req *chronikapi.RestoreBackupRequest) (*chronikapi.RestoreBackupResponse, error) {
	_, err := d.Current()
	if err != nil {
		return nil, err
	}
	switch req.Action {
	case chronikapi.RestoreDescribe:
	case chronikapi.RestorePlan, chronikapi.RestorePlanTopics:
		p, err := d.plan(ctx, req)
		if err != nil {
			return nil, err
		}
		return describePlan(p), nil
	case chronikapi.RestoreStart:
		err = d.start(ctx, req)
	case chronikapi.RestoreResume:
		err = d.o.Controller.ResumeRestore(ctx, req.Cluster, req.Backup, req.SkipMissing)
	case chronikapi.RestoreCancel:
		err = d.o.Controller.CancelRestore(ctx, req.Cluster, req.Backup)
	case chronikapi.RestoreStartTopics:
		err = d.startTopics(ctx, req)
	case chronikapi.RestoreResumeTopics:
		err = d.o.Controller.ResumeTopicRestore(ctx, req.RestoreID, req.SkipMissing)
	case chronikapi.RestoreCancelTopics:
		err = d.o.Controller.CancelTopicRestore(ctx, req.RestoreID)
	default:
		err = refuse("%.64q is not an action of a restore.", req.Action)
	}
	if err != nil {
		return nil, err
	}
	return d.describe(ctx, req), nil
}

func (d *Director) plan(ctx context.Context, req *chronikapi.RestoreBackupRequest) (*steps.Plan, error) {
	im := d.o.Controller.Image()
	if err := d.o.SetupError(); err != nil && im.Store() == nil {
		return nil, refuse("Cannot set up this cluster's store: %v.", err)
	}
	if err := controller.CheckRestorable(im); err != nil {
		return nil, err
	}
	var sel steps.Selection
	ofTopics := req.Action == chronikapi.RestorePlanTopics || req.Action == chronikapi.RestoreStartTopics
	if ofTopics {
		var err error
		if sel, err = selectionOf(im, req); err != nil {
			return nil, err
		}
	}
	s, err := d.o.Open(cmp.Or(req.From, im.Store().URL))
	if err != nil {
		return nil, refuse("Cannot open the store: %v.", err)
	}
	select {
	case d.planning <- struct{}{}:
		defer func() { <-d.planning }()
	case <-ctx.Done():
		return nil, refuse("Another restore is being planned. Try again.")
	}
	here := steps.Here{Controller: d.o.Controller, EnforcesACLs: d.o.EnforcesACLs(), SkipMissing: req.SkipMissing, Parallel: parallel, Damage: d.o.Damage}
	var p *steps.Plan
	if ofTopics {
		here.FreeBytes, here.OpenWithoutACL = d.o.Controller.SpareBytes(ctx), d.o.OpenWithoutACL()
		p, err = steps.MakeTopicPlan(ctx, s, here, sel)
	} else {
		here.FreeBytes = d.o.Controller.FreeBytes(ctx)
		p, err = steps.MakePlan(ctx, s, here, req.Cluster, selectorOf(req))
	}
	if err != nil {
		return nil, refuse("Node %d cannot read the backups in %s: %v.", d.o.Calls.NodeID, s, err)
	}
	return p, nil
}

func (d *Director) start(ctx context.Context, req *chronikapi.RestoreBackupRequest) error {
	if req.Cluster == "" || req.Backup == 0 {
		return refuse("A restore begins only with the cluster and the backup that its plan has named.")
	}
	if r := d.o.Controller.Image().Restore(); r != nil && r.Whole() && r.Cluster == req.Cluster && selectorOf(req).Selects(backupOf(r)) {
		return nil // the answer to an earlier request was lost
	}
	return d.startPlanned(ctx, req)
}

func selectorOf(req *chronikapi.RestoreBackupRequest) catalog.Selector {
	return catalog.Selector{Number: req.Backup, ID: req.BackupID}
}

func backupOf(r *metadata.Restore) catalog.ID { return catalog.ID{Number: r.Backup, Random: r.Random} }

func describeBackup(state string, r *metadata.Restore) *chronikapi.RestoreBackupResponse {
	resp := &chronikapi.RestoreBackupResponse{State: state, From: r.From, Cluster: r.Cluster, Backup: r.Backup, TakenMs: r.TakenMs,
		SkipMissing: r.SkipMissing, Topics: r.Topics, Partitions: r.Partitions, Groups: r.Groups, Bytes: r.Bytes, Phase: string(r.Phase), Warnings: r.Notes}
	if r.Backup != 0 {
		resp.BackupID = backupOf(r).String()
	}
	resp.RestoreID, resp.UntilMs = r.ID, r.UntilMs
	for _, t := range r.Only {
		resp.Only = append(resp.Only, chronikapi.RestoredTopic{Name: t.Former, As: t.Name})
	}
	return resp
}

func describePlan(p *steps.Plan) *chronikapi.RestoreBackupResponse {
	resp := describeBackup(chronikapi.RestorePlanned, &p.Restore)
	if resp.Obstacles = p.Obstacles; len(p.Obstacles) == 0 {
		resp.Warnings, resp.Only, resp.Losses, resp.Seeks = p.Warnings, p.Only, p.Losses, p.Seeks
	}
	for _, b := range p.Newest {
		resp.Choices = append(resp.Choices, chronikapi.RestoreChoice{Cluster: b.Cluster, Backup: b.ID.Number, TakenMs: b.Time.UnixMilli(), Topics: int32(b.Topics)})
	}
	return resp
}

// describe returns the state of the restore that runs, or of the last one.
func (d *Director) describe(ctx context.Context, req *chronikapi.RestoreBackupRequest) *chronikapi.RestoreBackupResponse {
	im := d.o.Controller.Image()
	r := im.LastRestore()
	if r == nil || r.Phase == metadata.RestoreCancelled {
		return &chronikapi.RestoreBackupResponse{State: chronikapi.RestoreNone}
	}
	resp, progress := describeBackup(chronikapi.RestoreRunning, r), im.RestoreProgress()
	if s, err := d.o.Open(cmp.Or(req.From, r.From)); err == nil && s.String() == r.From {
		resp.From = cmp.Or(req.From, r.From) // as the client spells it
	}
	resp.PartitionsDone, resp.BytesDone, resp.Failed, resp.Skipped = int32(progress.Filled), progress.FilledBytes, int32(progress.Failed), int32(progress.Skipped)
	resp.NoneTiered = progress.Failed > 0 && !restoresTiered(im)
	resp.Problems, resp.Losses = problems(im, progress)
	switch {
	case r.Phase == metadata.RestoreEnded:
		resp.State, resp.BytesDone = chronikapi.RestoreDone, r.Bytes
	case r.Phase == metadata.RestoreCancelling:
		resp.State = chronikapi.RestoreCancelling
	case r.Failure != "":
		resp.State, resp.Obstacles = chronikapi.RestoreFailed, []string{r.Failure}
	case r.Phase != metadata.RestoreTopics && progress.Failed > 0 && progress.Filling == 0:
		resp.State = chronikapi.RestoreFailed
	default:
		leaders := d.o.Calls.activity(ctx, im)
		d.mu.Lock()
		resp.BytesDone, resp.Waiting = min(resp.BytesDone+leaders.Bytes, r.Bytes), cmp.Or(d.waiting, leaders.Waiting)
		d.mu.Unlock()
		if resp.Waiting == "" && progress.Leaderless > 0 {
			resp.Waiting = fmt.Sprintf("partitions without a leader: %d", progress.Leaderless)
		}
	}
	return resp
}

// problems returns the first partitions that have failed or skipped, and the first gaps.
func problems(im *metadata.Image, progress metadata.RestoreProgress) (_ []chronikapi.RestoreProblem, gaps []chronikapi.RestoreLoss) {
	if progress.Failed+progress.Skipped == 0 {
		return nil, nil
	}
	var failed, skipped []chronikapi.RestoreProblem
	for t := range im.ClientTopics() {
		for n, p := range t.Partitions {
			if !im.LastRestore().Created(p) {
				continue
			}
			gaps = steps.AppendLosses(gaps, t.Name, int32(n), p.Restore.Gaps)
			problem := chronikapi.RestoreProblem{Topic: t.Name, Partition: int32(n), Failure: p.Restore.Failure, SkippedTo: p.Restore.SkippedTo}
			if problem.Failure != "" && len(failed) < chronikapi.MaxRestoreProblems {
				failed = append(failed, problem)
			} else if problem.SkippedTo > 0 && len(skipped) < chronikapi.MaxRestoreProblems {
				skipped = append(skipped, problem)
			}
		}
	}
	all := slices.Concat(failed, skipped)
	return all[:min(len(all), chronikapi.MaxRestoreProblems)], gaps
}

// restoresTiered reports whether a partition of the last restore is tiered.
func restoresTiered(im *metadata.Image) bool {
	for t := range im.ClientTopics() {
		for _, p := range t.Partitions {
			if im.LastRestore().Created(p) && p.Restore.From.Tiered {
				return true
			}
		}
	}
	return false
}
