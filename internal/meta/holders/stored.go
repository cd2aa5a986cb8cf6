package holders

// Stored describes the batches that the object store has for a range. Their checksums hold, and their
// leader epochs are those of the leader's log.
type Stored struct {
	// Verbatim and Clean are the points of the log from which they were uploaded.
	Verbatim, Clean int64
	Compacts        bool  // the topic's policy included compact
	GapsTo          int64 // the end of the last gap between the batches; 0 for none
	Transactions    bool  // there are transactional batches or markers
	// Adopted is set if another copy of the cluster may have written them. Equal epochs then prove nothing.
	Adopted bool
}

// Leader describes the damaged log.
type Leader struct {
	Verbatim, Clean int64
	Compacts        bool
	// Waits is set while some replica has not answered, or has yet to catch up.
	Waits bool
}

// Repairs reports whether the batches may replace a damaged range that begins at an offset (F8).
func (s Stored) Repairs(from int64, l Leader) bool {
	if s.Adopted || s.GapsTo > max(from, l.Verbatim) {
		return false
	}
	if from >= max(s.Verbatim, l.Verbatim) { // both sides have the batches as they were appended
		return true
	}
	// Below a verbatim point, compaction could bring back deleted keys, and a transaction may have lost
	// its marker. A replica that is not rebuilt could have a gap where the store has records.
	compacted := s.Compacts || l.Compacts || from < max(s.Clean, l.Clean)
	return !compacted && !s.Transactions && !l.Waits
}
