package partition

// Redate gives the current time to the producers and the records without timestamps that were stamped from fromMs to toMs. A replay stamps
// them before the node has compared its clock with others (F13).
func (s *Store) Redate(fromMs, toMs int64) {
	nowMs := s.opts.Now().UnixMilli()
	redate := func(ms *int64) {
		if fromMs <= *ms && *ms <= toMs {
			*ms = nowMs
		}
	}
	for _, l := range s.All() {
		l.mu.Lock()
		redate(&l.untimedMs)
		redate(&l.untimedFrom)
		if l.producers != nil {
			for _, p := range l.producers.m {
				redate(&p.seenMs)
			}
			l.producers.reindex()
		}
		l.mu.Unlock()
	}
}
