package copier

// Close does step 2 of the cut-over (X14), on the leader of an epoch in which nothing is copied any more. It aborts the open transactions, and
// returns the cut-over offset once the whole log is committed. Until then it returns None, and is called again. It keeps no state and needs no
// source, so the next leader simply repeats it.
func Close(log Log, nowMs int64) (cutOver int64, err error) {
	open := log.Open()
	if len(open) == 0 && log.End() > log.Start() {
		// The copy may have stopped right after a gap. Readers would not reach the end then (X4).
		last, err := before(log, log.End())
		if err != nil {
			return None, err
		}
		if last.Bytes == nil || last.LastOffset() < log.End()-1 {
			open = []Transaction{{ProducerID: ReservedProducerID}}
		}
	}
	if err := appendAborts(log, open, nowMs); err != nil {
		return None, err
	}
	if end := log.End(); log.HighWatermark() >= end {
		return end, nil
	}
	return None, nil
}
