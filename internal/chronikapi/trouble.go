package chronikapi

// The causes of a Trouble.
const (
	TroubleDiskHangs    = "disk-hangs"    // a commit of the node's WAL or metadata log does not finish
	TroubleNoMetadata   = "no-metadata"   // the node answers, but receives no metadata from Peer, the controller
	TroubleCutOff       = "cut-off"       // the node leads partitions, and its follower Peer is silent
	TroubleSlowFollower = "slow-follower" // the node acknowledges the records of its leader Peer too slowly
	TroubleSlowLeader   = "slow-leader"   // the node's own commits are much slower than the acks of its followers
)

// The causes of a Trouble with the reporting node's own WAL.
const (
	TroubleWALDamaged = "wal-damaged" // a damaged slot is not recycled yet
	TroubleWALBlocked = "wal-blocked" // that slot has filled the WAL, so the node accepts no records
)

// MaxTroubles bounds NodeInfoResponse.Troubles.
const MaxTroubles = 256

// Trouble is a node that runs but only half works, as the reporting node sees it. That may be the node itself.
type Trouble struct {
	Cause  string
	NodeID int32
	Peer   int32 // the other end of the link, or 0
	ForMs  int64 // how long it has lasted
	// DelayMs is the age of the commit that hangs, or the time that slow acks or commits take; otherwise 0.
	DelayMs int64
	// Excluded is set while the node is fenced, or kept out of ISRs, for this cause. If it is well again, it returns in ReturnsInMs.
	Excluded    bool
	ReturnsInMs int64
}

func (t *Trouble) fields(w *wire) {
	w.string(&t.Cause)
	w.i32(&t.NodeID)
	w.i32(&t.Peer)
	w.i64(&t.ForMs)
	w.i64(&t.DelayMs)
	w.bool(&t.Excluded)
	w.i64(&t.ReturnsInMs)
}
