package chronikapi

// The actions of ManageBackupRequest.
const (
	BackupNow    = "now"
	BackupKeep   = "keep"
	BackupVerify = "verify"
	// BackupDelete needs Number and ID, and refuses the newest complete backup. BackupDeleteAny deletes that one too.
	BackupDelete    = "delete"
	BackupDeleteAny = "delete-any"
)

// ManageBackupRequest asks the controller to take, keep, verify or delete a backup. The client repeats it until the response is Done.
type ManageBackupRequest struct {
	versioned
	Action string
	// Job is chosen by the client, and tells a repetition from a new request. A new controller begins the job again.
	Job [16]byte
	// Number selects the backup to keep or verify; 0 is the newest. ID is as in DescribeBackupsRequest.
	Number int64
	ID     string
	// KeepMs is for how long from now the backup is kept: 0 releases it, and KeptUntilReleased sets no limit.
	KeepMs int64
	// From and Cluster make BackupVerify use the backups below a URL, as in DescribeBackupsRequest.
	From, Cluster string
	// ReadAll makes BackupVerify read every byte.
	ReadAll bool
}

func (r *ManageBackupRequest) fields(w *wire) {
	w.string(&r.Action)
	w.id(&r.Job)
	w.i64(&r.Number)
	w.string(&r.ID)
	w.i64(&r.KeepMs)
	w.string(&r.From)
	w.string(&r.Cluster)
	w.bool(&r.ReadAll)
}

// ManageBackupResponse says how far a job has come.
type ManageBackupResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	Done         bool
	// Backup is set when the job is done, and from the start of a verification.
	Backup BackupInfo
	// Warning says why the store does not show the result yet. The controller keeps trying.
	Warning string
	// Running is the backup that BackupNow takes, or waits for.
	Running BackupProgress
	// Partitions, Objects and Bytes count what BackupVerify has checked. Damage lists some of the Damaged objects.
	Partitions, Objects, Bytes, Damaged int64
	Damage                              []BackupDamage
}

// RepairedByNextBackup is the Repair of a partition whose leader has agreed to upload it again.
const RepairedByNextBackup = "the next backup uploads the partition again"

// BackupDamage is an object that is missing or damaged.
type BackupDamage struct {
	Object string
	// Topic is empty for an object that holds no records. The object stands for the offsets from First to before End.
	Topic      string
	Partition  int32
	First, End int64
	Problem    string
	// Repair says what becomes of the partition in later backups; it is empty for another cluster's.
	Repair string
}

func (r *ManageBackupResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.bool(&r.Done)
	r.Backup.fields(w)
	w.tags()
	w.string(&r.Warning)
	r.Running.fields(w)
	w.tags()
	w.i64(&r.Partitions)
	w.i64(&r.Objects)
	w.i64(&r.Bytes)
	w.i64(&r.Damaged)
	list(w, &r.Damage, func(w *wire, d *BackupDamage) {
		w.string(&d.Object)
		w.string(&d.Topic)
		w.i32(&d.Partition)
		w.i64(&d.First)
		w.i64(&d.End)
		w.string(&d.Problem)
		w.string(&d.Repair)
	})
}
