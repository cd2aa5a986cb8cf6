package statelog

// Machine is the state of one partition in one term. It does no I/O, reads no clock and starts no goroutine: it has a Journal for all of that.
type Machine interface {
	// Load applies a stored record; a nil value is a tombstone. Key and value are valid only during the call. It must not append.
	Load(key, value []byte) error
	// Loaded is called once, after the last record and before the first request. It may append and arm timers.
	Loaded()
	// Len returns the number of ids, for the node's log.
	Len() int
	// IDs returns the ids whose records the cleaner has to keep.
	IDs() []string
	// LiveRecords appends the records that give an id the state of its last append, durable or not. An id that is gone has none.
	LiveRecords(id string, into []Record) []Record
	// Drop answers the requests that wait in the machine with err, and releases what it counts against limits of the node. It is called
	// once, also if loading has failed. Answers that are held in the Journal follow.
	Drop(err error)
}

// Transactional is a Machine whose partitions take part in transactions.
type Transactional interface {
	Machine
	// LoadPending is Load for a record that takes effect when the producer's transaction commits.
	LoadPending(producerID int64, key, value []byte) error
	// LoadMarker applies the stored end of a producer's transaction.
	LoadMarker(producerID int64, commit bool)
}

// Record is a record of a coordinator's topic. A nil value is a tombstone.
type Record struct{ Key, Value []byte }

// RecordOverhead estimates what a record needs in a batch besides its key and value.
const RecordOverhead = 12

// Size estimates the bytes of the record in a batch.
func (r Record) Size() int { return len(r.Key) + len(r.Value) + RecordOverhead }

// Size is a number of records and the sum of their Record.Size.
type Size struct{ Records, Bytes int64 }

// Add adds records and bytes, which may be negative.
func (s *Size) Add(records, bytes int64) {
	s.Records += records
	s.Bytes += bytes
}

// Transaction identifies a producer's transaction.
type Transaction struct {
	ProducerID int64
	Epoch      int16
	Started    int64 // at the transaction's coordinator, in Unix milliseconds; increases with each transaction of the producer
}

// Reply delivers the answer to one request. A machine may keep it until it has the answer.
type Reply[T any] struct{ deliver func(T, error) }

// NewReply returns a reply that calls deliver, which must not block.
func NewReply[T any](deliver func(T, error)) *Reply[T] { return &Reply[T]{deliver} }

// Answer delivers the answer. Only the first call counts, and a nil reply discards it.
func (r *Reply[T]) Answer(v T, err error) {
	if r != nil && r.deliver != nil {
		deliver := r.deliver
		r.deliver = nil
		deliver(v, err)
	}
}
