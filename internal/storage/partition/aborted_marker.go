package partition

// Marker returns the offset of the transaction's marker.
func (a AbortedTransaction) Marker() int64 { return a.marker }
