package group

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

func TestGroupMetadataFollowsMaxMessageBytes(t *testing.T) {
	limit := 500
	r := newRig(t, Config{MaxBatchBytes: 1000, MaxMessageBytes: func() int { return limit }})
	groups := 0
	form := func(bytes int) error {
		groups++
		name := fmt.Sprint("g", groups)
		id := r.join(aJoin(name, "")).v.MemberID
		joined := r.join(aJoin(name, id))
		r.pass(time.Millisecond)
		return r.sync(name, id, joined.v.Generation, Assignment{MemberID: id, Data: make([]byte, bytes)}).err
	}
	expect := func(when string, bytes int, want error) {
		t.Helper()
		if err := form(bytes); !errors.Is(err, want) {
			t.Fatalf("%s, an assignment of %d bytes: %v, expected %v", when, bytes, err, want)
		}
	}
	r.change(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.EffectiveSettingsVersion - 1, Founders: []metadata.Voter{{NodeID: 1, DiskID: [16]byte{1}}}})
	expect("with a low setting", 700, nil)
	limit = 5000
	expect("before the version is finalized", 3000, ErrRecordTooLarge)
	r.change(&metadata.VersionFinalized{MetadataVersion: metadata.EffectiveSettingsVersion})
	expect("with a high setting", 5000, ErrRecordTooLarge)
	expect("with a high setting", 3000, nil)
	large := fmt.Sprint("g", groups)

	limit = 500
	expect("after the setting was lowered", 3000, ErrRecordTooLarge)
	r.log = nil
	r.rewrite(large)
	r.reload()
	r.wantState(large, Stable)

	if err := unavailable(partition.ErrTooLarge); !errors.Is(err, ErrRecordTooLarge) {
		t.Errorf("a record that is larger than a segment: %v", err)
	}
}
