package kafkaserver

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func init() {
	mapErrors(
		errorMapping{share.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{share.ErrUnknownMember, kerr.UnknownMemberID},
		errorMapping{share.ErrFencedEpoch, kerr.FencedMemberEpoch},
		errorMapping{share.ErrGroupFull, kerr.GroupMaxSizeReached},
		errorMapping{share.ErrNotEmpty, kerr.NonEmptyGroup},
		errorMapping{share.ErrBusy, kerr.CoordinatorLoadInProgress},
		errorMapping{share.ErrTooLarge, kerr.InvalidRequest},
		errorMapping{share.ErrNoOffsets, kerr.UnknownTopicOrPartition},
	)
}

// shareGroupsOff returns an error code and message while the metadata.version has no share groups, and otherwise 0 and nil.
func (h *groupAPIs) shareGroupsOff() (int16, *string) {
	if h.finalized(metadata.ShareGroupVersion) {
		return 0, nil
	}
	return kerr.UnsupportedVersion.Code, errorText(fmt.Errorf("share groups need metadata.version %d", metadata.ShareGroupVersion))
}
