package chronikapi

// The states in a ClaimStoreResponse.
const (
	// ClaimRunning means that the client must ask again.
	ClaimRunning = "running"
	// ClaimPlanned answers ValidateOnly.
	ClaimPlanned = "planned"
	// ClaimNeedless means that the cluster owns the store already. Nothing was changed.
	ClaimNeedless = "owned"
	ClaimDone     = "claimed"
	// ForgetPlanned and ForgetDone answer a request with Forget.
	ForgetPlanned = "forget-planned"
	ForgetDone    = "forgotten"
)

// The kinds of a ClaimChange.
const (
	// ClaimReset is a tiered log that lacks the stored records From to To-1. It continues after them, and loses nothing.
	ClaimReset = "reset"
	// ClaimDiscard is a tiered log that differs from the store. Its local records From to To-1 give way to the stored ones.
	ClaimDiscard = "discard"
	// ClaimLost is a tiered log whose records From to To-1, or some of them, are neither in the store nor on the disks.
	ClaimLost = "lost"
	// ClaimLostInTrash is the same for a topic in the trash, whose name another may have by now. Only giving up the store reports it.
	ClaimLostInTrash = "lost-in-trash"
	// ClaimNewer is a log that is not tiered. The store has other records for it, up to To-1, which only backups keep.
	ClaimNewer = "newer"
	// ClaimUnknown is a topic, named by its id, or a partition that only the store has. Its objects stay.
	ClaimUnknown = "unknown"
)

// MaxClaimChanges bounds the changes in a response. Those that lose records come first.
const MaxClaimChanges = 10_000

// ClaimStoreRequest asks the controller to make the cluster the owner of its store (S6). It is answered at once. The client repeats it until
// the state is not ClaimRunning. A claim that has begun continues without the client.
type ClaimStoreRequest struct {
	versioned
	// Attempt is chosen at random by the client, for each plan and for each claim.
	Attempt [16]byte
	// ValidateOnly only returns the plan.
	ValidateOnly bool
	// KeepLogs lets the disks win where they differ from the store.
	KeepLogs bool
	// Losses is that of the plan which the user has confirmed. A claim that finds more fails before it changes a head.
	Losses int32
	// Forget gives up the store instead (S19), and is answered when that is done. An earlier release skips the field, so a client first asks
	// for the plan, and continues only after ForgetPlanned.
	Forget bool
}

func (r *ClaimStoreRequest) fields(w *wire) {
	w.id(&r.Attempt)
	w.bool(&r.ValidateOnly)
	w.bool(&r.KeepLogs)
	w.i32(&r.Losses)
	w.tagged(func(w *wire) { w.bool(&r.Forget) })
}

// ClaimStoreResponse is the state of a claim.
type ClaimStoreResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	State        string
	// Progress is a phrase, while the state is ClaimRunning.
	Progress string
	Plan     ClaimPlan
}

// ClaimPlan is what a claim changes.
type ClaimPlan struct {
	Cluster string
	// URL is the controller's store.url, and FormerURL the one in the metadata, if that is another one.
	URL, FormerURL string
	// Reason says why the cluster does not own the store. Missing is set if the object owner does not exist.
	Reason  string
	Missing bool
	// Kept, Adopted and Uploaded count the partitions that keep their manifest, get another one of the store, and are uploaded again.
	Kept, Adopted, Uploaded int32
	// AdoptedBackups were not in the metadata, DroppedBackups are not in the store, and UnreadableBackups are damaged there.
	AdoptedBackups, DroppedBackups, UnreadableBackups int32
	// HeldBackup is the newest complete one of the adopted backups, or 0. It is kept until HeldUntilMs.
	HeldBackup, HeldUntilMs int64
	// Losses counts the changes that lose records, and Omitted the changes that are not listed.
	Losses, Omitted int32
	Changes         []ClaimChange
	// Owned is set if the cluster owns the store, so that the claim only rebuilds lost manifests.
	Owned bool
}

// ClaimChange is something that the user must know about a partition. Partition is -1 for a whole topic.
type ClaimChange struct {
	Kind      string
	Topic     string
	Partition int32
	From, To  int64
}

// Loses reports whether the change loses records.
func (c ClaimChange) Loses() bool {
	return c.Kind == ClaimDiscard || c.Kind == ClaimLost || c.Kind == ClaimLostInTrash
}

func (r *ClaimStoreResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	p := &r.Plan
	for _, s := range []*string{&r.ErrorMessage, &r.State, &r.Progress, &p.Cluster, &p.URL, &p.FormerURL, &p.Reason} {
		w.string(s)
	}
	w.bool(&p.Missing)
	for _, n := range []*int32{&p.Kept, &p.Adopted, &p.Uploaded, &p.AdoptedBackups, &p.DroppedBackups, &p.UnreadableBackups, &p.Losses, &p.Omitted} {
		w.i32(n)
	}
	w.i64(&p.HeldBackup)
	w.i64(&p.HeldUntilMs)
	list(w, &p.Changes, func(w *wire, c *ClaimChange) {
		w.string(&c.Kind)
		w.string(&c.Topic)
		w.i32(&c.Partition)
		w.i64(&c.From)
		w.i64(&c.To)
	})
	w.tagged(func(w *wire) { w.bool(&p.Owned) })
}
