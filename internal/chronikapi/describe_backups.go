package chronikapi

// DescribeBackupsRequest asks the controller for the backups of this cluster, or for those below a URL.
type DescribeBackupsRequest struct {
	versioned
	// From is the URL of a store, or empty for the backups that the metadata lists. Cluster selects one of the clusters below From.
	From, Cluster string
	// Number selects one backup, whose gaps are then listed; 0 selects all.
	Number int64
	// ID is empty, or the BackupInfo.ID that tells the backup from another with this number.
	ID string
	// Topics asks for the topics of the one backup that Number selects.
	Topics bool
	// DeletedTopics asks for the field of that name, if Number selects one of the cluster's own backups.
	DeletedTopics bool
}

func (r *DescribeBackupsRequest) fields(w *wire) {
	w.string(&r.From)
	w.string(&r.Cluster)
	w.i64(&r.Number)
	w.string(&r.ID)
	w.tagged(func(w *wire) { w.bool(&r.Topics) }, func(w *wire) { w.bool(&r.DeletedTopics) })
}

// DescribeBackupsResponse lists backups, oldest first.
type DescribeBackupsResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	URL          string
	NowMs        int64
	Backups      []BackupInfo
	// Omitted counts the older backups below From that Backups leaves out.
	Omitted int32
	// The other fields are about this cluster, and empty if From is set. LastError says why the last attempt has failed, if it has.
	IntervalMs, RetentionMs int64
	Running                 BackupProgress
	LastError               string
}

func (r *DescribeBackupsResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.string(&r.URL)
	w.i64(&r.NowMs)
	list(w, &r.Backups, func(w *wire, b *BackupInfo) { b.fields(w) })
	w.i32(&r.Omitted)
	w.i64(&r.IntervalMs)
	w.i64(&r.RetentionMs)
	r.Running.fields(w)
	w.tags()
	w.string(&r.LastError)
}

// KeptUntilReleased is the KeptUntilMs of a backup that is kept without a limit.
const KeptUntilReleased int64 = 1<<63 - 1

// BackupInfo describes a backup.
type BackupInfo struct {
	Cluster string
	Number  int64
	// ID names its objects. It is unique, whereas two copies of a cluster may have used one number, which a claim changes only in the metadata.
	ID string
	// TimeMs is when it began, and 0 if that is unknown. KeptUntilMs is 0 unless `backup keep` has set it.
	TimeMs, KeptUntilMs int64
	Complete            bool
	// Error says why its descriptor cannot be read. The fields below are then unknown.
	Error                                            string
	DurationMs, Offsets, Bytes                       int64
	Topics, Partitions, FrozenTopics, ExcludedTopics int32
	Groups                                           int32
	// Gaps are some of the GapCount partitions that make it incomplete.
	GapCount int32
	Gaps     []BackupGap
	// Damaged is set if a check has found one of its objects missing or damaged. Complete is then false.
	Damaged bool
	// Saved are its first MaxSavedTopics topics by name, if they were asked for. SavedError says why they cannot be read.
	Saved      []SavedTopic
	SavedError string
	// Unchecked is set if it is Complete, but may have damage that the controller has not looked for yet.
	Unchecked bool
	// DeletedTopics are those that the cluster no longer has, and no later intact backup either, if they
	// were asked for. There are at most MaxSavedTopics. SavedError says why they cannot be read.
	DeletedTopics []DeletedTopic
}

// DeletedTopic is a deleted topic whose latest records are in one backup.
type DeletedTopic struct {
	// Name is empty if the user may not describe the topic.
	Name string `json:"name"`
	// Earlier is the newest other intact backup that has the topic, or 0.
	Earlier int64 `json:"earlierBackup"`
}

// MaxSavedTopics bounds BackupInfo.Saved.
const MaxSavedTopics = maxElements

// SavedTopic is a topic in a backup. An Excluded one has no records there.
type SavedTopic struct {
	Name       string           `json:"name"`
	Excluded   bool             `json:"excluded"`
	Bytes      int64            `json:"bytes"`
	Partitions []SavedPartition `json:"partitions"`
}

// SavedPartition has the offsets from Start up to End.
type SavedPartition struct {
	Partition int32 `json:"partition"`
	Start     int64 `json:"startOffset"`
	End       int64 `json:"endOffset"`
}

func savedTopicFields(w *wire, t *SavedTopic) {
	w.string(&t.Name)
	w.bool(&t.Excluded)
	w.i64(&t.Bytes)
	list(w, &t.Partitions, func(w *wire, p *SavedPartition) {
		w.i32(&p.Partition)
		w.i64(&p.Start)
		w.i64(&p.End)
	})
}

func (b *BackupInfo) fields(w *wire) {
	w.string(&b.Cluster)
	w.i64(&b.Number)
	w.string(&b.ID)
	w.i64(&b.TimeMs)
	w.i64(&b.KeptUntilMs)
	w.bool(&b.Complete)
	w.string(&b.Error)
	w.i64(&b.DurationMs)
	w.i64(&b.Offsets)
	w.i64(&b.Bytes)
	w.i32(&b.Topics)
	w.i32(&b.Partitions)
	w.i32(&b.FrozenTopics)
	w.i32(&b.ExcludedTopics)
	w.i32(&b.Groups)
	w.i32(&b.GapCount)
	list(w, &b.Gaps, backupGapFields)
	w.tagged(func(w *wire) { w.bool(&b.Damaged) }, func(w *wire) {
		list(w, &b.Saved, savedTopicFields)
		w.string(&b.SavedError)
	}, func(w *wire) {
		w.bool(&b.Unchecked)
		list(w, &b.DeletedTopics, func(w *wire, t *DeletedTopic) {
			w.string(&t.Name)
			w.i64(&t.Earlier)
		})
	})
}

// BackupGap is a partition that a backup waits for, or has waited for in vain.
type BackupGap struct {
	Topic     string
	Partition int32
	Reason    string
}

func backupGapFields(w *wire, g *BackupGap) {
	w.string(&g.Topic)
	w.i32(&g.Partition)
	w.string(&g.Reason)
}

// BackupProgress is the state of a backup that is being taken.
type BackupProgress struct {
	Number int64
	// Step is that of S16, or 0 if no backup is being taken. Done of Total partitions have ended step 2 or 3; Waiting has some of the others.
	Step, Done, Total int32
	Waiting           []BackupGap
}

func (p *BackupProgress) fields(w *wire) {
	w.i64(&p.Number)
	w.i32(&p.Step)
	w.i32(&p.Done)
	w.i32(&p.Total)
	list(w, &p.Waiting, backupGapFields)
}
