package chronikapi

// The actions of a RestoreBackupRequest.
const (
	// RestoreDescribe returns the state of the restore that runs, or else of the last one.
	RestoreDescribe = "describe"
	// RestorePlan chooses a backup, and returns what a restore would do.
	RestorePlan = "plan"
	// RestoreStart begins the restore of the backup that a plan has named. It succeeds if that restore runs already.
	RestoreStart = "start"
	// RestoreResume tries again what has failed.
	RestoreResume = "resume"
	// RestoreCancel deletes the restored topics and ends the restore.
	RestoreCancel = "cancel"
)

// The actions of a restore of topics. They have their own words because a node of an earlier release skips the fields that name the topics:
// it must refuse the request, and not take it for one about a whole restore. RestoreDescribe is for both kinds.
const (
	RestorePlanTopics   = "plan-topics"
	RestoreStartTopics  = "start-topics"
	RestoreResumeTopics = "resume-topics"
	RestoreCancelTopics = "cancel-topics"
)

// The states in a RestoreBackupResponse.
const (
	RestoreNone    = "none"
	RestorePlanned = "planned"
	RestoreRunning = "running"
	// RestoreFailed means that nothing more happens until the restore is resumed or cancelled.
	RestoreFailed     = "failed"
	RestoreCancelling = "cancelling"
	RestoreDone       = "done"
)

// RestoreBackupRequest asks the controller to fill an empty cluster from a backup, or to restore topics from one of its own (S17). The work
// continues without the client, which follows it with RestoreDescribe.
type RestoreBackupRequest struct {
	versioned
	Action string
	// From is the URL of the store, empty for the node's own. The nodes reach it with their own endpoint and credentials.
	From string
	// Cluster is the id of the cluster that took the backup, and Backup its number. A plan chooses them if they are empty and 0.
	Cluster string
	Backup  int64
	// BackupID is empty, or the BackupInfo.ID that tells the backup from another with this number.
	BackupID string
	// SkipMissing starts a log after an object that is missing or damaged, and leaves out offsets that cannot be restored.
	SkipMissing bool
	// Topics are the names in the backup, for RestorePlanTopics and RestoreStartTopics. As is empty, or the new name of the only one.
	Topics []string
	As     string
	// UntilMs is 0, or cuts each partition before its first batch with a later timestamp.
	UntilMs int64
	// RestoreID names the restore for RestoreResumeTopics and RestoreCancelTopics.
	RestoreID int64
	// Untiered downloads tiered Topics to the disks, with tiering turned off.
	Untiered bool
}

func (r *RestoreBackupRequest) fields(w *wire) {
	w.string(&r.Action)
	w.string(&r.From)
	w.string(&r.Cluster)
	w.i64(&r.Backup)
	w.string(&r.BackupID)
	w.bool(&r.SkipMissing)
	w.tagged(func(w *wire) {
		list(w, &r.Topics, (*wire).string)
		w.string(&r.As)
		w.i64(&r.UntilMs)
		w.i64(&r.RestoreID)
		w.bool(&r.Untiered)
	})
}

// RestoreBackupResponse is a plan, or the state of a restore. Its texts can come from the store.
type RestoreBackupResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	State        string
	// From, Cluster, Backup, BackupID and TakenMs identify the backup. Backup is 0 if a plan has not found one.
	From, Cluster, BackupID string
	Backup, TakenMs         int64
	SkipMissing             bool
	// Topics, Partitions, Groups and Bytes are the size of the backup. Bytes are copied within the store.
	Topics, Partitions, Groups int32
	Bytes                      int64
	// Phase, PartitionsDone and BytesDone are the progress. Waiting says why the restore is held up, if it is.
	Phase          string
	PartitionsDone int32
	BytesDone      int64
	Waiting        string
	// Obstacles say why a restore cannot begin or continue, and Warnings what will differ. Both are sentences.
	Obstacles, Warnings []string
	// Choices are the newest backups of the clusters that a plan has found.
	Choices []RestoreChoice
	// Problems are the first MaxRestoreProblems of the Failed and Skipped partitions, the failed ones first.
	Problems        []RestoreProblem
	Failed, Skipped int32
	// RestoreID is 0 in a plan.
	RestoreID int64
	// Only is empty for a whole restore. Otherwise Topics, Partitions and Bytes count only these topics.
	Only    []RestoredTopic
	UntilMs int64
	// Losses are the first MaxRestoreProblems ranges that SkipMissing leaves out, or in a plan would.
	Losses []RestoreLoss
	// Seeks are, in a plan of topics, the first MaxRestoreSeeks offsets that groups had in them, by group.
	Seeks []RestoreSeek
	// NoneTiered is set if partitions have failed, and no partition of the restore is tiered.
	NoneTiered bool
}

// Bounds of a restore of topics.
const (
	MaxRestoreTopics = 100
	MaxRestoreSeeks  = 10_000
)

// RestoredTopic is a topic that a restore creates.
type RestoredTopic struct {
	// Name is its name in the backup, and As the one that it gets.
	Name, As string
	// Partitions and NewReaders are set in a plan. NewReaders are the principals that may read As, but cannot read Name today,
	// or could not in the backup.
	Partitions []RestoredPartition
	NewReaders []string
}

// RestoredPartition has the offsets that a partition gets, from Start up to End. End is below SavedEnd if UntilMs cuts it.
type RestoredPartition struct {
	Partition            int32
	Start, End, SavedEnd int64
}

// RestoreLoss names offsets whose object is missing or damaged, and what is given up with them.
type RestoreLoss struct {
	// Topic is the new name.
	Topic                   string
	Partition               int32
	FirstOffset, LastOffset int64
}

// RestoreSeek is a saved offset of a group, within the restored offsets.
type RestoreSeek struct {
	// Topic is the new name.
	Group, Topic string
	Partition    int32
	Offset       int64
	Share        bool // it is a share group
}

// MaxRestoreProblems is the most partitions that a response names.
const MaxRestoreProblems = 1000

// RestoreChoice is the newest backup of a cluster.
type RestoreChoice struct {
	Cluster         string
	Backup, TakenMs int64
	Topics          int32
}

// RestoreProblem is a partition that has failed, or that begins after a missing object.
type RestoreProblem struct {
	Topic     string
	Partition int32
	// Failure is empty unless the partition has failed.
	Failure string
	// SkippedTo is where the log begins because of missing objects, or 0.
	SkippedTo int64
}

func (r *RestoreBackupResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.State)
	w.string(&r.From)
	w.string(&r.Cluster)
	w.i64(&r.Backup)
	w.string(&r.BackupID)
	w.i64(&r.TakenMs)
	w.bool(&r.SkipMissing)
	w.i32(&r.Topics)
	w.i32(&r.Partitions)
	w.i32(&r.Groups)
	w.i64(&r.Bytes)
	w.string(&r.Phase)
	w.i32(&r.PartitionsDone)
	w.i64(&r.BytesDone)
	w.string(&r.Waiting)
	list(w, &r.Obstacles, (*wire).string)
	list(w, &r.Warnings, (*wire).string)
	list(w, &r.Choices, func(w *wire, c *RestoreChoice) {
		w.string(&c.Cluster)
		w.i64(&c.Backup)
		w.i64(&c.TakenMs)
		w.i32(&c.Topics)
	})
	list(w, &r.Problems, func(w *wire, p *RestoreProblem) {
		w.string(&p.Topic)
		w.i32(&p.Partition)
		w.string(&p.Failure)
		w.i64(&p.SkippedTo)
	})
	w.i32(&r.Failed)
	w.i32(&r.Skipped)
	w.tagged(r.topicFields, func(w *wire) { w.bool(&r.NoneTiered) })
}

func (r *RestoreBackupResponse) topicFields(w *wire) {
	w.i64(&r.RestoreID)
	list(w, &r.Only, func(w *wire, t *RestoredTopic) {
		w.string(&t.Name)
		w.string(&t.As)
		list(w, &t.Partitions, func(w *wire, p *RestoredPartition) {
			w.i32(&p.Partition)
			w.i64(&p.Start)
			w.i64(&p.End)
			w.i64(&p.SavedEnd)
		})
		list(w, &t.NewReaders, (*wire).string)
	})
	w.i64(&r.UntilMs)
	list(w, &r.Losses, func(w *wire, l *RestoreLoss) {
		w.string(&l.Topic)
		w.i32(&l.Partition)
		w.i64(&l.FirstOffset)
		w.i64(&l.LastOffset)
	})
	list(w, &r.Seeks, func(w *wire, s *RestoreSeek) {
		w.string(&s.Group)
		w.string(&s.Topic)
		w.i32(&s.Partition)
		w.i64(&s.Offset)
		w.bool(&s.Share)
	})
}
