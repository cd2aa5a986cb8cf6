package backup

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// rig is a node that is the controller, with a real director, client and member. Its logs are empty.
type rig struct {
	*testing.T
	d         *Director
	store     *objstore.Faulty
	member    *Member
	unmounted atomic.Bool

	mu      sync.Mutex // guards the fields below
	im      *metadata.Image
	blocked bool   // no upload ends
	holds   int    // that are open
	waits   string // why uploads are blocked, if not "blocked"
	longest time.Duration
	unknown []int32
	sweeps  int
}

func withRig(t *testing.T, interval time.Duration, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, im: metadata.Empty(), store: objstore.NewFaulty(objstore.NewMem())}
		member := &Member{Uploads: r, Led: func() []steps.Partition { return nil },
			HoldDeletes: func(time.Duration) Hold { r.locked(func() { r.holds++ }); return r }}
		r.member = member
		r.d = New(Options{NodeID: 1, Controller: r, Nodes: &Client{NodeID: 1, Member: member}, Store: r.store, Owner: r, Interval: interval, Retention: time.Hour,
			Retentions: r.retentions, Sweep: func() { r.locked(func() { r.sweeps++ }) },
			Layers: func(*metadata.Image, string) config.Layers { return config.Layers{} }})
		r.apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: uuid.UUID{1}, DiskID: uuid.UUID{1}},
			&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
			&metadata.StoreCreated{URL: "/store"})
		go r.d.Run(t.Context())
		r.d.Lead(true, 1)
		test(r)
	})
}

func (r *rig) locked(fn func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fn()
}

func (r *rig) apply(events ...metadata.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, ev := range events {
		next, delta, err := metadata.Apply(r.im, metadata.Entry{Offset: r.im.Offset() + 1, Event: ev})
		if err != nil {
			panic(err)
		}
		r.d.Apply(r.im, next, delta)
		r.im = next
	}
}

func (r *rig) createTopic() {
	r.apply(&metadata.TopicCreated{Name: "t", TopicID: uuid.UUID{1}, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
}

func (r *rig) Image() (im *metadata.Image) {
	r.locked(func() { im = r.im })
	return im
}

func (r *rig) CommitBackup(_ context.Context, b metadata.Backup, check func(*metadata.Image) error) error {
	err := check(r.Image())
	if err == nil {
		r.apply(&metadata.BackupCommitted{Backup: b})
	}
	return err
}

func (r *rig) KeepBackup(_ context.Context, number, untilMs int64) error {
	r.apply(&metadata.BackupKept{Number: number, UntilMs: untilMs})
	return nil
}

func (r *rig) ExpireBackups(_ context.Context, retentionMs int64, spared ...int64) error {
	if ev := metadata.DecideExpiry(r.Image(), time.Now().UnixMilli(), retentionMs, spared...); ev != nil {
		r.apply(ev)
	}
	return nil
}

func (r *rig) Advance(_ context.Context, offset int64) (int64, error) {
	if r.unmounted.Load() {
		return -1, owner.ErrMissing
	}
	return offset, nil
}

func (r *rig) Backup(_ uint64, partitions []steps.Partition, done func(partition.ID, *metadata.Head)) {
	var blocked bool
	if r.locked(func() { blocked = r.blocked }); !blocked {
		done(idOf(partitions[0]), nil)
	}
}

func (r *rig) Waiting(partition.ID) (why string) {
	r.locked(func() { why = cmp.Or(r.waits, "blocked") })
	return why
}

func (r *rig) Again(partition.ID, int64, int64) (int64, error) { return 0, nil }
func (r *rig) Stuck(partition.ID) error                        { return nil }
func (r *rig) Release(partition.ID) bool                       { return false }
func (r *rig) Close()                                          { r.locked(func() { r.holds-- }) }
func (r *rig) block(blocked bool)                              { r.locked(func() { r.blocked = blocked }) }

// after lets time pass, and checks the number of the last backup in the metadata and in the store.
func (r *rig) after(d time.Duration, committed, published int64) {
	r.Helper()
	time.Sleep(d)
	synctest.Wait()
	var last int64
	all, err := catalog.List(r.Context(), r.store.Inner(), "c")
	if len(all) > 0 {
		last = all[len(all)-1].ID.Number
	}
	if got := r.Image().NextBackupNumber() - 1; got != committed || last != published || err != nil {
		r.Fatalf("committed %d, published %d, %v; want %d and %d", got, last, err, committed, published)
	}
}

func (r *rig) now(job byte) *chronikapi.ManageBackupResponse {
	r.Helper()
	resp, err := r.d.Manage(r.Context(), &chronikapi.ManageBackupRequest{Action: chronikapi.BackupNow, Job: [16]byte{job}})
	if err != nil {
		r.Fatal(err)
	}
	return resp
}

func TestScheduleCountsFromTheLastBackup(t *testing.T) {
	withRig(t, 15*time.Minute, func(r *rig) {
		r.after(time.Hour, 0, 0) // it may be waiting for a restore
		r.createTopic()
		r.after(10*time.Minute, 1, 1)
		r.d.Lead(true, 2)
		r.after(4*time.Minute, 1, 1)
		r.after(2*time.Minute, 2, 2)
		r.d.Lead(false, 0)
		r.after(time.Hour, 2, 2)
	})
}

func TestNowIsAnsweredByALaterBackup(t *testing.T) {
	withRig(t, time.Hour, func(r *rig) {
		r.block(true)
		r.createTopic()
		r.after(time.Second, 0, 0)
		if resp := r.now(1); resp.Done || resp.Running.Step != 3 || resp.Running.Waiting[0].Reason != "blocked" || r.now(2).Done {
			r.Fatalf("%+v", resp)
		}
		r.block(false)
		r.after(time.Minute, 2, 2)
		if a, b := r.now(1), r.now(2); a.Backup.Number != 2 || b.Backup.Number != 2 || !a.Backup.Complete || r.now(3).Backup.Number != 3 {
			r.Errorf("%+v, %+v", a, b)
		}
	})
}

func TestEndOfATermAbandonsItsBackup(t *testing.T) {
	withRig(t, time.Hour, func(r *rig) {
		r.block(true)
		r.createTopic()
		r.after(time.Second, 0, 0)
		r.d.Lead(false, 0)
		r.block(false)
		r.after(time.Second, 0, 0)
		if r.holds != 0 {
			r.Errorf("%d delays remain", r.holds)
		}
		r.d.Lead(true, 2)
		r.after(time.Second, 1, 1)
	})
}

func TestBackupsAndExclusiveWorkTakeTurns(t *testing.T) {
	withRig(t, time.Hour, func(r *rig) {
		r.block(true)
		r.createTopic()
		r.after(time.Second, 0, 0)
		time.AfterFunc(time.Minute, func() { r.block(false) })
		_ = r.d.Exclusively(r.Context(), func() error {
			r.after(0, 1, 1)
			r.after(2*time.Hour, 1, 1)
			return nil
		})
		r.after(time.Second, 2, 2)
	})
}

func TestFailuresAreRetried(t *testing.T) {
	withRig(t, time.Hour, func(r *rig) {
		r.store.Always(objstore.Fault{Err: objstore.ErrDenied})
		r.createTopic()
		r.after(10*time.Minute, 0, 0)
		if s := r.d.Stats(); s.Failed < 10 || s.Failed > 20 || s.Err == nil {
			r.Errorf("%+v", s)
		}
		r.store.Inject(func(_ objstore.Op, name string) (f objstore.Fault) {
			if name == catalog.IndexFolder("c") {
				f.Err = objstore.ErrDenied
			}
			return f
		})
		r.after(2*time.Minute, 1, 0)
		r.store.Heal()
		r.after(time.Minute, 1, 1)
		if s := r.d.Stats(); s.Complete != 1 || s.Err != nil || s.PublishErr != nil {
			r.Errorf("%+v", s)
		}
	})
}

func TestBackupsExpireWithoutASchedule(t *testing.T) {
	withRig(t, 0, func(r *rig) {
		r.createTopic()
		for job := range byte(3) {
			r.now(job)
		}
		if _, err := r.d.Manage(r.Context(), &chronikapi.ManageBackupRequest{Action: chronikapi.BackupKeep, Number: 1, KeepMs: catalog.Forever}); err != nil {
			r.Fatal(err)
		}
		if r.after(2*time.Hour, 3, 3); r.Image().Backup(1) == nil || r.Image().Backup(2) != nil || r.Image().Backup(3) == nil {
			r.Errorf("%d backups remain", len(r.Image().Backups()))
		}
	})
}

func TestRequestsSayWhatIsMissing(t *testing.T) {
	founded := func(version int32) metadata.Event {
		return &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: version, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}
	}
	for want, c := range map[string]struct {
		events []metadata.Event
		store  objstore.Store
	}{
		"upgrade --finalize":       {[]metadata.Event{founded(3)}, objstore.NewMem()},
		"has no [store] section":   {[]metadata.Event{founded(4), &metadata.StoreCreated{URL: "/store"}}, nil},
		objstore.ErrDenied.Error(): {[]metadata.Event{founded(4)}, objstore.NewMem()},
	} {
		r := &rig{T: t, im: metadata.Empty()}
		r.d = New(Options{Controller: r, Store: c.store, SetupError: func() error { return objstore.ErrDenied }})
		r.apply(c.events...)
		r.d.Lead(true, 1)
		if _, err := r.d.Manage(t.Context(), &chronikapi.ManageBackupRequest{Action: chronikapi.BackupNow}); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
