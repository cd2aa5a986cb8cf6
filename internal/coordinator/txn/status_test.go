package txn

import (
	"errors"
	"testing"
)

func TestInitializeRaisesTheEpoch(t *testing.T) {
	none := producerRef{noProducer, noEpoch}
	var st *status
	if _, err := st.initialize(none, 1000, noProducer, 1); !errors.Is(err, errNeedsProducer) {
		t.Fatal(err)
	}
	st, err := st.initialize(none, 1000, 7, 1)
	if err != nil || st.producer != 7 || st.epoch != 0 {
		t.Fatalf("%+v, %v", st, err)
	}
	// A producer that knows its epoch gets the next one, and the same one if it asks again.
	next, err := st.initialize(producerRef{7, 0}, 1000, noProducer, 2)
	if err != nil || next.epoch != 1 {
		t.Fatalf("%+v, %v", next, err)
	}
	if again, err := next.initialize(producerRef{7, 0}, 1000, noProducer, 3); err != nil || again.epoch != 1 {
		t.Errorf("repeated: %+v, %v", again, err)
	}
	for _, p := range []producerRef{{7, 5}, {8, 1}} {
		if _, err := next.initialize(p, 1000, noProducer, 3); !errors.Is(err, ErrFenced) {
			t.Errorf("%+v: %v", p, err)
		}
	}
	// Used up epochs are replaced by a new producer id (T5), also for a request that is repeated.
	next.epoch = lastEpoch
	fresh, err := next.initialize(producerRef{7, lastEpoch}, 1000, 9, 4)
	if err != nil || fresh.producer != 9 || fresh.epoch != 0 || fresh.previous != 7 {
		t.Fatalf("%+v, %v", fresh, err)
	}
	if again, err := fresh.initialize(producerRef{7, lastEpoch}, 1000, noProducer, 5); err != nil || again.producer != 9 || again.epoch != 0 {
		t.Errorf("repeated: %+v, %v", again, err)
	}
}

// Each transaction of a producer begins later than the one before, whatever the clock says: markers are told apart by it (T2).
func TestStartTimesIncrease(t *testing.T) {
	st := &status{producer: 7, previous: noProducer, next: noProducer, startedMs: -1}
	last := int64(0)
	for _, now := range []int64{100, 100, 50, 1, 200} {
		open, err := st.add(producerRef{7, 0}, []Partition{{"t", 0}}, false, now)
		if err != nil || open.startedMs <= last {
			t.Fatalf("at %d: started %d after %d, %v", now, open.startedMs, last, err)
		}
		last = open.startedMs
		decided, err := open.end(producerRef{7, 0}, true, now)
		if err != nil {
			t.Fatal(err)
		}
		// A record of the state and a new coordinator in between change nothing.
		_, st, err = decodeRecord(recordKey("x"), decided.complete(now).encode())
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestEndV2GivesTheNextEpoch(t *testing.T) {
	for _, c := range []struct {
		epoch int16
		next  producerRef
	}{{3, producerRef{7, 4}}, {lastEpoch, producerRef{9, 0}}} {
		st := &status{producer: 7, epoch: c.epoch, previous: noProducer, next: noProducer}
		p := producerRef{7, c.epoch}
		open, err := st.add(p, []Partition{{"t", 0}}, true, 1)
		if err != nil {
			t.Fatal(err)
		}
		decided, err := open.endV2(p, true, 9, 2)
		if err != nil || decided.successor() != c.next || decided.producer != 7 || decided.epoch != c.epoch+1 {
			t.Fatalf("epoch %d: %+v, %v", c.epoch, decided, err)
		}
		// The client continues before the markers are committed.
		if _, err := decided.add(c.next, []Partition{{"t", 0}}, true, 3); !errors.Is(err, ErrConcurrent) {
			t.Errorf("epoch %d, next transaction: %v", c.epoch, err)
		}
		if err := decided.verify(c.next, Partition{"t", 0}); !errors.Is(err, ErrConcurrent) {
			t.Errorf("epoch %d, verification for the next transaction: %v", c.epoch, err)
		}
		if _, err := decided.endV2(c.next, false, noProducer, 3); !errors.Is(err, ErrConcurrent) {
			t.Errorf("epoch %d, abort of the next transaction: %v", c.epoch, err)
		}
		done := decided.complete(3)
		again, err := done.endV2(p, true, noProducer, 4)
		if err != nil || again != done || done.successor() != c.next {
			t.Errorf("epoch %d, repeated: %+v, %v", c.epoch, again, err)
		}
		if _, err := done.endV2(p, false, noProducer, 4); !errors.Is(err, ErrState) {
			t.Errorf("epoch %d, with another outcome: %v", c.epoch, err)
		}
	}
}

// The epoch after the last one is only for fencing (T5). A producer that got it could not be fenced again, and would commit the rest of a
// transaction whose beginning a timeout has aborted.
func TestNobodyGetsTheFencingEpoch(t *testing.T) {
	st := &status{producer: 7, epoch: lastEpoch, previous: noProducer, next: noProducer}
	last, beyond := producerRef{7, lastEpoch}, producerRef{7, lastEpoch + 1}
	open, err := st.add(last, []Partition{{"t", 0}}, true, 1)
	if err != nil {
		t.Fatal(err)
	}
	timedOut := open.fence(2).complete(3)
	for _, p := range []producerRef{last, beyond} {
		if next, err := timedOut.endV2(p, false, 9, 4); !errors.Is(err, ErrFenced) {
			t.Errorf("abort by %v: continues as %v, %v", p, next.successor(), err)
		}
		if _, err := timedOut.add(p, []Partition{{"t", 0}}, true, 4); !errors.Is(err, ErrFenced) {
			t.Errorf("next transaction of %v: %v", p, err)
		}
	}
	if next, err := timedOut.initialize(producerRef{noProducer, noEpoch}, 1000, 9, 5); err != nil || next.successor() != (producerRef{9, 0}) {
		t.Errorf("next instance: %+v, %v", next, err)
	}
}
