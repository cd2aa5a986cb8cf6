package read

import "slices"

// This file decides who gets space (S12). It runs under Cache.mu.

// joinLine makes a cursor wait for its first block.
func (c *Cache) joinLine(k *cursor) {
	if k.turn == 0 {
		c.turns++
		k.turn, k.who.line = c.turns, append(k.who.line, k)
		c.waiting[k.who] = struct{}{}
	}
}

// admit starts the downloads for which there is space. Nothing passes the cursor whose turn it is, or a large block would never fit.
func (c *Cache) admit() {
	for !c.closed && c.loading < c.o.Downloads {
		k := c.nextInLine()
		if k == nil {
			c.readAhead()
			return
		}
		s := &k.steps[0]
		for !c.fits(s.cost()) {
			if !c.reclaim(k.who, s.cost()) {
				return
			}
		}
		c.load(k, s)
		c.pursue(k)
	}
}

// nextInLine returns the first waiting cursor of the consumer that holds the least, or nil.
func (c *Cache) nextInLine() (next *cursor) {
	for who := range c.waiting {
		k := c.firstOf(who)
		switch {
		case k == nil:
			delete(c.waiting, who)
		case next == nil, who.held < next.who.held, who.held == next.who.held && k.turn < next.turn:
			next = k
		}
	}
	return next
}

// firstOf returns the first cursor in a consumer's line that still needs a download, or nil.
func (c *Cache) firstOf(who *consumer) *cursor {
	for ; len(who.line) > 0; who.line = who.line[1:] {
		k := who.line[0]
		if !k.stale && len(k.steps) > 0 && k.steps[0].block == nil {
			if !c.share(k, &k.steps[0]) {
				return k
			}
			k.wake()
		}
		k.turn = 0
	}
	return nil
}

// readAhead uses free space, but leaves a quarter of it and of the downloads to consumers that wait.
func (c *Cache) readAhead() {
	for len(c.ahead) > 0 && c.loading < c.o.Downloads-c.o.Downloads/4 {
		k := c.ahead[0]
		s := k.nextAhead()
		if s != nil && !c.share(k, s) {
			if c.used-c.spare+s.cost() > c.space-c.space/4 {
				for _, k := range c.ahead { // they come back with their next read
					k.early = false
				}
				c.ahead = nil
				return
			}
			c.load(k, s)
		}
		if c.ahead = c.ahead[1:]; s == nil {
			k.early = false
		} else {
			c.ahead = append(c.ahead, k)
		}
	}
}

// dropStaleAhead bounds Cache.ahead, which readAhead does not reach while consumers wait or all downloads are in use.
func (c *Cache) dropStaleAhead() {
	c.ahead = slices.DeleteFunc(c.ahead, func(k *cursor) bool {
		k.early = !k.stale
		return k.stale
	})
}

// The reasons for which a pin ends early, from the weakest to the strongest.
const (
	keepPin = iota
	// pinTooOld: the waiting consumer has nothing, and the block has had its time. More consumers than blocks take turns.
	pinTooOld
	// pinOverShare: its consumer keeps at least as much as the waiting one gets.
	pinOverShare
	// pinAhead: another consumer has read it ahead.
	pinAhead
	// pinStale: its consumer has not asked for it within Options.Pin.
	pinStale
)

// reclaim ends the pin with the strongest reason, for a consumer that needs cost bytes. It returns false if there is none.
func (c *Cache) reclaim(who *consumer, cost int64) bool {
	var holder *cursor
	var victim *step
	strongest := keepPin
	for _, b := range c.blocks {
		if !b.loaded {
			continue
		}
		for _, k := range b.pins {
			s := k.stepOf(b)
			reason := c.reason(k, s, who, cost)
			if reason > strongest || reason == strongest && reason != keepPin && losesFirst(k, s, holder, victim) {
				holder, victim, strongest = k, s, reason
			}
		}
	}
	if victim != nil {
		c.unpin(holder, victim) // it joins a line when its consumer asks again
	}
	return victim != nil
}

func (c *Cache) reason(k *cursor, s *step, who *consumer, cost int64) int {
	switch {
	case k.stale:
		return pinStale
	case k.who == who:
		return keepPin
	case s != &k.steps[0]:
		return pinAhead
	case k.who.held-s.block.cost >= who.held+cost:
		return pinOverShare
	case who.held == 0 && c.now-s.since > pinTicks:
		return pinTooOld
	}
	return keepPin
}

// losesFirst orders two pins with the same reason: that of the consumer which holds more, then the one that is needed later.
func losesFirst(k *cursor, s *step, other *cursor, its *step) bool {
	switch {
	case k.who.held != other.who.held:
		return k.who.held > other.who.held
	case k == other:
		return s.Base > its.Base
	}
	return s.since < its.since
}

func (k *cursor) stepOf(b *block) *step {
	for i := range k.steps {
		if k.steps[i].block == b {
			return &k.steps[i]
		}
	}
	return nil
}
