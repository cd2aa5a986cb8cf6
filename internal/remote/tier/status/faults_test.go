package status

import (
	"context"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Only what keeps a node from reading the store makes it unfit (F10).
func TestFaults(t *testing.T) {
	im := metadata.Empty()
	m := &Monitor{o: Options{Image: func() *metadata.Image { return im }}}
	expect := func(when any, wantLacks, wantFails bool) {
		t.Helper()
		if lacks, fails := m.Faults(); lacks != wantLacks || fails != wantFails {
			t.Errorf("%v: lacks the store: %t, fails: %t", when, lacks, fails)
		}
	}
	expect("the cluster has no store", false, false)
	for _, ev := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.StoreCreated{URL: "/store", TimestampMs: 1},
	} {
		var err error
		if im, _, err = metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev}); err != nil {
			t.Fatal(err)
		}
	}
	expect("no section", true, false)
	m.o.Section = &Section{URL: "/other"}
	expect("another URL", true, false)
	m.o.Section.URL = "/store"
	for result, fails := range map[error]bool{nil: false, owner.ErrForeign: false, owner.ErrMissing: true, objstore.ErrDenied: true} {
		m.access = newAccess(func(context.Context) (int64, error) { return 0, result })
		expect("before the first check", false, false)
		<-m.access.refresh(0)
		expect(result, false, fails)
		m.access.close()
	}
}
