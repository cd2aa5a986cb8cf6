package backup

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// restoreProblemsShown is how many partitions the text names.
const restoreProblemsShown = 20

// restoreResult is the document of `backup restore`.
type restoreResult struct {
	State          string           `json:"state"` // planned, running, failed, cancelling, done or none
	From           string           `json:"from"`
	Cluster        string           `json:"cluster"`
	Backup         int64            `json:"backup"`
	TakenMs        int64            `json:"takenMs"`
	Topics         int32            `json:"topics"`
	Partitions     int32            `json:"partitions"`
	Groups         int32            `json:"groups"`
	Bytes          int64            `json:"bytes"`
	Phase          string           `json:"phase"`
	PartitionsDone int32            `json:"partitionsDone"`
	BytesDone      int64            `json:"bytesDone"`
	Failed         int32            `json:"failedPartitions"`
	Skipped        int32            `json:"skippedPartitions"`
	Problems       []restoreProblem `json:"problems"`
	Choices        []restoreChoice  `json:"choices"`
	Obstacles      []string         `json:"obstacles"`
	Warnings       []string         `json:"warnings"`
	BackupID       string           `json:"backupId"`
	topicsResult
}

type restoreProblem struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Failure   string `json:"failure"`
	SkippedTo int64  `json:"skippedTo"`
}

type restoreChoice struct {
	Cluster string `json:"cluster"`
	Backup  int64  `json:"backup"`
	TakenMs int64  `json:"takenMs"`
	Topics  int32  `json:"topics"`
}

// restoreView shows a response. plan is empty if it is not known.
func restoreView(r, plan *chronikapi.RestoreBackupResponse) cli.View {
	doc := &restoreResult{State: r.State, From: r.From, Cluster: r.Cluster, Backup: r.Backup, TakenMs: r.TakenMs, Topics: r.Topics, Partitions: r.Partitions,
		Groups: r.Groups, Bytes: r.Bytes, Phase: r.Phase, PartitionsDone: r.PartitionsDone, BytesDone: r.BytesDone, Failed: r.Failed, Skipped: r.Skipped,
		Problems: []restoreProblem{}, Choices: []restoreChoice{}, Obstacles: health.NotNil(r.Obstacles), Warnings: health.NotNil(plan.Warnings),
		BackupID: r.BackupID, topicsResult: newTopicsResult(r, plan)}
	if r.State != chronikapi.RestorePlanned {
		doc.Warnings = append(doc.Warnings, r.Warnings...)
	}
	for _, p := range r.Problems {
		doc.Problems = append(doc.Problems, restoreProblem(p))
	}
	for _, c := range r.Choices {
		doc.Choices = append(doc.Choices, restoreChoice(c))
	}
	g := &cli.Grid{Columns: []cli.Column{{Title: "STATE"}, {Title: "CLUSTER"}, {Title: "BACKUP", Right: true}, {Title: "TAKEN", Plain: "taken_ms"},
		{Title: "TOPICS", Right: true}, {Title: "GROUPS", Right: true}, {Title: "SIZE", Plain: "bytes", Right: true}, {Title: "FAILED", Right: true},
		{Title: "SKIPPED", Right: true}}}
	g.Add(r.State, r.Cluster, r.Backup, cli.Amount(restoreTime(r.TakenMs), r.TakenMs), r.Topics, r.Groups, cli.BytesCell(r.Bytes), r.Failed, r.Skipped)
	return cli.View{Kind: "BackupRestoreResult", Doc: doc, Table: g, Names: []string{fmt.Sprintf("backup/%d", r.Backup)},
		Text: func(w io.Writer, _ cli.Style) error {
			for _, line := range restoreLines(r) {
				if _, err := fmt.Fprintln(w, cli.Printable(line)); err != nil {
					return err
				}
			}
			return nil
		}}
}

func restoreLines(r *chronikapi.RestoreBackupResponse) []string {
	switch r.State {
	case chronikapi.RestoreNone:
		return []string{"The restore is cancelled, and its topics are deleted."}
	case chronikapi.RestorePlanned:
		return append(planDetails(r), restorePlanLine(r))
	case chronikapi.RestoreDone:
		if len(r.Only) > 0 {
			return append(append(problemLines(r), r.Warnings...), "Restored "+restoreSource(r)+".")
		}
		return append(append(problemLines(r), r.Warnings...), fmt.Sprintf("Restored %s: %s, %s. Restart the clients.", restoreSource(r),
			cli.Plural(int(r.Topics), "topic"), cli.Plural(int(r.Groups), "group")))
	case chronikapi.RestoreFailed:
		return append(problemLines(r), "The restore of "+restoreSource(r)+" cannot end: "+failureSummary(r))
	}
	return append(problemLines(r), "Restoring "+restoreSource(r)+".", restoreProgressLine(r))
}

func restoreTime(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02 15:04:05 MST") }

func restoreSource(r *chronikapi.RestoreBackupResponse) string {
	if len(r.Only) > 0 {
		return fmt.Sprintf("%s from backup %d", newNames(r), r.Backup)
	}
	return fmt.Sprintf("backup %d of cluster %s in %s", r.Backup, r.Cluster, r.From)
}

func restorePlanLine(r *chronikapi.RestoreBackupResponse) string {
	if len(r.Only) > 0 {
		return fmt.Sprintf("Backup %d of %s: %s to create, %s in the store. Other topics do not change.", r.Backup, restoreTime(r.TakenMs),
			cli.Plural(int(r.Topics), "topic"), cli.Bytes(r.Bytes))
	}
	return fmt.Sprintf("Backup of %s: %s, %s, %s to copy. Later records are lost.", restoreTime(r.TakenMs), cli.Plural(int(r.Topics), "topic"),
		cli.Plural(int(r.Groups), "group"), cli.Bytes(r.Bytes))
}

func restoreProgressLine(r *chronikapi.RestoreBackupResponse) string {
	line := fmt.Sprintf("%s: %d of %s, %s of %s", r.Phase, r.PartitionsDone, cli.Plural(int(r.Partitions), "partition"), cli.Bytes(r.BytesDone), cli.Bytes(r.Bytes))
	if r.Failed > 0 {
		line += fmt.Sprintf(", %d failed", r.Failed)
	}
	if r.Waiting != "" {
		line += "; waiting: " + cli.Printable(r.Waiting)
	}
	return line
}

// choiceLines lists the clusters whose backups a plan has found, if there are several.
func choiceLines(r *chronikapi.RestoreBackupResponse) (lines []string) {
	if len(r.Choices) < 2 {
		return nil
	}
	for _, c := range r.Choices {
		lines = append(lines, fmt.Sprintf("cluster %s: backup %d of %s, %s", c.Cluster, c.Backup, restoreTime(c.TakenMs), cli.Plural(int(c.Topics), "topic")))
	}
	return lines
}

func problemLines(r *chronikapi.RestoreBackupResponse) (lines []string) {
	for _, p := range r.Problems[:min(len(r.Problems), restoreProblemsShown)] {
		if p.Failure != "" {
			lines = append(lines, fmt.Sprintf("%s-%d has failed: %s", p.Topic, p.Partition, p.Failure))
		} else {
			lines = append(lines, fmt.Sprintf("%s-%d begins at offset %d, after a missing or damaged object.", p.Topic, p.Partition, p.SkippedTo))
		}
	}
	total := len(r.Problems) // Skipped also counts the partitions of Losses
	if total == chronikapi.MaxRestoreProblems {
		total = int(r.Failed + r.Skipped)
	}
	if more := total - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("... and %d more; -o json lists the first %d.", more, chronikapi.MaxRestoreProblems))
	}
	return append(lines, lossLines(r)...)
}

func failureSummary(r *chronikapi.RestoreBackupResponse) string {
	if len(r.Obstacles) > 0 {
		return strings.Join(r.Obstacles, " ")
	}
	return cli.Plural(int(r.Failed), "partition") + " failed"
}
