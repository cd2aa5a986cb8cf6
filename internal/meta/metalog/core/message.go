package core

// MessageType is the type of a message. It determines which fields of Message are used.
type MessageType uint8

// The messages. Zero is invalid.
const (
	// MsgFence asks for a promise to Ballot.
	MsgFence MessageType = 1
	// MsgPromise answers MsgFence when the promise is durable: Report.
	MsgPromise MessageType = 2
	// MsgRefuse answers any message whose ballot is not accepted: Promised.
	MsgRefuse MessageType = 3
	// MsgAppend replicates: Prev, Entries, Commit, LeaderEnd, ToNonce.
	MsgAppend MessageType = 4
	// MsgAck answers MsgAppend and MsgInstall when everything below End is durable: End, Faulty.
	MsgAck MessageType = 5
	// MsgNack answers an Append whose Prev is not in the log: End, Commit, Faulty.
	MsgNack MessageType = 6
	// MsgFetch asks the member with the best log for entries: Offset, MaxBytes. A new leader sends it.
	MsgFetch MessageType = 7
	// MsgFetched answers MsgFetch: Prev, Entries, or Image if Offset is below the start of the log.
	MsgFetched MessageType = 8
	// MsgInstall sends an image to a member that lacks entries below the start of the leader's log: Image.
	MsgInstall MessageType = 9
)

// Message is a message between two members. It must not be modified after it was sent. The transport may lose, repeat, delay and reorder
// messages.
type Message struct {
	Type MessageType
	// From and To are members. A member drops messages that are for another one.
	From, To Member
	// FromBoot is the sender's durable boot counter, FromNonce the nonce of its process.
	FromBoot  uint64
	FromNonce uint64
	Ballot    Ballot

	Promised  Ballot     // Refuse
	Report    *Report    // Promise
	Prev      Position   // Append, Fetched
	Entries   []Entry    // Append, Fetched
	Commit    int64      // Append, Nack
	LeaderEnd int64      // Append
	ToNonce   uint64     // Append: the nonce of the receiver's process as the leader knows it, 0 if unknown
	End       int64      // Ack, Nack
	Faulty    bool       // Ack, Nack
	Offset    int64      // Fetch: first offset wanted
	MaxBytes  int32      // Fetch
	Image     *ImageFile // Install, Fetched
}

// Report describes a member's log in a promise.
type Report struct {
	Last    Position
	Start   int64
	Commit  int64
	Lineage []EpochSpan
	Voters  VoterSet
	Fault   *Fault
}

// ImageMeta is the metadata of an image.
type ImageMeta struct {
	// At is the position of the image, which contains all entries below At.End.
	At      Position
	Lineage []EpochSpan
	Voters  VoterSet
}

// ImageFile is an encoded image with its metadata, as it is sent and stored.
type ImageFile struct {
	Meta ImageMeta
	Data []byte
}
