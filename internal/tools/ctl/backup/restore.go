package backup

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

const (
	restoreAskInterval = 250 * time.Millisecond
	// restoreLineInterval is the least time between two lines of progress where there is no terminal.
	restoreLineInterval = 10 * time.Second
	// restorePlanWait is added to --timeout for requests that read the store.
	restorePlanWait = 45 * time.Second
)

// restoring is one run of `backup restore`.
type restoring struct {
	app    *cli.App
	out    cli.Output
	change cli.Change
	cancel bool
	req    chronikapi.RestoreBackupRequest
	send   func(context.Context, *chronikapi.RestoreBackupRequest) (*chronikapi.RestoreBackupResponse, error)

	until string
	plan  chronikapi.RestoreBackupResponse // empty if this run has made none
}

func restoreCommand(app *cli.App) *cobra.Command {
	w := &restoring{app: app}
	var reason string
	cmd := &cobra.Command{
		Use: "restore [BACKUP]", Short: "Restore topics from a backup, or fill an empty cluster from one", Args: cobra.MaximumNArgs(1),
		Long: `Restore topics from a backup, or fill an empty cluster from one.

With --topic, it creates topics from this cluster's own backup, while other topics work as usual. Their names must be free. Groups, users
and ACLs do not change. TIME is -1h, a date, RFC 3339, or Unix seconds or milliseconds.

Without it, an empty cluster gets the records, settings, users, ACLs, quotas and offsets of another one, whose objects are only read.
Producers and groups wait until that has ended.

It shows the newest backup, or the one with the number or id BACKUP, and what will differ, and asks. The restore continues if the command is
interrupted: run the command again to follow it, or to try again what has failed. Only a super user may restore.`,
		Example: `  chronikctl backup restore --topic orders --as orders-old --dry-run
  chronikctl backup restore --from s3://acme/chronik --dry-run
  chronikctl backup restore --skip-missing`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := w.parse(cmd, args); err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			c.SetReason(reason)
			w.send = c.RestoreBackup
			if err = w.run(cmd.Context()); err == nil && w.req.Untiered {
				w.warnOfLaterRecords(cmd.Context(), c.Admin())
			}
			return err
		},
	}
	w.out.Register(cmd)
	w.change.Register(cmd)
	f := cmd.Flags()
	f.StringVar(&w.req.From, "from", "", "`URL` of the store with the backup (default: the store of the nodes)")
	f.StringVar(&w.req.Cluster, "cluster", "", "`ID` of the cluster that took the backup, if the store has several")
	f.BoolVar(&w.req.SkipMissing, "skip-missing", false, "continue without the records of missing or damaged objects; earlier ones may be lost too")
	f.StringSliceVar(&w.req.Topics, "topic", nil, "restore only the topic with this `NAME` in the backup; may be repeated")
	f.StringVar(&w.req.As, "as", "", "give the only topic the name `NEW`")
	f.StringVar(&w.until, "until", "", "end each partition of the topics before its first batch with a timestamp after `TIME`")
	f.BoolVar(&w.req.Untiered, "untiered", false, "download tiered topics to the disks, and turn their tiering off")
	f.BoolVar(&w.cancel, "cancel", false, "end the restore that runs, and delete the topics that it has created")
	f.StringVar(&reason, "reason", "", "reason to record in the metadata history")
	return cmd
}

func (w *restoring) parse(cmd *cobra.Command, args []string) (err error) {
	if w.cancel && w.req.SkipMissing {
		return cli.Usagef("--cancel and --skip-missing cannot be combined")
	}
	if err := w.parseTopics(cmd); err != nil {
		return err
	}
	w.req.Backup, w.req.BackupID, err = parseBackup(args, "chronikctl backup restore --dry-run")
	return err
}

// ask sends one request.
func (w *restoring) ask(ctx context.Context, action string) (*chronikapi.RestoreBackupResponse, error) {
	limit := w.app.Timeout
	if action == chronikapi.RestorePlan || action == chronikapi.RestoreStart {
		limit += restorePlanWait
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	req := w.req
	if req.Action = action; len(req.Topics) > 0 {
		req.Action = topicActions[action]
	}
	r, err := w.send(ctx, &req)
	if e, ok := err.(*cli.Error); ok && e.Next == "" && errors.Is(e, kerr.ClusterAuthorizationFailed) {
		return nil, e.WithNext("run the command as a super user")
	}
	return r, err
}

func (w *restoring) run(ctx context.Context) error {
	r, err := w.ask(ctx, chronikapi.RestoreDescribe)
	if err != nil {
		return err
	}
	runs := r.State != chronikapi.RestoreNone && r.State != chronikapi.RestoreDone
	switch {
	case runs && !w.selects(r):
		return cli.Failf("cannot restore: the restore of %s has not ended", restoreSource(r)).
			WithNext("chronikctl backup restore   (follows it)\nchronikctl backup restore --cancel")
	case runs:
		return w.carryOn(ctx, r)
	case w.cancel:
		return cli.Failf("cannot cancel: no restore runs")
	}
	return w.begin(ctx, r)
}

// selects reports whether the arguments allow the backup of a response.
func (w *restoring) selects(r *chronikapi.RestoreBackupResponse) bool {
	return w.selectsTopics(r) && (w.req.From == "" || strings.TrimRight(w.req.From, "/") == strings.TrimRight(r.From, "/")) &&
		(w.req.Cluster == "" || w.req.Cluster == r.Cluster) && (w.req.Backup == 0 || w.req.Backup == r.Backup) &&
		(w.req.BackupID == "" || w.req.BackupID == r.BackupID)
}

// begin plans a restore, asks, and follows it. last is the state of the previous one.
func (w *restoring) begin(ctx context.Context, last *chronikapi.RestoreBackupResponse) error {
	if last.State == chronikapi.RestoreDone && last.PartitionsDone > 0 && len(w.req.Topics) == 0 && w.selects(last) {
		return w.print(last) // it has ended while nobody was watching
	}
	r, err := w.ask(ctx, chronikapi.RestorePlan)
	if err != nil {
		return err
	}
	w.plan = *r
	for _, line := range choiceLines(r) {
		w.app.Hintf("%s", line)
	}
	for _, text := range r.Warnings {
		w.app.Hintf("▲ %s", text)
	}
	if len(r.Obstacles) > 0 {
		return w.fail(r, cli.Failf("cannot restore: %s", strings.Join(r.Obstacles, " ")))
	}
	if w.change.DryRun {
		defer w.app.Hintf("dry run: nothing was changed")
		return w.print(r)
	}
	for _, line := range planDetails(r) {
		w.app.Hintf("%s", line)
	}
	if w.change.Yes {
		w.app.Hintf("%s", restorePlanLine(r))
	}
	if _, err := w.app.Confirm(w.change, restorePlanLine(r)+" Continue?", ""); err != nil {
		return err
	}
	w.pin(r)
	return w.follow(ctx, chronikapi.RestoreStart)
}

// pin makes the next requests name what a response describes. A newer backup, or another restore, may appear meanwhile.
func (w *restoring) pin(r *chronikapi.RestoreBackupResponse) {
	w.req.Backup, w.req.BackupID, w.req.RestoreID = r.Backup, r.BackupID, r.RestoreID
	if len(r.Only) == 0 {
		w.req.From, w.req.Cluster = r.From, r.Cluster
	} else if len(w.req.Topics) == 0 {
		w.req.Topics = savedNames(r)
	}
}

// carryOn follows, resumes or cancels the restore that runs.
func (w *restoring) carryOn(ctx context.Context, r *chronikapi.RestoreBackupResponse) error {
	if w.change.DryRun {
		defer w.app.Hintf("dry run: nothing was changed")
		return w.print(r)
	}
	action, question := chronikapi.RestoreResume, ""
	switch {
	case r.State == chronikapi.RestoreCancelling:
		action = chronikapi.RestoreDescribe
	case w.cancel && len(r.Only) > 0:
		action, question = chronikapi.RestoreCancel, "This deletes "+newNames(r)+", and no other topic. Cancel the restore?"
	case w.cancel:
		action, question = chronikapi.RestoreCancel, "The restored topics are deleted; users, ACLs and quotas stay. Cancel the restore?"
	case w.req.SkipMissing && !r.SkipMissing && len(r.Only) > 0:
		question = "The records of missing or damaged objects are left out, and in some cases those before them. Continue?"
	case w.req.SkipMissing && !r.SkipMissing:
		question = "Each log will begin after its last missing or damaged object, without the records before. Continue?"
	case r.Failed == 0 && r.State != chronikapi.RestoreFailed:
		action = chronikapi.RestoreDescribe
	}
	if question != "" {
		if _, err := w.app.Confirm(w.change, question, ""); err != nil {
			return err
		}
	}
	w.pin(r)
	return w.follow(ctx, action)
}

// follow sends an action, and then asks until the restore has ended or failed. It outlasts a change of the controller.
func (w *restoring) follow(ctx context.Context, action string) error {
	progress := w.app.NewProgress()
	defer progress.Clear()
	answered, shown := time.Now(), time.Now()
	for {
		r, err := w.ask(ctx, action)
		switch {
		case err == nil && w.req.RestoreID != 0 && r.RestoreID != 0 && r.RestoreID != w.req.RestoreID:
			return cli.Failf("cannot tell how the restore has ended: another one has begun since").WithNext("chronikctl topic list")
		case err == nil && r.State != chronikapi.RestoreRunning && r.State != chronikapi.RestoreCancelling:
			progress.Clear()
			return w.end(r)
		case err == nil:
			answered, action, w.req.RestoreID = time.Now(), chronikapi.RestoreDescribe, r.RestoreID
			if w.app.ErrTTY {
				progress.Set("%s", restoreProgressLine(r))
			} else if time.Since(shown) >= restoreLineInterval {
				w.app.Hintf("%s", restoreProgressLine(r))
				shown = answered
			}
		case ctx.Err() != nil:
		case cli.ExitCode(err) != cli.ExitUnreachable:
			return err
		case time.Since(answered) > 3*w.app.Timeout:
			return &cli.Error{Code: cli.ExitUnreachable, What: "cannot follow the restore", Err: err, Next: "chronikctl status\nchronikctl backup restore"}
		}
		if err := pause.For(ctx, restoreAskInterval); err != nil {
			progress.Clear()
			w.app.Hintf("interrupted: the restore continues\n%s", cli.Lines("chronikctl backup restore   (follows it)\nchronikctl backup restore --cancel"))
			return err
		}
	}
}

// end reports the state in which a restore has stopped.
func (w *restoring) end(r *chronikapi.RestoreBackupResponse) error {
	switch {
	case r.State == chronikapi.RestoreFailed:
		for _, line := range problemLines(r) {
			w.app.Hintf("%s", line)
		}
		return w.fail(r, stuckError(r))
	case r.State == chronikapi.RestoreNone && !w.cancel:
		return w.fail(r, cli.Failf("the restore was cancelled"))
	}
	return w.print(r)
}

// stuckError names the ways out of a restore that has failed. Only a plan can decide to download a tiered log, and resuming makes none.
func stuckError(r *chronikapi.RestoreBackupResponse) *cli.Error {
	who, cancel := "clients", "empties the cluster again"
	if len(r.Only) > 0 {
		who, cancel = "the clients of its topics", "deletes only its topics"
	}
	skip := "goes on without what is missing"
	if !r.NoneTiered {
		skip += "; a tiered log then starts after the loss"
		cancel += "; starting again with --skip-missing keeps a tiered log's earlier records, if its plan says so"
	}
	next := "chronikctl backup restore   (tries again)\n" +
		"chronikctl backup restore --skip-missing   (%s)\n" +
		"chronikctl backup restore --cancel   (%s)"
	if len(r.Only) > 0 {
		next += "\nchronikctl backup keep --help   (before you cancel: an old backup may expire once no restore reads it)"
	}
	return cli.Failf("the restore cannot end, and %s still wait: %s", who, failureSummary(r)).WithNext(next, skip, cancel)
}

// fail returns err, after the document for formats that programs read.
func (w *restoring) fail(r *chronikapi.RestoreBackupResponse, err error) error {
	if !w.out.Human() {
		if err := w.print(r); err != nil {
			return err
		}
	}
	return err
}

func (w *restoring) print(r *chronikapi.RestoreBackupResponse) error {
	return w.app.Print(&w.out, restoreView(r, &w.plan))
}
