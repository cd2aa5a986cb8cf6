package metadata

import "github.com/chronik-io/chronik/internal/uuid"

// BackupRestoreStarted begins a restore in a cluster that has a store and no topics of clients, and raises the next producer id. One
// with Only needs its backup instead, and leaves the producer ids alone. The event sets the ID and the phase itself.
type BackupRestoreStarted struct {
	Restore Restore `json:"restore"`
}

// BackupRestoreChanged replaces the phase, SkipMissing and the failure of the restore that runs, and adds notes.
type BackupRestoreChanged struct {
	ID          int64        `json:"id"`
	Phase       RestorePhase `json:"phase"`
	SkipMissing bool         `json:"skipMissing,omitempty"`
	Failure     string       `json:"failure,omitempty"`
	Notes       []string     `json:"notes,omitempty"`
	// Retry removes the failures of partitions. All that are not filled get a new leader epoch, so that their leaders begin again.
	Retry bool `json:"retry,omitempty"`
}

// BackupRestoreEnded ends a restore whose partitions are all filled. They become writable in a new leader epoch, and the time since their
// creation does not count for retention. It also ends a restore that is being cancelled, once its topics are deleted.
type BackupRestoreEnded struct {
	ID          int64 `json:"id"`
	TimestampMs int64 `json:"timestampMs"`
}

// TopicFromBackup creates a topic for the restore that runs. It is one event, so that no node ever takes the topic for writable.
type TopicFromBackup struct {
	Topic TopicCreated `json:"topic"`
	// FirstEpochs has the first leader epoch of each partition.
	FirstEpochs []int32 `json:"firstEpochs"`
	// Heads are those of the backup, in the order of their partitions. Other partitions are empty.
	Heads []HeadChange `json:"heads,omitempty"`
	// PausedMs is the time until now that does not count for retention (B9).
	PausedMs int64 `json:"pausedMs"`
	// Mirror is set if a mirror created the old topic. Its state is MirrorCutOver. If CutOverMs is 0, the end of the restore sets the times.
	Mirror *TopicMirror `json:"mirror,omitempty"`
}

// FillOutcome is what a leader reports about a partition of a restore.
type FillOutcome string

// The outcomes in a FillReport.
const (
	// FillSkipped: the log begins at Offset, after a lost object.
	FillSkipped FillOutcome = "skipped"
	// FillRefused: the partition cannot be filled, because of Failure.
	FillRefused FillOutcome = "failed"
	// FillStored: the objects of a tiered log are copied. The event sets Head and begins a leader epoch, in which the replicas move to its end (S11).
	FillStored FillOutcome = "stored"
	// FillComplete: the log is committed up to its end, Offset. One that is not tiered gets its Head, unless it has a cut or gaps.
	FillComplete FillOutcome = "filled"
	// FillCut: Restore.UntilMs ends the log at Offset. It is reported once, before any record is appended.
	FillCut FillOutcome = "cut"
	// FillGap: the backup lacks the offsets from GapFrom up to Offset, and the log keeps the records before them.
	FillGap FillOutcome = "gap"
)

// FillReport is a leader's report about a partition that needs filling. It is a compare-and-set on the leader epoch.
type FillReport struct {
	TopicID     uuid.UUID   `json:"topicId"`
	Partition   int32       `json:"partition"`
	LeaderEpoch int32       `json:"leaderEpoch"`
	Outcome     FillOutcome `json:"outcome"`
	Offset      int64       `json:"offset,omitempty"`
	Failure     string      `json:"failure,omitempty"`
	Head        *HeadChange `json:"head,omitempty"`
	GapFrom     int64       `json:"gapFrom,omitempty"`
}

// FillReported records a FillReport.
type FillReported struct {
	Name   string     `json:"name"`
	Report FillReport `json:"report"`
}

func init() {
	register[BackupRestoreStarted]()
	register[BackupRestoreChanged]()
	register[BackupRestoreEnded]()
	register[TopicFromBackup]()
	register[FillReported]()
}

func (*BackupRestoreStarted) Type() string { return "BackupRestoreStarted" }
func (*BackupRestoreChanged) Type() string { return "BackupRestoreChanged" }
func (*BackupRestoreEnded) Type() string   { return "BackupRestoreEnded" }
func (*TopicFromBackup) Type() string      { return "TopicFromBackup" }
func (*FillReported) Type() string         { return "FillReported" }

func (*BackupRestoreStarted) Version() int { return 1 }
func (*BackupRestoreChanged) Version() int { return 1 }
func (*BackupRestoreEnded) Version() int   { return 1 }
func (*TopicFromBackup) Version() int      { return 1 }
func (*FillReported) Version() int         { return 1 }

func (*BackupRestoreStarted) Key() string { return keyCluster }
func (*BackupRestoreChanged) Key() string { return keyCluster }
func (*BackupRestoreEnded) Key() string   { return keyCluster }
func (e *TopicFromBackup) Key() string    { return topicKey(e.Topic.Name) }
func (e *FillReported) Key() string       { return partitionKey(e.Name, e.Report.Partition) }

func (e *BackupRestoreStarted) since() int32 {
	if !e.Restore.Whole() || len(e.Restore.Downloads) > 0 {
		return TopicRestoreVersion
	}
	return StoreVersion
}

func (*BackupRestoreChanged) since() int32 { return StoreVersion }
func (*BackupRestoreEnded) since() int32   { return StoreVersion }
func (*TopicFromBackup) since() int32      { return StoreVersion }

func (e *FillReported) since() int32 {
	if r := &e.Report; r.Outcome == FillCut || r.Outcome == FillGap || r.GapFrom != 0 {
		return RestoreGapVersion
	}
	return StoreVersion
}

func (e *BackupRestoreStarted) appendFields(w *jsonWriter) { w.tagged(e) }
func (e *BackupRestoreChanged) appendFields(w *jsonWriter) { w.tagged(e) }
func (e *BackupRestoreEnded) appendFields(w *jsonWriter)   { w.tagged(e) }
func (e *TopicFromBackup) appendFields(w *jsonWriter)      { w.tagged(e) }
func (e *FillReported) appendFields(w *jsonWriter)         { w.tagged(e) }
