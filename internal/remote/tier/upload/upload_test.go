package upload_test

import (
	"errors"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/uploadtest"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

type settings = map[string]string

var (
	tiered    = settings{"remote.storage.enable": "true"}
	compacted = settings{"cleanup.policy": "compact"}
)

// fixture is one partition. A chunk has four batches of Produce, and a page three chunks.
type fixture struct {
	*testing.T
	*uploadtest.Replica
	n     *uploadtest.Node
	o     *upload.Options
	p     *upload.Partition
	nowMs int64
}

func run(t *testing.T, s settings, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		n := uploadtest.New(t, 1, maps.Clone(s))
		f := &fixture{T: t, Replica: n.Replicas[0], n: n}
		f.o = upload.Options{Store: n.Store, Owner: n, NowMs: func() int64 { return f.nowMs }, Random: rand.Uint64, Scheduled: true,
			ChunkBytes: 4 * uploadtest.BatchBytes, BlockBytes: 2 * uploadtest.BatchBytes, PageEntries: 3}.WithDefaults()
		f.restart()
		f.settle()
		test(f)
	})
}

func (f *fixture) restart() { f.p = upload.New(f.o, f.Folder, f.Epoch(), f.Replica) }

func (f *fixture) must(err error) {
	if err != nil {
		f.Helper()
		f.Fatal(err)
	}
}

func (f *fixture) commit(c metadata.HeadChange) error {
	return f.n.Commit(f.Context(), []metadata.HeadChange{c})[0]
}

// until steps up to the first state other than More.
func (f *fixture) until() (upload.Result, error) {
	for range 1000 {
		if r, err := f.p.Step(f.Context()); err != nil || r.State != upload.More {
			return r, err
		}
	}
	return upload.Result{}, errors.New("the steps do not end")
}

// try steps and commits until the partition is idle or blocked.
func (f *fixture) try() (upload.State, error) {
	for range 20 {
		r, err := f.until()
		if r.State == upload.Proposed {
			err = f.commit(r.Change)
			f.p.Resolve(err)
		}
		if err != nil || r.State == upload.Idle || r.State == upload.Blocked || r.State == upload.Early {
			return r.State, err
		}
	}
	return 0, errors.New("the heads do not end")
}

func (f *fixture) settle() upload.State {
	f.Helper()
	state, err := f.try()
	f.must(err)
	return state
}

func (f *fixture) backup() {
	f.Helper()
	if f.p.Backup(); f.settle() != upload.Idle {
		f.Fatal("the backup is blocked")
	}
}

func (f *fixture) check(r upload.Retention) {
	f.Helper()
	f.Policy.Store(&r)
	f.must(f.p.Check(f.Context()))
	f.settle()
}

func (f *fixture) puts() int { return f.n.Store.Counts().Calls[objstore.OpPut] }

func (f *fixture) moveStart(offset int64) {
	f.must(f.commit(metadata.HeadChange{TopicID: f.Folder.Topic, LeaderEpoch: f.Epoch(), LogStart: offset, StartOnly: true}))
}

// replaced reports whether the head has no chunk of an earlier one.
func (f *fixture) replaced() bool { return f.Stored().Chunks[0].Sequence == f.Head().Sequence }

func TestFullChunksGoAheadOfTheHead(t *testing.T) {
	run(t, nil, func(f *fixture) {
		if f.backup(); f.Head() != nil || f.puts() != 0 {
			f.Fatalf("an empty log has the head %+v", f.Head())
		}
		f.Produce(18)
		if f.settle(); f.Head() != nil || f.puts() != 4 {
			f.Fatalf("%d objects and the head %+v before a backup", f.puts(), f.Head())
		}
		f.backup()
		if s := f.Matches(18); len(s.Chunks) != 5 || len(s.Pages) != 1 || f.puts() != 7 {
			f.Fatalf("%d chunks, %d pages, %d requests", len(s.Chunks), len(s.Pages), f.puts())
		}
		before := f.n.Store.Counts().Calls
		if f.backup(); f.n.Events.Load() != 1 || !maps.Equal(before, f.n.Store.Counts().Calls) {
			f.Fatalf("the backup of an idle log made requests: %v", f.n.Store.Counts().Calls)
		}
		f.Produce(1)
		f.restart()
		if f.backup(); f.Matches(19).Chunks[5].Sequence != 2 || f.puts() != 9 {
			f.Fatalf("%d requests", f.puts())
		}
	})
}

func TestNothingGoesAheadOfAHeadThatMayNeverCome(t *testing.T) {
	for _, s := range []settings{compacted, {"backup.enable": "false"}, {"remote.log.copy.disable": "true"}, nil} {
		run(t, s, func(f *fixture) {
			f.o.Scheduled = s != nil
			f.Produce(20)
			if f.settle(); f.puts() != 0 {
				f.Fatalf("%v: %d objects", s, f.puts())
			}
		})
	}
}

func TestAHeadIsRetriedUnchanged(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Produce(2)
		f.p.Backup()
		first, _ := f.until()
		f.Produce(20)
		if again, _ := f.until(); first.State != upload.Proposed || again.Change != first.Change || f.puts() != 2 {
			f.Fatalf("%+v, then %+v", first, again)
		}
		// The caller gives up, but the change arrives after all. The chunks of the next one must not be named for the same head.
		f.p.Resolve(errors.New("gave up"))
		f.p.Backup()
		second, _ := f.until()
		f.must(f.commit(first.Change))
		err := f.commit(second.Change)
		if f.p.Resolve(err); !errors.Is(err, metadata.ErrHeadSequence) {
			f.Fatal(err)
		}
		f.settle()
		for _, e := range f.Matches(22).Chunks[1:] {
			if e.Sequence != 2 {
				f.Fatalf("head 2 added chunk %s", e.ID)
			}
		}
	})
}

func TestTransactionsThatSpanChunks(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Write(1) // 0
		f.Write(2)
		f.Produce(2)
		f.Mark(1, false) // 4
		f.Write(1)
		f.Mark(1, true)
		f.Write(1) // 7
		f.Produce(4)
		f.Write(3) // 12
		f.Mark(2, false)
		f.Mark(1, true)
		f.p.Backup()
		if state := f.settle(); state != upload.Blocked || f.Head() != nil {
			f.Fatalf("state %d, head %+v", state, f.Head())
		}
		f.nowMs += 5 * 60_000
		f.settle()
		s := f.Matches(12)
		if want := []object.Transaction{{ProducerID: 2, ProducerEpoch: 3, First: 1}, {ProducerID: 1, ProducerEpoch: 3, First: 7, Commit: true}}; !slices.Equal(s.Transactions, want) {
			f.Fatalf("spanning: %+v", s.Transactions)
		}
		f.Mark(3, false) // 15
		f.must(f.Local.AdvanceStart(11))
		f.restart()
		f.backup()
		s = f.Matches(16)
		two, three := object.Aborted{ProducerID: 2, First: 1, Marker: 13}, object.Aborted{ProducerID: 3, First: 12, Marker: 15}
		if len(s.Chunks) != 2 || len(s.Transactions) != 0 || !slices.Equal(s.Footers[0].Aborted, []object.Aborted{two}) ||
			!slices.Equal(s.Footers[1].Aborted, []object.Aborted{two, three}) {
			f.Fatalf("%+v, %+v", s.Transactions, s.Chunks)
		}
	})
}

// Every chunk must answer T12 as the log does, wherever it is cut.
func TestFootersAgreeWithTheLog(t *testing.T) {
	for seed := range uint64(10) {
		run(t, nil, func(f *fixture) {
			rng := rand.New(rand.NewPCG(seed, 0))
			for range 60 {
				switch producer := rng.Int64N(3); rng.IntN(6) {
				case 0, 1:
					f.Mark(producer, rng.IntN(2) == 0)
				case 2:
					f.restart()
					f.p.Backup()
					f.settle()
					f.nowMs += 5 * 60_000
					f.settle()
				default:
					f.Write(producer)
				}
			}
			for producer := range int64(3) {
				f.Mark(producer, false)
			}
			f.backup()
			s, snapshot := f.Matches(f.End()), f.Snapshot()
			defer snapshot.Release()
			for i, e := range s.Chunks {
				for from := e.Base; from < e.End; from++ {
					if want, err := snapshot.Aborted(from, e.End); err != nil || !slices.Equal(s.Footers[i].AbortedIn(from, e.End), want) {
						f.Fatalf("seed %d, offset %d: %+v, expected %+v: %v", seed, from, s.Footers[i].Aborted, want, err)
					}
				}
			}
			if len(s.Transactions) > 0 || s.Sequence < 2 {
				f.Fatalf("seed %d: %d heads, spanning %+v", seed, s.Sequence, s.Transactions)
			}
		})
	}
}

func TestTheLogStartDropsChunks(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Produce(20)
		f.backup()
		f.must(f.Local.AdvanceStart(9))
		if f.backup(); f.Matches(20).Base() != 8 {
			f.Fatalf("chunks from %d on", f.Stored().Base())
		}
		f.Produce(20)
		f.settle()
		f.must(f.Local.AdvanceStart(38))
		if f.backup(); f.Matches(40).Base() != 38 {
			f.Fatalf("chunks from %d on", f.Stored().Base())
		}
		f.must(f.Local.AdvanceStart(40))
		if f.backup(); !f.Head().Manifest.IsZero() || f.Head().LogStart != 40 {
			f.Fatalf("%+v", f.Head())
		}
	})
}

func TestAConflictIsUploadedAgain(t *testing.T) {
	for _, grown := range []int{1, 10} {
		run(t, nil, func(f *fixture) {
			f.Produce(10)
			f.backup()
			f.Elect()
			f.must(f.Local.TruncateUnclean(5))
			f.Produce(grown)
			f.restart()
			f.backup()
			if f.Matches(f.End()); !f.replaced() {
				f.Fatal("chunks were kept")
			}
		})
	}
}

func TestAChangedOutcomeIsUploadedAgain(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Write(1)
		f.Write(2)
		f.Mark(1, true)
		f.p.Backup()
		f.settle()
		f.nowMs += 5 * 60_000
		f.settle()
		f.Matches(1)
		f.Elect()
		f.must(f.Local.TruncateUnclean(1))
		f.Mark(1, false)
		f.restart()
		if f.backup(); len(f.Matches(2).Footers[0].Aborted) != 1 || !f.replaced() {
			f.Fatalf("%+v", f.Stored().Footers[0])
		}
	})
}

func (f *fixture) putKeys(n int) {
	for i := range n {
		f.Put(string(rune('a'+i%5)), make([]byte, 30))
	}
}

func TestCompactionReplacesTheBackup(t *testing.T) {
	run(t, compacted, func(f *fixture) {
		f.Put("gone", []byte("value"))
		f.putKeys(9)
		f.backup()
		f.putKeys(5)
		if f.backup(); f.replaced() {
			f.Fatal("a log that was not cleaned was uploaded again")
		}
		f.Put("gone", nil)
		f.putKeys(20)
		f.Clean(30, 30)
		if f.backup(); f.Matches(36).Verbatim < 30 || strings.Contains(string(f.Stored().Batches), "gone") {
			f.Fatal("a deleted key is still stored")
		}
		events := f.n.Events.Load()
		if f.backup(); f.n.Events.Load() != events {
			f.Fatal("it was uploaded once more")
		}
	})
}

func TestACompactedLogIsReadFromOneSnapshot(t *testing.T) {
	run(t, compacted, func(f *fixture) {
		f.Put("gone", []byte("value"))
		f.putKeys(10)
		f.Put("gone", nil)
		f.putKeys(10)
		f.p.Backup()
		_, err := f.p.Step(f.Context()) // has the value
		f.must(err)
		f.Clean(20, 20)
		if f.settle(); strings.Count(string(f.Stored().Batches), "gone") != 2 {
			f.Fatal("the value is stored without its tombstone")
		}
		f.backup()
		f.Matches(22)
	})
}

func TestGapsOfAMirrorReplaceNothing(t *testing.T) {
	for _, s := range []settings{nil, compacted, tiered} {
		run(t, s, func(f *fixture) {
			f.Mirror.Store(true)
			for range 3 {
				f.Gap(10)
				f.putKeys(2)
				f.Gap(5)
				f.backup()
			}
			if got := f.Matches(46); len(got.Chunks) != 3 || f.replaced() || got.Verbatim < 44 {
				f.Fatalf("%v: %+v, %+v", s, got.State, got.Chunks)
			}
		})
	}
}

func TestTieringBeginsAtTheLocalStartAndEndsWithoutTheStore(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Produce(12)
		f.backup()
		f.must(f.Local.AdvanceStart(5))
		f.n.Set("remote.storage.enable", "true")
		if f.settle(); !f.Head().Tiered || !f.Matches(12).Tiered || f.replaced() {
			f.Fatalf("%+v", f.Head())
		}
		f.must(f.Local.AdvanceStart(9))
		f.n.Store.Always(objstore.Fault{Err: objstore.ErrInjected})
		f.n.Set("remote.storage.enable", "false", "remote.log.delete.on.disable", "true")
		if f.settle(); f.Head().Tiered {
			f.Fatalf("%+v", f.Head())
		}
		f.Matches(12)
		f.n.Set("backup.enable", "false")
		if f.settle(); !f.Head().Manifest.IsZero() {
			f.Fatalf("%+v", f.Head())
		}
		f.n.Store.Heal()
		f.n.Set("backup.enable", "true")
		f.backup()
		f.Matches(12)
	})
}

func TestRetentionOfATieredLog(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		none := upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1}
		expect := func(start, end, events int64) {
			f.Helper()
			if h := f.Head(); h.LogStart != start || h.End != end || f.n.Events.Load() != events || start < end && f.Stored().Base() != start/4*4 {
				f.Fatalf("head %+v after %d events", h, f.n.Events.Load())
			}
		}
		f.Produce(40)
		f.check(none)
		expect(0, 0, 1)
		f.check(upload.Retention{ExpiredBeforeMs: 6, Bytes: -1, Wanted: 38}) // one head for both
		expect(4, 40, 2)
		f.Produce(3)
		f.restart()
		f.check(upload.Retention{ExpiredBeforeMs: 8, Bytes: -1})
		reads := f.n.Store.Counts().Calls[objstore.OpRead]
		if f.check(upload.Retention{ExpiredBeforeMs: 8, Bytes: -1}); f.n.Store.Counts().Calls[objstore.OpRead] != reads {
			f.Fatal("a check with nothing due made a request")
		}
		expect(4, 40, 2)
		f.check(upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: 5*f.Stored().Chunks[0].Size() + 3*uploadtest.BatchBytes})
		expect(20, 40, 3)
		f.moveStart(25)
		f.check(none)
		expect(25, 40, 5)
		f.n.Set("remote.log.copy.disable", "true")
		f.check(upload.Retention{ExpiredBeforeMs: 42, Bytes: -1, Wanted: 43, Expired: 41})
		expect(41, 41, 6)
	})
}

func TestLocalDataGoesOnlyAfterTheOwnerHasTheHead(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Produce(6)
		f.backup()
		f.n.OwnerLag.Store(1)
		if offset, ok, err := f.p.Removable(f.Context()); offset != 0 || ok || err != nil {
			f.Fatal(offset, ok, err)
		}
		f.n.OwnerLag.Store(0)
		f.want(9)
		if offset, ok, err := f.p.Removable(f.Context()); offset != 6 || !ok || err != nil {
			f.Fatal(offset, ok, err)
		}
	})
}

func TestATieredLogKeepsItsChunksAcrossAHole(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Produce(4)
		f.backup()
		f.Produce(6)
		f.must(f.Local.AdvanceStart(8))
		f.backup()
		if s := f.Stored(); s.LogStart != 0 || s.End != 10 || len(s.Batches) != 6*uploadtest.BatchBytes || s.Verbatim < 8 {
			f.Fatalf("%+v", s.State)
		}
	})
}

// Readers between E and the local start get an error, and no backup may be due for a long time.
func TestTheRetentionCheckClosesAHole(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		none := upload.Retention{ExpiredBeforeMs: math.MinInt64, Bytes: -1}
		f.Produce(4)
		f.backup()
		f.Produce(4)
		f.must(f.Local.AdvanceStart(8))
		if f.check(none); f.p.HasGoal() || f.Head().End != 4 {
			f.Fatalf("without a record after the hole: %+v", f.Head())
		}
		f.Produce(2)
		if f.check(none); f.Head().LogStart != 0 || f.Head().End != 10 {
			f.Fatalf("%+v", f.Head())
		}
	})
}

func (f *fixture) loseManifest() {
	f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(f.Stored().ID, object.KindManifest)))
	f.restart()
}

func TestLostObjectsAreReplacedWhileTheLogHasTheRecords(t *testing.T) {
	for _, s := range []settings{nil, tiered} {
		run(t, s, func(f *fixture) {
			f.Produce(10)
			f.backup()
			f.loseManifest()
			f.backup()
			old := f.Matches(10).Sequence
			f.p.Again(old)
			if f.backup(); f.Matches(10).Sequence != old+1 || !f.replaced() {
				f.Fatalf("%+v", f.Head())
			}
			f.p.Again(old) // a backup that was taken before
			if f.backup(); f.Head().Sequence != old+1 {
				f.Fatalf("%+v", f.Head())
			}
		})
	}
}

func TestALostManifestOfATieredLogStopsIt(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Produce(10)
		f.backup()
		f.must(f.Local.AdvanceStart(4))
		f.loseManifest()
		f.Produce(2)
		f.p.Backup()
		if _, err := f.try(); !object.Lost(err) || !strings.Contains(err.Error(), "offsets 0 to 9") {
			f.Fatal(err)
		}
		if offset, _, err := f.p.Removable(f.Context()); offset != 0 || err == nil {
			f.Fatal(offset, err)
		}
		f.moveStart(4) // gives up what only the store had
		f.settle()
		f.Matches(12)
	})
}

func TestEveryRequestMayFail(t *testing.T) {
	for _, fault := range []objstore.Fault{{Err: objstore.ErrInjected}, {Late: true}, {LoseAnswer: true}} {
		run(t, tiered, func(f *fixture) {
			rng := rand.New(rand.NewPCG(1, 2))
			f.n.Store.Inject(func(objstore.Op, string) objstore.Fault {
				if rng.IntN(5) == 0 {
					return fault
				}
				return objstore.Fault{}
			})
			failures := 0
			for range 8 {
				f.Produce(7)
				f.p.Backup()
				for _, err := f.try(); err != nil; _, err = f.try() {
					if failures++; failures > 1000 || !errors.Is(err, objstore.ErrInjected) {
						f.Fatal(err)
					}
				}
				f.n.Store.Deliver(f.Context())
				f.Matches(f.End())
			}
			if failures == 0 {
				f.Fatal("nothing has failed")
			}
		})
	}
}

func TestNoManifestFollowsAHeadThatTheOwnerLacks(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.Produce(6)
		f.backup()
		before := f.Head().Sequence
		f.n.OwnerLag.Store(1)
		f.Produce(1)
		if f.p.Backup(); f.settle() != upload.Early || f.Head().Sequence != before {
			f.Fatal("the head did not wait for the owner:", f.Head())
		}
		f.moveStart(1) // the owner is behind again, but has the manifest
		if f.settle() != upload.Idle || f.Head().End != 7 {
			f.Fatal("a new log start has prolonged the wait:", f.Head())
		}
	})
}

func TestNothingIsWrittenWithoutTheOwner(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.must(f.n.Objects.Delete(f.Context(), uploadtest.Cluster+"/owner"))
		f.Produce(10)
		f.p.Backup()
		if _, err := f.try(); err == nil || f.puts() > 0 {
			f.Fatal(err, f.puts())
		}
	})
}

// flipping is a log whose reads return a damaged last byte.
type flipping struct{ upload.Log }

func (l flipping) Snapshot() upload.Snapshot { return flippingSnapshot{l.Log.Snapshot()} }

type flippingSnapshot struct{ upload.Snapshot }

func (s flippingSnapshot) Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	dst, err := s.Snapshot.Read(dst, from, limit, maxBytes, minOne)
	dst[len(dst)-1] ^= 1
	return dst, err
}

func TestDamageIsReportedAndNotStored(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.Produce(2)
		f.Replica.Log = flipping{f.Replica.Log}
		f.p.Backup()
		if _, err := f.try(); !errors.Is(err, partition.ErrCorrupt) || f.puts() > 0 || f.Corrupt.Load() != 1 {
			f.Fatal(err, f.puts(), f.Corrupt.Load())
		}
	})
}
