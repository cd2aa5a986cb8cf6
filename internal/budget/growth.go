package budget

// AdmitGrowthOf is AdmitGrowth for a user that holds size bytes and can grow without end. Above the
// limit, the user must leave as much of the quarter free as it holds itself, up to three quarters of
// it. So no user can take all of it, and the small users are refused last.
func (b *Budget) AdmitGrowthOf(name string, size, n int64) bool {
	excess := b.loadedExcess(0)
	if n <= 0 || b.Fits(n) {
		return true
	}
	quarter := b.limit / growthShare
	if size+n >= quarter*3/4 { // without the excess, or each restart would let the user grow further
		return b.Admit(name, n-quarter/4)
	}
	return b.Admit(name, n+(size+n)-quarter-excess)
}

// Loaded reports that n of the charged bytes were loaded from storage. They can exceed the limit, as
// when a node takes over from another. For AdmitGrowthOf the quarter then begins above them.
func (b *Budget) Loaded(n int64) { b.loadedExcess(n) }

// loadedExcess adds loaded bytes, and returns how many of the bytes above the limit were loaded.
func (b *Budget) loadedExcess(loaded int64) int64 {
	for {
		old := b.excess.Load()
		excess := max(0, min(old+loaded, b.Used()-b.limit))
		if excess == old || b.excess.CompareAndSwap(old, excess) {
			return excess
		}
	}
}
