package chronikapi

// The states of a topic or partition of a mirror. A topic has the first state in this list that one of its partitions has.
const (
	MirrorClosing    = "closing" // between steps 1 and 3 of the cut-over (X14)
	MirrorHalted     = "halted"
	MirrorPaused     = "paused"
	MirrorUnknown    = "unknown" // no leader reports on it, or the source does not answer its leader
	MirrorCopying    = "copying" // in its first copy
	MirrorFollowing  = "following"
	MirrorPromoted   = "promoted"
	MirrorFailedOver = "failed over"
)

// Whether a mirror's source answers the controller.
const (
	SourceUnknown     = "unknown" // not asked yet, or nothing is copied
	SourceReachable   = "reachable"
	SourceUnreachable = "unreachable" // also if it denies access or is another cluster; see SourceError
)

// The states of a group's offsets (X10).
const (
	MirrorGroupEqual     = "equal"          // to those of the source in the last round
	MirrorGroupBehind    = "behind"         // some are not copied yet, or are capped at the local end
	MirrorGroupMembers   = "members here"   // not overwritten
	MirrorGroupCommitted = "committed here" // not overwritten
)

// HiddenPattern replaces the patterns of a mirror for a client that may not describe all topics and groups.
const HiddenPattern = "(hidden)"

// MirrorStatus describes a mirror. Numbers that are unknown are None. Texts can come from the source.
type MirrorStatus struct {
	Name string
	// Deleted is set for a mirror that is gone, and whose read-only topics were restored from the trash (X17). Only Name, Topics and
	// Progress are set then.
	Deleted         bool
	Bootstrap       []string
	SourceClusterID string
	// Login is set if the nodes log in with a file (X16).
	Login                        bool
	TopicPatterns, GroupPatterns []string
	// StartAt is as in CreateMirrorRequest.
	StartAt int64
	// ACLs is set if the mirror was created to copy ACLs, and CopiesACLs while it does (X18).
	ACLs, CopiesACLs bool

	// Source is SourceUnknown, SourceReachable or SourceUnreachable.
	Source string
	// SourceError is the last error of a request to the source, until such a request succeeds.
	SourceError string
	// SourceAgeMs is the time since the source last answered this controller.
	SourceAgeMs int64
	// RoundAgeMs is the time since the last complete round read the groups' offsets (X10), and RoundError is why no later one has ended.
	RoundAgeMs int64
	RoundError string
	// SettingsAgeMs is the time since topics, settings and ACLs were last compared (X11), and SettingsError is why that has failed since.
	SettingsAgeMs int64
	SettingsError string

	// Progress sums up the partitions that are being copied: not those that are paused or halted. It includes hidden topics.
	Progress MirrorProgress
	Topics   []MirrorTopic
	Groups   []MirrorGroup
	// GroupCount and EqualGroups count the groups that are copied, and those in state MirrorGroupEqual, whether or not Groups lists them.
	GroupCount, EqualGroups int64
	Skipped                 []MirrorSkip
	// Excluded are the topics that were deleted here, and are not copied again (X17).
	Excluded []string
	// ACLDifferences and Warnings are sentences.
	ACLDifferences, Warnings []string
	// HiddenTopics counts the topics that the client may not describe, and HiddenHalted their halted partitions.
	HiddenTopics, HiddenHalted int32

	// The rest are tagged fields, and empty if the controller is older.

	// Unchecked are sentences on checks of the source that are denied, or have failed for a minute (X23).
	Unchecked []string
	// SkippedTopics are the whole topics in Skipped that nobody has accepted (X21).
	SkippedTopics []string
	// Access lists the ACLs that the mirror holds back, or that allow more than the source does (X19).
	Access []MirrorAccess
}

// MirrorProgress is how far the copy of a partition, topic or mirror has come. A sum is None if any of its parts is unknown.
type MirrorProgress struct {
	// Lag is the number of offsets that the source had, when it last answered, and that are not committed here.
	Lag int64
	// BehindMs is the age of the newest source end that is committed here; the largest for several partitions.
	BehindMs int64
	// AgeMs is the time since the source answered with the end from which Lag is computed; the largest for several partitions.
	AgeMs int64
	// BytesPerSecond and RecordsPerSecond are the recent rate of the copy.
	BytesPerSecond, RecordsPerSecond int64
	// LeftMs is the time until Lag is 0. It is None if the lag is not shrinking.
	LeftMs int64
	// SkippedOffsets were removed from the source before they were copied (X5).
	SkippedOffsets int64
}

// MirrorTopic describes a topic of a mirror.
type MirrorTopic struct {
	Topic     string
	ID        [16]byte
	State     string
	Compacted bool
	Progress  MirrorProgress
	// PartitionCount counts all partitions. Halted counts those that are halted (X8), Unverified those that could not be compared with
	// the source (X7), and Ignored those that rounds do not wait for (X10).
	PartitionCount, Halted, Unverified, Ignored int32
	// Error is the first error of a partition that is being retried.
	Error string
	// CutOverMs is the time of the cut-over in Unix milliseconds, that of step 1 while the topic is closing, or None.
	CutOverMs int64
	// SourceGrown is how many offsets the source has beyond the cut-over offsets of a writable topic, without accepted ones (X23); None if
	// that is unknown, and for other topics.
	SourceGrown int64
	Partitions  []MirrorPartition
	// Lost counts the offsets that the source deleted before they were copied, without accepted ones (X23). It is a tagged field.
	Lost int64
	// NotWatched is set for a writable topic whose last check for growth has failed. It is a tagged field.
	NotWatched bool
	// Discarded counts the copied offsets that were given up as damaged, without accepted ones. Damaged counts
	// the read-only partitions whose leader is damaged. Both are tagged fields.
	Discarded int64
	Damaged   int32
	// AcceptedMissing counts the accepted offsets that are left out of Lost, Discarded and SourceGrown.
	// It is a tagged field.
	AcceptedMissing int64
}

// MirrorPartition describes a partition of a mirror.
type MirrorPartition struct {
	Partition, Leader int32
	State             string
	// SourceEnd is the source's high watermark, and End the local one.
	SourceEnd, End      int64
	Progress            MirrorProgress
	OpenTransactions    int64
	Unverified, Ignored bool
	// Error is why the leader's last fetch has failed.
	Error string
	// HaltCode is empty unless the partition is halted. HaltMs is in Unix milliseconds.
	HaltCode, HaltText string
	HaltOffset, HaltMs int64
	// CutOverOffset is None until the partition is writable.
	CutOverOffset int64
}

// MirrorGroup describes the copied offsets of a group.
type MirrorGroup struct {
	Group string
	State string
	// Diverged is set if its offsets are not overwritten, and have advanced on the source within the last hour (X22).
	Diverged bool
}

func mirrorStatusFields(w *wire, m *MirrorStatus) {
	w.string(&m.Name)
	w.bool(&m.Deleted)
	list(w, &m.Bootstrap, (*wire).string)
	w.string(&m.SourceClusterID)
	w.bool(&m.Login)
	list(w, &m.TopicPatterns, (*wire).string)
	list(w, &m.GroupPatterns, (*wire).string)
	w.i64(&m.StartAt)
	w.bool(&m.ACLs)
	w.bool(&m.CopiesACLs)
	w.string(&m.Source)
	w.string(&m.SourceError)
	w.i64(&m.SourceAgeMs)
	w.i64(&m.RoundAgeMs)
	w.string(&m.RoundError)
	w.i64(&m.SettingsAgeMs)
	w.string(&m.SettingsError)
	m.Progress.fields(w)
	list(w, &m.Topics, mirrorTopicFields)
	list(w, &m.Groups, func(w *wire, g *MirrorGroup) {
		w.string(&g.Group)
		w.string(&g.State)
		w.tagged(func(w *wire) { w.bool(&g.Diverged) })
	})
	w.i64(&m.GroupCount)
	w.i64(&m.EqualGroups)
	list(w, &m.Skipped, mirrorSkipFields)
	list(w, &m.Excluded, (*wire).string)
	list(w, &m.ACLDifferences, (*wire).string)
	list(w, &m.Warnings, (*wire).string)
	w.i32(&m.HiddenTopics)
	w.i32(&m.HiddenHalted)
	w.tagged(
		func(w *wire) { list(w, &m.Unchecked, (*wire).string) },
		func(w *wire) { list(w, &m.SkippedTopics, (*wire).string) },
		func(w *wire) { list(w, &m.Access, mirrorAccessFields) },
	)
}

func (p *MirrorProgress) fields(w *wire) {
	w.i64(&p.Lag)
	w.i64(&p.BehindMs)
	w.i64(&p.AgeMs)
	w.i64(&p.BytesPerSecond)
	w.i64(&p.RecordsPerSecond)
	w.i64(&p.LeftMs)
	w.i64(&p.SkippedOffsets)
}

func mirrorTopicFields(w *wire, t *MirrorTopic) {
	w.string(&t.Topic)
	w.id(&t.ID)
	w.string(&t.State)
	w.bool(&t.Compacted)
	t.Progress.fields(w)
	w.i32(&t.PartitionCount)
	w.i32(&t.Halted)
	w.i32(&t.Unverified)
	w.i32(&t.Ignored)
	w.string(&t.Error)
	w.i64(&t.CutOverMs)
	w.i64(&t.SourceGrown)
	list(w, &t.Partitions, mirrorPartitionFields)
	w.tagged(func(w *wire) { w.i64(&t.Lost) }, func(w *wire) { w.bool(&t.NotWatched) },
		func(w *wire) { w.i64(&t.Discarded) }, func(w *wire) { w.i32(&t.Damaged) },
		func(w *wire) { w.i64(&t.AcceptedMissing) })
}

func mirrorPartitionFields(w *wire, p *MirrorPartition) {
	w.i32(&p.Partition)
	w.i32(&p.Leader)
	w.string(&p.State)
	w.i64(&p.SourceEnd)
	w.i64(&p.End)
	p.Progress.fields(w)
	w.i64(&p.OpenTransactions)
	w.bool(&p.Unverified)
	w.bool(&p.Ignored)
	w.string(&p.Error)
	w.string(&p.HaltCode)
	w.string(&p.HaltText)
	w.i64(&p.HaltOffset)
	w.i64(&p.HaltMs)
	w.i64(&p.CutOverOffset)
}

// The states of a MirrorAccess.
const (
	AccessOpen     = "open"
	AccessAccepted = "accepted"
	AccessWarning  = "warning" // made by hand, in a cluster that cannot accept differences yet
)

// MirrorAccess is a difference in access between a mirror and its source (X19).
type MirrorAccess struct {
	Text, State string
	// Remove says whether deleting or creating the ACL here corrects the difference.
	Remove                                                          bool
	Resource, Pattern, Name, Principal, Host, Operation, Permission string
}

func mirrorAccessFields(w *wire, a *MirrorAccess) {
	w.string(&a.Text)
	w.string(&a.State)
	w.bool(&a.Remove)
	w.string(&a.Resource)
	w.string(&a.Pattern)
	w.string(&a.Name)
	w.string(&a.Principal)
	w.string(&a.Host)
	w.string(&a.Operation)
	w.string(&a.Permission)
}

// MirrorNotComparedYet is in MirrorStatus.Unchecked until the controller has compared the mirror with
// its source for the first time.
const MirrorNotComparedYet = "the source's topics, settings and ACLs yet: this controller's first comparison is still running"
