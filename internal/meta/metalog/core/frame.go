package core

// FrameKind is the kind of a frame in the log's files, and of the wal record that contains it.
type FrameKind uint8

// The kinds of frames. All but FrameEntry are local to a member.
const (
	// FrameEntry is an entry appended at the end.
	FrameEntry FrameKind = 16
	// FramePromise: lower ballots are no longer accepted.
	FramePromise FrameKind = 17
	// FrameTruncate: the log ends at Offset. Files are never truncated (M24).
	FrameTruncate FrameKind = 18
	// FrameFault: entries from Offset on may have been lost, and the log was cut there.
	FrameFault FrameKind = 19
	// FrameClear: the fault is repaired.
	FrameClear FrameKind = 20
	// FrameReset: the image at At replaces the log.
	FrameReset FrameKind = 21
	// FramePeer: the latest known process of another member.
	FramePeer FrameKind = 22
	// FrameBoot: a process of this member.
	FrameBoot FrameKind = 23
)

// PeerBoot identifies a process of a member by its durable boot counter and its nonce.
type PeerBoot struct {
	Member Member
	Boot   uint64
	Nonce  uint64
}

// Frame is a record to write. Kind determines which fields are used.
type Frame struct {
	Kind   FrameKind
	Known  int64 // the commit when the frame was made; set in every frame
	Entry  Entry
	Ballot Ballot
	Offset int64
	At     Position
	Peer   PeerBoot
}
