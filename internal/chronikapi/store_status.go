package chronikapi

// The states of a cluster's store.
const (
	StoreNone         = "none"          // no node that answers has a [store] section
	StoreNeedsUpgrade = "needs-upgrade" // one has, but metadata.version is too low
	StoreSettingUp    = "setting-up"    // the controller has not created the object owner yet
	StoreReady        = "ready"
)

// What a node reports about its access to the store.
const (
	AccessOK           = "ok"
	AccessUnknown      = "unknown" // it has not tried yet
	AccessSilent       = "no-answer"
	AccessNoSection    = "no-section"
	AccessOtherURL     = "other-url"
	AccessUnreachable  = "unreachable"
	AccessDenied       = "denied"
	AccessNoBucket     = "no-bucket"
	AccessNoConditions = "no-conditional-writes"
	AccessNoOwner      = "owner-missing"
	AccessNotOwned     = "not-owned"
	AccessFull         = "full" // reads and deletes work
)

// What the store does for a topic.
const (
	TopicTiered   = "tiered"
	TopicBackedUp = "backed-up"
	TopicExcluded = "excluded"
)

// MaxStoreProblems bounds StoreStatus.Blocked, Failing and Lost, and Failures of its Restore.
const MaxStoreProblems = 100

// StoreStatus is the state of the store. In all its parts, a number that is unknown is None, and times are in Unix milliseconds, 0 for never.
// A Topic is empty if the user may not describe it.
type StoreStatus struct {
	State string `json:"state"`
	// URL is that of the cluster, or of a node until the store is ready.
	URL   string `json:"url"`
	NowMs int64  `json:"nowMs"`
	// StoredBytes is the size of the records that the heads refer to, also of topics in the trash. WaitingBytes are still to be uploaded.
	StoredBytes  int64        `json:"storedBytes"`
	WaitingBytes int64        `json:"waitingBytes"`
	Backups      StoreBackups `json:"backups"`
	Sweep        StoreSweep   `json:"sweep"`
	Restore      StoreRestore `json:"restore,omitzero"`
	Nodes        []StoreNode  `json:"nodes"`
	Topics       []StoreTopic `json:"topics"`
	// HiddenTopics counts those that Topics leaves out because the user may not describe them.
	HiddenTopics int32          `json:"hiddenTopics"`
	Blocked      []StoreBlocked `json:"blocked"`
	Failing      []StoreFailure `json:"failing"`
	Lost         []StoreLoss    `json:"lost"`
	// Usage is not in the JSON of this struct, because a document that embeds it lists new fields last.
	Usage StoreUsage `json:"-"`
}

func (s *StoreStatus) fields(w *wire) {
	w.string(&s.State)
	w.string(&s.URL)
	w.i64(&s.NowMs)
	w.i64(&s.StoredBytes)
	w.i64(&s.WaitingBytes)
	s.Backups.fields(w)
	w.tags()
	s.Sweep.fields(w)
	w.tags()
	s.Restore.fields(w)
	w.tags()
	list(w, &s.Nodes, func(w *wire, v *StoreNode) { v.fields(w) })
	list(w, &s.Topics, func(w *wire, v *StoreTopic) { v.fields(w) })
	w.i32(&s.HiddenTopics)
	list(w, &s.Blocked, func(w *wire, v *StoreBlocked) { v.fields(w) })
	list(w, &s.Failing, func(w *wire, v *StoreFailure) { v.fields(w) })
	list(w, &s.Lost, func(w *wire, v *StoreLoss) { v.fields(w) })
	w.tagged(s.Usage.fields)
}

// StoreUsage is the result of listing all objects of the cluster, including those of older backups and garbage.
type StoreUsage struct {
	// MeasuredMs is when the listing began. Without one it is 0, and the numbers are unknown.
	MeasuredMs int64 `json:"measuredMs"`
	Bytes      int64 `json:"bytes"`
	Objects    int64 `json:"objects"`
}

func (u *StoreUsage) fields(w *wire) {
	w.i64(&u.MeasuredMs)
	w.i64(&u.Bytes)
	w.i64(&u.Objects)
}

// StoreBackups is the state of the backups.
type StoreBackups struct {
	// IntervalMs is 0 if none are scheduled.
	IntervalMs int64 `json:"intervalMs"`
	// ExpectedSinceMs is when the store was set up or a restore ended. It is 0 while there are neither topics nor backups.
	ExpectedSinceMs int64 `json:"expectedSinceMs"`
	// Newest and NewestComplete are numbers of backups, 0 for none. NewestCompleteMs is when that one began.
	Newest           int64 `json:"newest"`
	NewestComplete   int64 `json:"newestComplete"`
	NewestCompleteMs int64 `json:"newestCompleteMs"`
	// Gaps are some of the partitions that make Newest incomplete, if the controller has taken it.
	Gaps []StoreFailure `json:"gaps,omitempty"`
	// Running is the number of the backup that is being taken, or 0. Done of Total partitions have ended its Step of S16.
	Running int64 `json:"running"`
	Step    int32 `json:"step"`
	Done    int32 `json:"done"`
	Total   int32 `json:"total"`
	// Error says why the last attempt has failed.
	Error string `json:"error,omitempty"`
	// Damaged is the backup in which a verification has found damage that cannot be repaired, or 0. Damage describes it.
	// DamageNeedsReadAll is set if only a verification that reads every byte can tell that it is gone.
	Damaged            int64  `json:"damaged,omitempty"`
	Damage             string `json:"damage,omitempty"`
	DamageNeedsReadAll bool   `json:"damageNeedsReadAll,omitempty"`
	// ExpiryPaused says why no backup expires, or is empty.
	ExpiryPaused string `json:"expiryPaused,omitempty"`
	// Unchecked is set while the controller checks the stored partitions or the newest complete backup
	// for damage that may have been found before its election, or that it has reason to expect.
	Unchecked bool `json:"unchecked,omitempty"`
	// DamagedLastCopy is the newest damaged backup with a deleted topic that no later intact one has, or 0.
	DamagedLastCopy int64 `json:"damagedLastCopy,omitempty"`
}

func (b *StoreBackups) fields(w *wire) {
	w.i64(&b.IntervalMs)
	w.i64(&b.ExpectedSinceMs)
	w.i64(&b.Newest)
	w.i64(&b.NewestComplete)
	w.i64(&b.NewestCompleteMs)
	list(w, &b.Gaps, func(w *wire, v *StoreFailure) { v.fields(w) })
	w.i64(&b.Running)
	w.i32(&b.Step)
	w.i32(&b.Done)
	w.i32(&b.Total)
	w.string(&b.Error)
	w.i64(&b.Damaged)
	w.string(&b.Damage)
	w.bool(&b.DamageNeedsReadAll)
	w.tagged(
		func(w *wire) { w.string(&b.ExpiryPaused) },
		func(w *wire) { w.bool(&b.Unchecked) },
		func(w *wire) { w.i64(&b.DamagedLastCopy) },
	)
}

// StoreSweep is the state of the sweeps (S9).
type StoreSweep struct {
	Running bool `json:"running"`
	// LastMs is the time of the last one that was completed. It has deleted DeletedBytes, and skipped some topics or partitions.
	LastMs       int64 `json:"lastMs"`
	DeletedBytes int64 `json:"deletedBytes"`
	Skipped      int64 `json:"skipped"`
	// Reason explains one that it has skipped, if the controller knows it. Error says why the last attempt has stopped.
	Reason string `json:"reason,omitempty"`
	Error  string `json:"error,omitempty"`
}

func (s *StoreSweep) fields(w *wire) {
	w.bool(&s.Running)
	w.i64(&s.LastMs)
	w.i64(&s.DeletedBytes)
	w.i64(&s.Skipped)
	w.string(&s.Reason)
	w.string(&s.Error)
}

// StoreRestore is a restore that has not ended (S17).
type StoreRestore struct {
	// Phase is empty if there is none.
	Phase            string `json:"phase"`
	Backup           int64  `json:"backup"`
	Partitions       int32  `json:"partitions"`
	FilledPartitions int32  `json:"filledPartitions"`
	FailedPartitions int32  `json:"failedPartitions"`
	Bytes            int64  `json:"bytes"`
	FilledBytes      int64  `json:"filledBytes"`
	// Error says why the controller has stopped, and Failures why partitions have.
	Error    string         `json:"error,omitempty"`
	Failures []StoreFailure `json:"failures,omitempty"`
	// OnlyTopics counts the topics of a restore of topics, beside which the cluster works as usual. It is 0 for a whole restore.
	OnlyTopics int32 `json:"onlyTopics,omitempty"`
}

func (r *StoreRestore) fields(w *wire) {
	w.string(&r.Phase)
	w.i64(&r.Backup)
	w.i32(&r.Partitions)
	w.i32(&r.FilledPartitions)
	w.i32(&r.FailedPartitions)
	w.i64(&r.Bytes)
	w.i64(&r.FilledBytes)
	w.string(&r.Error)
	list(w, &r.Failures, func(w *wire, v *StoreFailure) { v.fields(w) })
	w.tagged(func(w *wire) { w.i32(&r.OnlyTopics) })
}

// StoreNode is the view of one node.
type StoreNode struct {
	ID int32 `json:"id"`
	// Access is one of the constants above, and Error the cause.
	Access string `json:"access"`
	Error  string `json:"error,omitempty"`
	URL    string `json:"url"`
	// RoomBytes is the space on its disk above min_free_bytes. GrowthBytesPerSecond is how fast records of tiered topics arrive there.
	RoomBytes            int64 `json:"roomBytes"`
	GrowthBytesPerSecond int64 `json:"growthBytesPerSecond"`
	// RetentionMs is its store.backup_retention. It is 0 if the node has no section, or does not report it.
	RetentionMs int64 `json:"retentionMs,omitempty"`
}

func (n *StoreNode) fields(w *wire) {
	w.i32(&n.ID)
	w.string(&n.Access)
	w.string(&n.Error)
	w.string(&n.URL)
	w.i64(&n.RoomBytes)
	w.i64(&n.GrowthBytesPerSecond)
	w.tagged(func(w *wire) { w.i64(&n.RetentionMs) })
}

// StoreTopic is a topic. Its sizes are those of one copy.
type StoreTopic struct {
	Topic string `json:"topic"`
	// Mode is TopicTiered, TopicBackedUp or TopicExcluded. Frozen is remote.log.copy.disable.
	Mode         string `json:"mode"`
	Frozen       bool   `json:"frozen"`
	StoredBytes  int64  `json:"storedBytes"`
	LocalBytes   int64  `json:"localBytes"`
	WaitingBytes int64  `json:"waitingBytes"`
}

func (t *StoreTopic) fields(w *wire) {
	w.string(&t.Topic)
	w.string(&t.Mode)
	w.bool(&t.Frozen)
	w.i64(&t.StoredBytes)
	w.i64(&t.LocalBytes)
	w.i64(&t.WaitingBytes)
}

// StoreBlocked is a partition whose upload waits for the transaction that began at Offset (S3).
type StoreBlocked struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	ProducerID int64  `json:"producerId"`
	Offset     int64  `json:"offset"`
	ForMs      int64  `json:"forMs"`
}

func (b *StoreBlocked) fields(w *wire) {
	w.string(&b.Topic)
	w.i32(&b.Partition)
	w.i64(&b.ProducerID)
	w.i64(&b.Offset)
	w.i64(&b.ForMs)
}

// StoreFailure is a partition with an error.
type StoreFailure struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Error     string `json:"error,omitempty"`
	ForMs     int64  `json:"forMs"`
	// OnlyCopy is set if local retention has stopped because the disks have the rest of a lost object (S7). They have its records from
	// OnDiskFrom, which is 0 if the object is a page of the manifest.
	OnlyCopy   bool  `json:"onlyCopy,omitempty"`
	OnDiskFrom int64 `json:"onDiskFrom,omitempty"`
}

// LogDamaged is part of the reason for a failing upload, or for a gap of a backup, if the cause is damage
// on the leader's disk.
const LogDamaged = "its log is damaged"

func (f *StoreFailure) fields(w *wire) {
	w.string(&f.Topic)
	w.i32(&f.Partition)
	w.string(&f.Error)
	w.i64(&f.ForMs)
	w.tagged(func(w *wire) {
		w.bool(&f.OnlyCopy)
		w.i64(&f.OnDiskFrom)
	})
}

// StoreLoss names offsets that cannot be read, because an object is missing or damaged (S13).
type StoreLoss struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
	Missing     bool   `json:"missing"`
	Object      string `json:"object"`
}

func (l *StoreLoss) fields(w *wire) {
	w.string(&l.Topic)
	w.i32(&l.Partition)
	w.i64(&l.FirstOffset)
	w.i64(&l.LastOffset)
	w.bool(&l.Missing)
	w.string(&l.Object)
}
