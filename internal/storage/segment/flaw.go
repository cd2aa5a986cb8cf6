package segment

// Flaw is a damaged part of a segment. Scans of headers skip it, so that the batches after it can be found. It is also the
// error of a read that needs it.
type Flaw struct {
	From, To int64 // offsets; To is exclusive. They are equal for surplus bytes
	At, End  int64 // positions
	Missing  bool  // the aborted transactions with markers in this part are unknown too
	Err      error // wraps ErrCorrupt
}

func (f *Flaw) Error() string { return f.Err.Error() }

func (f *Flaw) Unwrap() error { return f.Err }

// Flaws returns the known flaws, in order. The caller must not change them.
func (s *Segment) Flaws() []Flaw {
	if p := s.flaws.Load(); p != nil {
		return *p
	}
	return nil
}

// SetFlaws replaces the known flaws.
func (s *Segment) SetFlaws(flaws []Flaw) {
	s.flaws.Store(&flaws)
	s.short.Store(false)
	s.hints.Store(new(hints)) // some may come from damaged headers
}

// Lose marks the whole segment as unreadable.
func (s *Segment) Lose(err error) {
	s.SetFlaws([]Flaw{{From: s.Base, To: s.End.Load(), End: s.Size.Load(), Missing: true, Err: err}})
}

// FlawFrom returns the first flaw with offsets at or above offset, or nil.
func (s *Segment) FlawFrom(offset int64) *Flaw {
	flaws := s.Flaws()
	for i := range flaws {
		if f := &flaws[i]; f.To > max(f.From, offset) {
			return f
		}
	}
	return nil
}

// ListLost reports whether the list of aborted transactions may lack entries.
func (s *Segment) ListLost() bool { return s.missing() != nil }

// missing returns the flaw that affects the list of aborted transactions, or nil.
func (s *Segment) missing() *Flaw {
	if flaws := s.Flaws(); len(flaws) > 0 && flaws[len(flaws)-1].Missing {
		return &flaws[len(flaws)-1]
	}
	return nil
}

// Short reports whether the batches of a prepared segment end before End, as they do if the next segment is missing, and
// SetFlaws was not called since.
func (s *Segment) Short() bool { return s.short.Load() }

// Readable lowers the limit of a read at from to the next flaw. It returns the flaw if from lies in one.
func (s *Segment) Readable(from, limit int64) (int64, error) {
	switch f := s.FlawFrom(from); {
	case f == nil:
		return min(limit, s.End.Load()), nil
	case f.From > from:
		return min(limit, f.From), nil
	default:
		return 0, f
	}
}

// IntactBytes returns the distance from a position to the next flaw, or MaxBytes. A read beyond that may fail as a whole.
func (s *Segment) IntactBytes(position int64) int64 {
	for _, f := range s.Flaws() {
		if f.At > position {
			return f.At - position
		}
	}
	return MaxBytes
}

// skip returns the first position from this one on that is in no flaw.
func skip(flaws []Flaw, position int64) int64 {
	for i := range flaws {
		if f := &flaws[i]; f.At <= position && position < f.End {
			position = f.End
		}
	}
	return position
}
