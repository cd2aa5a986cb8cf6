package queue

// Batch describes a record batch of the log.
type Batch struct {
	First, Last   int64
	Producer      int64
	Transactional bool
	Control       bool
	Empty         bool // it has no records, or the caller knows that none must be delivered
}

// Aborted is an aborted transaction. It ends with the next control batch of its producer.
type Aborted struct {
	Producer int64
	First    int64
}

// Read is what the log returned. With read_committed it ends at the last stable offset at the
// latest, otherwise at the high watermark.
type Read struct {
	// From is where the read began: an offset that Next returned, at any earlier time.
	From int64
	// Batches are consecutive. The first is the lowest that ends at or above From.
	Batches []Batch
	// End is optional. The log has no further batch that begins below it.
	End int64
	// Aborted lists the aborted transactions that overlap the read, ordered by their first
	// offsets. It is empty with read_uncommitted.
	Aborted []Aborted
	// Confirmed is true if the leadership was confirmed after the read (Q19).
	Confirmed bool
}

// aborts follows the aborted transactions through the batches of a read.
type aborts struct {
	ahead []Aborted
	open  map[int64]bool // by producer
}

// covers reports whether b belongs to an aborted transaction (Q12). It must see all batches in order.
func (a *aborts) covers(b *Batch) bool {
	for len(a.ahead) > 0 && a.ahead[0].First <= b.Last {
		if a.open == nil {
			a.open = map[int64]bool{}
		}
		a.open[a.ahead[0].Producer] = true
		a.ahead = a.ahead[1:]
	}
	if b.Control {
		delete(a.open, b.Producer)
	}
	return b.Transactional && a.open[b.Producer]
}
