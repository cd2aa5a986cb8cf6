package partition

// This file decides who may move the start of a log whose older records are in an object store. The S rules are in
// internal/remote/tier/README.md.

// tiering is what a log knows of its head. It is not stored. Log.mu guards it.
type tiering struct {
	tiered  bool
	freezes int         // calls of FreezeStart that have not ended
	floor   int64       // the head's log start
	limit   int64       // local retention deletes only below it
	moved   func()      // called after local retention has moved the start; set with limit
	marks   []writeMark // ascending
}

// tiering returns the log's state for a change, and creates it if necessary. The caller holds mu.
func (l *Log) tiering() *tiering {
	if l.tier == nil {
		l.tier = &tiering{}
	}
	return l.tier
}

// Tiered reports what SetTiered has set.
func (l *Log) Tiered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tier != nil && l.tier.tiered
}

// SetTiered sets whether the log's head has the tiered flag. While it has, local retention replaces the ordinary one, and AdvanceStart
// returns ErrTiered (S7, S8).
func (l *Log) SetTiered(tiered bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.tiering(); t.tiered != tiered {
		*t = tiering{tiered: tiered, freezes: t.freezes}
	}
}

// FreezeStart returns the start, and keeps retention and AdvanceStart from moving it until thaw is called, once. The head that begins
// tiering contains this start: records that were deleted after it was read would return from the store (S8).
func (l *Log) FreezeStart() (start int64, thaw func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tiering().freezes++
	return l.start.Load(), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.tier.freezes--
	}
}

// FollowHead deletes the records of a tiered log below the head's log start, on leaders and followers. What is above the high watermark
// now, or remains after an error, is deleted by a later round of retention.
func (l *Log) FollowHead(logStart int64) error {
	l.mu.Lock()
	t := l.tiering()
	t.floor = logStart
	moved, err := l.followFloor()
	l.mu.Unlock()
	if moved {
		l.store.needTrim(l)
	}
	return err
}

// followFloor moves the start of a tiered log towards the head's log start. The caller holds mu.
func (l *Log) followFloor() (moved bool, err error) {
	to := min(l.tier.floor, l.hw.Load(), l.end.Load())
	if !l.tier.tiered || to <= l.start.Load() {
		return false, nil
	}
	return l.recordStart(to)
}

// SetLocalLimit lets local retention delete the records of a tiered log below limit, because the store has them for good (S7). moved, which
// may be nil, is called without a lock whenever retention has moved the start.
func (l *Log) SetLocalLimit(limit int64, moved func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t := l.tier; t != nil && t.tiered {
		t.limit, t.moved = limit, moved
	}
}
