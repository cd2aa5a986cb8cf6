package owner

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

// fakeLog is a metadata log whose entries have the hash {copy, offset} from offset forked on.
type fakeLog struct {
	mu       sync.Mutex
	im       *metadata.Image
	copy     byte
	forked   int64
	follower bool
}

func newLog() *fakeLog {
	l := &fakeLog{im: metadata.Empty()}
	_ = l.apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	return l
}

func (l *fakeLog) apply(ev metadata.Event) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := metadata.NewBatch(l.im)
	err := b.Apply(l.im.Offset()+1, ev)
	l.im, _ = b.Done()
	return err
}

func (l *fakeLog) record(_ context.Context, url string) error {
	return l.apply(&metadata.StoreCreated{URL: url})
}

func (l *fakeLog) grow(to int64) *fakeLog {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.im = l.im.WithOffset(to)
	return l
}

func (l *fakeLog) Image() *metadata.Image {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.im
}

func (l *fakeLog) Hash(_ context.Context, offset int64) (Hash, error) {
	if offset < l.forked {
		return Hash{0, byte(offset)}, nil
	}
	return Hash{l.copy, byte(offset)}, nil
}

func (l *fakeLog) Confirm(context.Context) error {
	if l.follower {
		return errors.New("not the controller")
	}
	return nil
}

func prefix(s objstore.Store, l Log) Prefix {
	return Prefix{Store: s, ClusterID: "c", Log: l, NowMs: func() int64 { return 1 }}
}

// created returns a store whose object names offset 10.
func created(t *testing.T) (*objstore.Faulty, *fakeLog) {
	s, l := objstore.NewFaulty(objstore.NewMem()), newLog()
	err := errors.Join(prefix(s, l).Create(t.Context()), prefix(s, l).Create(t.Context()), l.record(t.Context(), s.String()))
	if reached, failed := prefix(s, l.grow(10)).Advance(t.Context(), 10); err != nil || reached != 10 {
		t.Fatal(err, failed)
	}
	return s, l
}

func TestWhoOwns(t *testing.T) {
	s, l := created(t)
	damaged, moved := objstore.NewMem(), objstore.NewMem()
	_ = damaged.Put(t.Context(), Name("c"), []byte("text"))
	moved.URL = "other"
	for name, c := range map[string]struct {
		store objstore.Store
		log   *fakeLog
		want  error
	}{
		"the cluster":                {s, l, nil},
		"a copy since the last mark": {s, &fakeLog{im: l.im.WithOffset(10), copy: 1, forked: 11}, nil},
		"a node that is behind":      {s, &fakeLog{im: l.im.WithOffset(9), follower: true}, ErrBehind},
		"an old copy":                {s, &fakeLog{im: l.im.WithOffset(9)}, ErrForeign},
		"an old copy that has grown": {s, &fakeLog{im: l.im.WithOffset(20), copy: 1, forked: 10}, ErrForeign},
		"not mounted":                {objstore.NewMem(), l, ErrMissing},
		"damaged":                    {damaged, l, ErrDamaged},
		"another URL":                {moved, l, ErrOtherURL},
		"no store yet":               {s, newLog(), ErrNotCreated},
	} {
		_, checked := prefix(c.store, c.log).Check(t.Context())
		_, advanced := prefix(c.store, c.log).Advance(t.Context(), c.log.im.Offset())
		if !errors.Is(checked, c.want) || !errors.Is(advanced, c.want) {
			t.Errorf("%s: Check: %v; Advance: %v; want %v", name, checked, advanced, c.want)
		}
	}
}

func TestACopyFromBeforeTheStoreCreatesNothing(t *testing.T) {
	s, _ := created(t)
	if err := prefix(s, newLog()).Create(t.Context()); !errors.Is(err, ErrForeign) || NeedsClaim(err) {
		t.Errorf("with the object: %v", err)
	}
	_ = errors.Join(s.Delete(t.Context(), Name("c")), s.Put(t.Context(), "c/topics/x", nil))
	if err := prefix(s, newLog()).Create(t.Context()); !errors.Is(err, ErrMissing) || NeedsClaim(err) {
		t.Errorf("with topics: %v", err)
	}
}

// A deposed controller's write arrives after its successor's, and each of these arrives twice.
func TestLateWritesChangeNothing(t *testing.T) {
	s, l := created(t)
	deposed := &fakeLog{im: l.im.WithOffset(11), follower: true}
	for _, c := range []struct {
		log   *fakeLog
		fault objstore.Fault
	}{{deposed, objstore.Fault{Late: true, Err: objstore.ErrInjected}}, {l.grow(12), objstore.Fault{Repeat: true}}} {
		s.Inject(func(op objstore.Op, _ string) (f objstore.Fault) {
			if op == objstore.OpReplace {
				f = c.fault
			}
			return f
		})
		_, _ = prefix(s, c.log).Advance(t.Context(), c.log.im.Offset())
	}
	s.Heal()
	for _, err := range s.Deliver(t.Context()) {
		if !errors.Is(err, objstore.ErrChanged) {
			t.Errorf("a late write: %v", err)
		}
	}
	_, err := prefix(s, deposed).Advance(t.Context(), 11)
	if reached, _ := prefix(s, l).Check(t.Context()); reached != 12 || !errors.Is(err, ErrBehind) {
		t.Errorf("the object names %d; the deposed controller: %v", reached, err)
	}
}

func TestOnlyTheLaterOfTwoClaimsEnds(t *testing.T) {
	s, l := created(t)
	first, second := prefix(s, l), prefix(s, &fakeLog{im: l.im, copy: 1})
	a, errA := first.Seize(t.Context())
	b, errB := second.Seize(t.Context())
	if err := errors.Join(errA, errB, second.Holds(t.Context(), b), second.Settle(t.Context(), b)); err != nil {
		t.Fatal(err)
	}
	if held, settled := first.Holds(t.Context(), a), first.Settle(t.Context(), a); !errors.Is(held, ErrForeign) || !errors.Is(settled, ErrForeign) {
		t.Errorf("the first claim: %v, %v", held, settled)
	}
}

func TestKeeper(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, l := objstore.NewFaulty(objstore.NewMem()), newLog()
		var writes, reads atomic.Int64
		var hasConditions atomic.Bool
		s.Inject(func(op objstore.Op, _ string) objstore.Fault {
			if op == objstore.OpReplace {
				writes.Add(1)
			} else {
				reads.Add(1)
			}
			return objstore.Fault{}
		})
		probe := func(context.Context) error {
			if hasConditions.Load() {
				return nil
			}
			return objstore.ErrNoConditions
		}
		k := NewKeeper(Options{Prefix: prefix(s, l), Record: l.record, Probe: probe, Logger: slog.New(slog.DiscardHandler)})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = k.Run(ctx) }()
		pass := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		k.Lead(true, 1)
		pass(time.Minute)
		if _, _ = k.Check(ctx); writes.Load() != 0 || !errors.Is(k.Stats().Err, objstore.ErrNoConditions) {
			t.Fatalf("a store without conditions: %d writes, %v", writes.Load(), k.Stats().Err)
		}
		hasConditions.Store(true)
		pass(time.Minute)
		writes.Store(0)
		for offset := range int64(100) {
			l.grow(offset + 2)
			k.Wake()
			pass(10 * time.Millisecond)
		}
		if reached, err := k.Await(ctx, 101); reached != 101 || writes.Load() > 7 {
			t.Errorf("100 heads in a second: offset %d after %d writes: %v", reached, writes.Load(), err)
		}
		pass(time.Second)
		writes.Store(0)
		reads.Store(0)
		if pass(time.Hour); writes.Load() != 0 || reads.Load() > 12 {
			t.Errorf("an idle hour: %d writes, %d reads", writes.Load(), reads.Load())
		}
		k.Lead(false, 1)
		reads.Store(0)
		if pass(time.Hour); reads.Load() != 0 {
			t.Errorf("%d reads of a node that is not the controller", reads.Load())
		}
	})
}

const golden = "4348524b4f574e52000100010000000000000002000000000000000304000000000000000000000000000005000000000000000697699286"

func TestFormat(t *testing.T) {
	m := Mark{Serial: 2, Offset: 3, Hash: Hash{4, 15: 5}, TimeMs: 6, Claiming: true}
	data := m.Encode()
	if got, err := Decode(data); hex.EncodeToString(data) != golden || got != m {
		t.Errorf("%x is %+v: %v", data, got, err)
	}
	for i := range data {
		flipped := bytes.Clone(data)
		flipped[i] ^= 1
		_, cut := Decode(data[:i])
		if _, err := Decode(flipped); !errors.Is(err, ErrDamaged) || !errors.Is(cut, ErrDamaged) {
			t.Errorf("position %d: %v, %v", i, err, cut)
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Mark{}.Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		if m, err := Decode(data); err == nil && !bytes.Equal(m.Encode(), data) {
			t.Errorf("%x is encoded as %x", data, m.Encode())
		}
	})
}
