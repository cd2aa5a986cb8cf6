package chronikapi

// Where a mirror starts, other than at a time. The values are those of Kafka's ListOffsets.
const (
	MirrorFromEarliest int64 = -2
	MirrorFromLatest   int64 = -1
)

// CreateMirrorRequest asks the controller to check a source and, if there is no obstacle, to begin copying it (X1).
type CreateMirrorRequest struct {
	versioned
	// ID is chosen at random by the client. A request that is repeated after an unknown outcome finds its mirror by it.
	ID   [16]byte
	Name string
	// Bootstrap has the source's addresses as HOST:PORT. It may be empty if the nodes have a login file for Name (X16).
	Bootstrap []string
	// Topics and Groups are patterns; none selects everything.
	Topics, Groups []string
	// StartAt is MirrorFromEarliest, MirrorFromLatest, or a time in Unix milliseconds.
	StartAt int64
	NoACLs  bool
	// ValidateOnly only checks the source.
	ValidateOnly bool
	// Tier has the patterns of the topics whose copies are tiered (X26). Builds before metadata.version 5 ignore it.
	Tier []string
}

func (r *CreateMirrorRequest) fields(w *wire) {
	w.id(&r.ID)
	w.string(&r.Name)
	list(w, &r.Bootstrap, (*wire).string)
	list(w, &r.Topics, (*wire).string)
	list(w, &r.Groups, (*wire).string)
	w.i64(&r.StartAt)
	w.bool(&r.NoACLs)
	w.bool(&r.ValidateOnly)
	w.tagged(func(w *wire) { list(w, &r.Tier, (*wire).string) })
}

// CreateMirrorResponse is the result of the check. Obstacles are no error of the request: ErrorCode is 0, and Created is false.
type CreateMirrorResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string
	// Created is set if the mirror exists now.
	Created bool
	// Repeated is set if an earlier request with this ID has created it. The source was not checked again, and the numbers are None.
	Repeated        bool
	SourceClusterID string
	// Obstacles and Warnings are sentences. They can contain text from the source.
	Obstacles, Warnings []string
	// Topics, Partitions, Groups and ACLs count what is copied; Bytes is the size of one replica of it. Each is None if it is unknown.
	Topics, Partitions, Groups, ACLs, Bytes int64
	// DiskPercent is how full the disks are after the copy, or None.
	DiskPercent int64
	// Users are named by the copied ACLs or known to the source, and have no password here.
	Users   []string
	Skipped []MirrorSkip
	// Tiered counts the topics whose copies are tiered (X26).
	Tiered int64
}

// MirrorSkip is a topic, or one of its settings, that is not copied.
type MirrorSkip struct {
	Topic string
	// Setting is empty if the whole topic is skipped.
	Setting string
	Reason  string
}

func mirrorSkipFields(w *wire, s *MirrorSkip) {
	w.string(&s.Topic)
	w.string(&s.Setting)
	w.string(&s.Reason)
}

func (r *CreateMirrorResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.bool(&r.Created)
	w.bool(&r.Repeated)
	w.string(&r.SourceClusterID)
	list(w, &r.Obstacles, (*wire).string)
	list(w, &r.Warnings, (*wire).string)
	w.i64(&r.Topics)
	w.i64(&r.Partitions)
	w.i64(&r.Groups)
	w.i64(&r.ACLs)
	w.i64(&r.Bytes)
	w.i64(&r.DiskPercent)
	list(w, &r.Users, (*wire).string)
	list(w, &r.Skipped, mirrorSkipFields)
	w.tagged(func(w *wire) { w.i64(&r.Tiered) })
}
