package status

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestRetentionOfEachNodeMustBeKnown(t *testing.T) {
	im, m := metadata.Empty(), &Monitor{}
	register := func(id int32) {
		var err error
		next := im.Offset() + 1
		ev := &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: next, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id)}}
		if im, _, err = metadata.Apply(im, metadata.Entry{Offset: next, Event: ev}); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(when, access string, ms int64, want time.Duration, wantUnknown ...int32) {
		t.Helper()
		reports := []*Report{{Node: chronikapi.StoreNode{ID: 1, RetentionMs: 1000}}, {Node: chronikapi.StoreNode{ID: 2, Access: access, RetentionMs: ms}}}
		if longest, unknown := m.joinRetentions(im, reports, im); longest != want || !slices.Equal(unknown, wantUnknown) {
			t.Errorf("%s: %v, unknown: %v", when, longest, unknown)
		}
	}
	register(1)
	register(2)
	expect("never seen", chronikapi.AccessSilent, 0, time.Second, 2)
	expect("an earlier release", chronikapi.AccessOK, 0, time.Second, 2)
	expect("no section", chronikapi.AccessNoSection, 0, time.Second)
	expect("longer", chronikapi.AccessDenied, 60_000, time.Minute)
	expect("down", chronikapi.AccessSilent, 0, time.Minute)
	register(2)
	expect("down after a restart", chronikapi.AccessSilent, 0, time.Second, 2)
}

func TestUsageIsOfWholeListings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := objstore.NewMem()
		mem.PageSize = 2
		s, u := objstore.NewFaulty(mem), &usage{}
		put := func(names ...string) {
			for _, name := range names {
				if err := mem.Put(t.Context(), name, []byte("abc")); err != nil {
					t.Fatal(err)
				}
			}
		}
		expect := func(when string, objects int64) {
			t.Helper()
			if got := u.measure(t.Context(), s, "c/"); got.Objects != objects || got.Bytes != 3*objects || (got.MeasuredMs == 0) != (objects == 0) {
				t.Errorf("%s: %+v", when, got)
			}
			time.Sleep(usageLasts)
		}
		expect("not mounted", 0)
		put("c/owner", "c/topics/a", "c/backups/b", "other/owner")
		expect("two pages", 3)
		put("c/topics/b")
		expect("too early", 3)
		s.Always(objstore.Fault{Err: objstore.ErrDenied})
		expect("denied", 3)
		s.Heal()
		expect("later", 4)
	})
}

func TestFullStoreIsNoFaultOfAccess(t *testing.T) {
	if access, _ := judgeAccess(nil, objstore.ErrFull, true); access != chronikapi.AccessFull {
		t.Error(access)
	}
}
