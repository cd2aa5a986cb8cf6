package partition

import "time"

// pacer throttles the cleaner (K11). It limits disk traffic. While records are appended, a step of shortPause or more is followed by
// a pause of the same length. It stops the cleaner while the WAL fills up, because producers then wait for segments to be
// written.
type pacer struct {
	s       *Store
	due     time.Time // when the bytes so far are within the limit
	resumed time.Time // when the last call of spend returned
	commit  uint64    // the WAL's newest commit at that time
}

const (
	// pausePercent is the share of the WAL in use above which the cleaner pauses.
	pausePercent = 60
	pauseStep    = 50 * time.Millisecond
	// shortPause is the shortest time that the cleaner sleeps. Shorter waits for the disk limit add up first.
	shortPause = 5 * time.Millisecond
)

// SetCleanerLimits replaces StoreOptions.CleanerDedupeBytes from the cleaner's next run on, and CleanerBytesPerSecond at once.
func (s *Store) SetCleanerLimits(dedupeBytes, bytesPerSecond int64) {
	s.dedupeBytes.Store(dedupeBytes)
	s.cleanRate.Store(bytesPerSecond)
}

// spend waits until n more bytes may be read or written. It returns an error when the store is closing.
func (p *pacer) spend(n int) error {
	now := time.Now()
	defer func() { p.resumed, p.commit = time.Now(), p.s.DurableSeq() }()
	if p.due.Before(now) {
		p.due = now
	}
	if !p.resumed.IsZero() && p.commit != p.s.DurableSeq() {
		p.due = p.due.Add(now.Sub(p.resumed))
	}
	rate, unlimited := p.s.cleanRate.Load(), p.due
	if rate > 0 {
		p.due = p.due.Add(time.Duration(float64(n) / float64(rate) * float64(time.Second)))
	}
	for {
		if err := p.s.ending(); err != nil {
			return err
		}
		if p.s.cleanRate.Load() != rate { // the old limit may have asked for a wait of hours
			p.due = unlimited
		}
		wait := min(time.Until(p.due), pauseStep)
		if u := p.s.wal.Usage(); u.UsedBytes > u.MaxBytes/100*pausePercent && p.s.running.Load() != nil {
			wait = pauseStep // until the maintenance has made room
		}
		if wait < shortPause {
			return nil
		}
		time.Sleep(wait)
	}
}
