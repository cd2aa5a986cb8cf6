package metalog

// Genesis describes how the cluster was founded. It is the same on every member and precedes the first entry of the log.
type Genesis struct {
	ClusterID string
	// Founders are the voters before the first Voters entry.
	Founders        []Member
	MetadataVersion int32
	Features        map[string]int16
	TimestampMs     int64
}

// Status describes the log on this node. It is immutable.
type Status struct {
	Self   Member
	Role   Role
	Ballot Ballot // the ballot promised last
	// Leader leads in Ballot, as far as this node knows; zero if no leader has sent anything yet.
	Leader Member
	// Epoch is the epoch of the last entry.
	Epoch    uint64
	Start    int64 // first readable offset
	Commit   int64 // entries below are committed (the high watermark)
	Applied  int64 // entries below are in the image
	End      int64 // entries below are in this node's log
	Durable  int64 // entries below are durable on this node
	Snapshot int64 // entries below are in the newest image file
	Fault    *Fault
	// Contested is set when a member follows another leader of this node's term. Only a new term resolves it.
	Contested bool
	Voters    VoterSet
	// Banned are the members whose disk was restored to an older state. This node ignores them; see core.Consensus.Handshake.
	Banned      []Member
	LastHash    Hash // of the entry at End-1
	Followers   []FollowerStatus
	ProposalsIn int64 // proposals accepted since the start
}

// FollowerStatus is a leader's view of another member. Only a leader reports it.
type FollowerStatus struct {
	Member Member
	Voter  bool
	Faulty bool
	// Match is the end of the entries that are durable on the member and equal to the leader's log.
	Match int64
	// Next is the offset of the next entry to send.
	Next int64
	// LastAckMs is the time of the last reply, CaughtUpMs the last time when Match was the end of the leader's log. Both are Unix
	// milliseconds, 0 for never.
	LastAckMs  int64
	CaughtUpMs int64
}
