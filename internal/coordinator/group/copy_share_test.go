package group

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestCopiedShareStartsKeepStateAndMembers(t *testing.T) {
	image := func(t *testing.T) *metadata.Image {
		here := mirrorRig(t)
		here.create(TopicName, idA)
		return here.im
	}
	withShareRigOf(t, image, func(r *shareRig) {
		client := &CopyClient{NodeID: 1, Coordinator: r.c, Image: r.c.cfg.Image}
		store := func(offset, replaces int64, want string) {
			r.Helper()
			kept, err := client.StoreShare(r.Context(), "g", []ShareStart{{copied.Partition{Topic: idB}, offset, replaces}})
			if got := fmt.Sprintf("start %d, kept %d, %v", r.summary().Start, len(kept), err); got != want {
				r.Errorf("%d for %d: %s, want %s", offset, replaces, got, want)
			}
		}
		store(40, share.NoOffset, "start 40, kept 0, <nil>")
		store(40, share.NoOffset, "start 40, kept 0, <nil>")
		store(50, share.NoOffset, "start 40, kept 1, <nil>")
		store(50, 40, "start 50, kept 0, <nil>")
		_, err := r.beat("g", share.JoinEpoch)
		r.want("join", err, nil)
		store(60, 50, "start 50, kept 0, it has members here")
	})
}
