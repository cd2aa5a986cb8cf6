package resources

import "github.com/chronik-io/chronik/internal/budget"

// mostMemory is the memory up to which the budgets for the state of clients grow.
const mostMemory = 16 << 30

// stateSize has the sizes of one budget, in bytes.
type stateSize struct {
	least int64 // with leastMemory: all kinds together must fit beside requests and responses
	full  int64 // with fullMemory
}

var stateSizes = map[budget.Kind]stateSize{
	budget.Groups:           {least: 24 << 20, full: 384 << 20},
	budget.TransactionalIDs: {least: 12 << 20, full: 384 << 20},
	budget.ShareState:       {least: 8 << 20, full: 128 << 20},
	budget.FetchSessions:    {least: 8 << 20, full: 192 << 20},
	budget.Partitions:       {least: 28 << 20, full: 640 << 20},
	budget.ACLs:             {least: 6 << 20, full: 256 << 20},
}

// StateLimits returns the budgets for the state that clients create, in bytes.
func (m Memory) StateLimits() map[budget.Kind]int64 {
	limits := map[budget.Kind]int64{budget.ProducerIDs: m.Producers}
	memory := min(max(m.Limit, floorMemory), mostMemory)
	for kind, size := range stateSizes {
		limits[kind] = size.at(memory)
	}
	return limits
}

// at returns the size for some memory. It is linear between the two given sizes, and proportional to the
// memory outside them.
func (s stateSize) at(memory int64) int64 {
	switch x := float64(memory); {
	case memory < leastMemory:
		return int64(float64(s.least) * x / leastMemory)
	case memory < fullMemory:
		return s.least + int64(float64(s.full-s.least)*(x-leastMemory)/(fullMemory-leastMemory))
	default:
		return int64(float64(s.full) * x / fullMemory)
	}
}
