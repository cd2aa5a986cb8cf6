package assign

// entry is a subscriber of a pool in a heap: its key in the upper half, and its index in the pool, which breaks ties, in the lower.
type entry int64

func newEntry(key int32, index int) entry { return entry(key)<<32 | entry(index) }
func (e entry) key() int32                { return int32(e >> 32) }
func (e entry) index() int                { return int(uint32(e)) }

// heap has its least entry first. It takes the place of container/heap, whose calls through an interface would dominate an assignment.
type heap []entry

func (h heap) init() {
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
}

// raise adds one to the key of the first entry.
func (h heap) raise() {
	h[0] += newEntry(1, 0)
	h.down(0)
}

// pop returns the heap without its first entry.
func (h heap) pop() heap {
	last := len(h) - 1
	h[0] = h[last]
	h[:last].down(0)
	return h[:last]
}

func (h heap) down(i int) {
	for {
		child := 2*i + 1
		if child+1 < len(h) && h[child+1] < h[child] {
			child++
		}
		if child >= len(h) || h[i] <= h[child] {
			return
		}
		h[i], h[child], i = h[child], h[i], child
	}
}
