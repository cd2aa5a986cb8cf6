package metadata

import (
	"errors"
	"testing"
)

// future is an event of a later metadata.version.
type future struct{ VersionFinalized }

func (future) since() int32 { return 1 }

func TestEventsWaitForTheirVersion(t *testing.T) {
	im := mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", Founders: []Voter{{1, idA}}})
	early := &future{VersionFinalized{1}}
	if _, _, err := Apply(im, Entry{im.Offset() + 1, early}); !errors.Is(err, ErrVersion) || !errors.Is(err, ErrInvalid) {
		t.Errorf("an event of version 1 in a cluster of version 0: %v, want ErrVersion", err)
	}
	im = mustApply(t, im, &VersionFinalized{1})
	if v := im.Cluster().MetadataVersion; v != 1 {
		t.Errorf("finalized 1, the image has %d", v)
	}
	if _, _, err := Apply(im, Entry{im.Offset() + 1, early}); errors.Is(err, ErrVersion) {
		t.Errorf("an event of version 1 in a cluster of version 1: %v", err)
	}
}
