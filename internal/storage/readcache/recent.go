package readcache

// recentReads is how many reads are remembered. A consumer that is further behind another would not find the records in the cache anyway.
const recentReads = 32

// offsets are a range of the log that key names.
type offsets[K comparable] struct {
	key        K
	from, next int64
}

func (o *offsets[K]) contain(key K, offset int64) bool {
	return o.from <= offset && offset < o.next && o.key == key
}

// recent remembers the last reads that did not use the cache.
type recent[K comparable] struct {
	reads [recentReads]struct {
		offsets[K]
		trims uint64 // Cache.trims at the time
	}
	oldest int
}

func (r *recent[K]) add(o offsets[K], trims uint64) {
	r.reads[r.oldest].offsets, r.reads[r.oldest].trims = o, trims
	r.oldest = (r.oldest + 1) % recentReads
}

func (r *recent[K]) contain(key K, offset int64) bool {
	for i := range r.reads {
		if r.reads[i].contain(key, offset) {
			return true
		}
	}
	return false
}

// forgetIdle forgets the reads that are too old at trims.
func (r *recent[K]) forgetIdle(trims uint64) {
	for i := range r.reads {
		if trims-r.reads[i].trims >= IdleTrims {
			r.reads[i].offsets = offsets[K]{}
		}
	}
}
