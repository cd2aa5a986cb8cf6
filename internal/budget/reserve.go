package budget

const (
	// reserveShare is the inverse of the part of the limit that AdmitFairly keeps for small owners.
	reserveShare = 10
	// smallOwnerShare is the inverse of the part of the limit below which an owner is small.
	smallOwnerShare = 100
)

// AdmitFairly is Admit for state that cannot be evicted. It keeps the last tenth of the budget for
// owners that use less than a hundredth of it, so that one application cannot lock the others out.
// If loaded state exceeds the limit, as after a failover, they get a tenth above that state.
func (b *Budget) AdmitFairly(name string, n int64) bool {
	needsReserve := !b.Fits(n + b.limit/reserveShare)
	if needsReserve && b.owners.bytesOf(familyOf(name)) >= b.limit/smallOwnerShare {
		b.refuse("memory budget is nearly full: refusing new state of a large owner", name)
		return false
	}
	if excess := b.loadedExcess(0); excess > 0 {
		return b.Admit(name, n-excess-b.limit/reserveShare)
	}
	return b.Admit(name, n)
}

func (o *owners) bytesOf(f family) int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if count := o.bytes[f]; count != nil {
		return *count
	}
	return 0
}
