package partition

import (
	"math"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// timed is a log whose store has a clock that the test moves.
type timed struct {
	*fixture
	l   *Log
	cfg LogConfig
	now time.Time
}

func newTimed(t *testing.T, began time.Time, edit func(*LogConfig)) *timed {
	x := &timed{cfg: DefaultLogConfig(), now: began}
	edit(&x.cfg)
	x.fixture = newFixture(t, vfs.NewMem(), func(o *StoreOptions) { o.Now = func() time.Time { return x.now } })
	x.l = x.create(testID(1, 0))
	x.l.SetConfig(x.cfg)
	return x
}

// pass moves the clock and applies retention.
func (x *timed) pass(d time.Duration) {
	x.t.Helper()
	x.settle(x.l)
	x.now = x.now.Add(d)
	if err := x.s.applyRetention(); err != nil {
		x.t.Fatal(err)
	}
}

func (x *timed) restart() {
	x.t.Helper()
	x.reopen()
	x.l = x.s.Get(testID(1, 0))
	x.l.SetConfig(x.cfg)
}

// One record a second: the same records are deleted, wherever they are stored.
func TestRetentionOfATrickle(t *testing.T) {
	places := map[string]func(*timed){
		"in the WAL":  func(*timed) {},
		"in a State":  func(x *timed) { x.state(x.l) },
		"in segments": func(x *timed) { x.materialize(x.l) },
		"restarted":   (*timed).restart,
	}
	size := int64(len(makeBatch(1, 100, testTime, nil)))
	rules := map[string]func(*LogConfig){
		"time": func(c *LogConfig) { c.SegmentMs, c.RetentionMs = 2000, 5000 },
		"size": func(c *LogConfig) { c.SegmentMs, c.RetentionBytes = 2000, 5*size },
	}
	for place, store := range places {
		for rule, edit := range rules {
			t.Run(rule+" "+place, func(t *testing.T) {
				x := newTimed(t, time.UnixMilli(testTime), edit)
				for end := int64(1); end <= 15; end++ {
					x.append(x.l, makeBatch(1, 100, x.now.UnixMilli(), nil))
					x.settle(x.l)
					store(x)
					x.pass(time.Second)
					if want := max(end-5, 0) / 3 * 3; x.l.Start() != want { // five records stay, and three go at once
						t.Fatalf("log %d to %d, expected it to start at %d", x.l.Start(), end, want)
					}
				}
				if _, err := readAll(x.l); err != nil {
					t.Fatal(err)
				}
			})
		}
	}
}

func TestRetentionOfATrickleWithoutTimestamps(t *testing.T) {
	x := newTimed(t, time.Now(), func(c *LogConfig) { c.SegmentMs, c.RetentionMs = 120_000, 600_000 })
	for range 5 {
		x.append(x.l, makeBatch(1, 100, -1, nil))
		x.pass(time.Minute)
	}
	if x.l.Start() != 0 {
		t.Fatalf("log start %d after 5 of 10 minutes", x.l.Start())
	}
	for range 10 {
		x.append(x.l, makeBatch(1, 100, -1, nil))
		x.pass(time.Minute)
	}
	if x.l.Start() == 0 {
		t.Fatal("the first record is still there after 15 of 10 minutes")
	}
}

// A producer whose batches are still in the WAL expires although the node restarts twice a day, and stays expired.
func TestProducersExpireAcrossRestarts(t *testing.T) {
	x := newTimed(t, time.UnixMilli(testTime), func(*LogConfig) {})
	x.append(x.l, makeBatch(1, 100, testTime, func(b *recordbatch.Builder) { b.SetProducer(7, 0, 0) }))
	for i, want := range []int{1, 1, 0, 0} {
		x.restart()
		if known := len(x.l.Producers()); i == 3 && known != 0 {
			t.Fatal("a restart has brought the producer back")
		}
		x.pass(11 * time.Hour)
		if known := len(x.l.Producers()); known != want {
			t.Fatalf("%d producers after %d hours, expected %d", known, 11*(i+1), want)
		}
	}
}

// What consumers get time for does not run out while they cannot read (B9).
func TestTimeInTheTrashDoesNotCount(t *testing.T) {
	const hour = 3_600_000
	const resumed = testTime + 21*hour // deleted an hour after the records were written
	x := newTimed(t, time.UnixMilli(testTime), func(c *LogConfig) {
		c.Compact, c.MinCompactionLagMs, c.DeleteRetentionMs, c.RetentionMs = true, 3*hour, 3*hour, 3*hour
		c.PausedMs, c.ResumedMs = 20*hour, resumed
	})
	for range 3 {
		x.append(x.l, makeBatch(1, 100, testTime, nil))
	}
	x.settle(x.l)
	for after, want := range map[int64]bool{0: false, 2*hour - 1: false, 2 * hour: true, 30 * hour: true} {
		if _, due := x.l.NextClean(time.UnixMilli(resumed + after)); due != want {
			t.Errorf("compaction %d ms after the restoration: %v", after, due)
		}
	}
	for since, want := range map[int64]int64{testTime: 23 * hour, resumed - hour: 4 * hour, resumed: 3 * hour, resumed + hour: 3 * hour} {
		if got := x.cfg.TombstoneWaitMs(since); got != want {
			t.Errorf("tombstones from %d ms before the restoration stay for %d ms, expected %d", resumed-since, got, want)
		}
	}
	if age := x.cfg.age(resumed-hour, resumed+4*hour); age != 4*hour {
		t.Errorf("a record that was written between two pauses is %d ms old, 4 hours after the second", age)
	}
	x.cfg.DeleteRetentionMs = math.MaxInt64
	if got := x.cfg.TombstoneWaitMs(testTime); got != math.MaxInt64 {
		t.Errorf("tombstones that are kept for ever stay for %d ms", got)
	}
}
