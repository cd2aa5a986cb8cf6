package group

import (
	"iter"

	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Kind is the protocol by which the members of a group share their work.
type Kind int8

// The kinds of group. If the log has records of several for one id, the first of them counts.
const (
	KindClassic Kind = iota
	KindConsumer
	KindShare
	kinds
)

// String returns Kafka's name of the type of group.
func (k Kind) String() string { return [...]string{"classic", "consumer", "share"}[k] }

// membership is the part of a group that depends on its kind.
type membership interface {
	kind() Kind
	status() status
	// unused reports whether there is neither a member nor a record. The id is then forgotten, unless it has offsets.
	unused() bool
	// liveRecords appends the whole state to into. A deletion appends a tombstone for each of these records, in reverse order.
	liveRecords(into []statelog.Record) []statelog.Record
	// checkDelete returns an error unless the group may be deleted, or expire.
	checkDelete() error
	// checkCommit returns an error unless the sender may commit all offsets of the request.
	checkCommit(r *CommitRequest, inTransaction bool) error
	// checkFetch returns an error unless the sender may read offsets. ErrGroupNotFound means that there are none.
	checkFetch(memberID string, epoch int32) error
	// subscribes reports whether members may be reading a topic; subscriptions lists those that they are known to read.
	subscribes(topic string) bool
	subscriptions() iter.Seq[string]
	// retention says when offsets of other topics begin to age. It returns false if none may expire now.
	retention() (offsets.Retention, bool)
	// topicsChanged is called after loading, and when topics were created, have grown, or were deleted or restored.
	topicsChanged()
	// topicReplaced is called when a subscribed name has come to mean another topic.
	topicReplaced(why string)
	// close answers waiting requests with err, stops the timers and gives back what was accounted. It appends nothing.
	close(err error)
}

// status is what lists and metrics show of a group.
type status struct {
	protocolType, state string
	members             int
	empty               bool // no member has joined, or is about to
}

// restorer collects the records that one kind has for an id, while the partition is loaded. The log may begin, and a crash may have ended it,
// in the middle of a change.
type restorer interface {
	replay(key, value []byte) error
	// restore returns the membership, or nil if nothing is left of it. Sessions start now. It must not append.
	restore(g *group) membership
}

// storedKind is what the type of a key stands for.
type storedKind struct {
	kind     Kind
	restorer func(m *machine, id string) restorer
}

// restorers is filled by init functions and not modified afterwards.
var restorers = map[int16]storedKind{}

// registerKind names the types of the keys of a kind's records. In each of them the group id follows the type.
func registerKind(kind Kind, newRestorer func(m *machine, id string) restorer, keyTypes ...int16) {
	for _, t := range keyTypes {
		restorers[t] = storedKind{kind, newRestorer}
	}
}
