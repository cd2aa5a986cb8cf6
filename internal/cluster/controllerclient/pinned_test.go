package controllerclient

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/ordering"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[controller.Registration](s, "register")
	pinned.JSON[session.Heartbeat](s, "heartbeat")
	pinned.JSON[HeartbeatResponse](s, "heartbeat response")
	pinned.JSON[[]metadata.HeadChange](s, "log starts")
	pinned.Binary(s, "head", func(c metadata.HeadChange) []byte {
		c.StartOnly = false // it would leave out most fields
		b, err := c.MarshalJSON()
		if err != nil {
			t.Error(err)
		}
		return b
	}, func(b []byte) (c metadata.HeadChange, err error) {
		err = c.UnmarshalJSON(b)
		return c, err
	})
	pinned.JSON[[]*headRefusal](s, "refused heads")
	pinned.JSON[isrRequest](s, "ISR")
	pinned.JSON[[]isrOutcome](s, "ISR outcomes")
	pinned.JSON[mirrorRequest](s, "mirror event")
	var codes []any
	for _, err := range []error{metadata.ErrHeadInvalid, metadata.ErrHeadUnknown, metadata.ErrHeadEpoch, metadata.ErrHeadSequence,
		metadata.ErrHeadPolicy} {
		codes = append(codes, slices.Index(headRefusals, err))
	}
	s.Values("error codes", codes...)
	s.Values("statuses", adminDone, adminNotController, adminUnknown, adminNotServed)
	s.Values("bytes of a response in a batch", appendPart(nil, appendAdminResponse(adminUnknown, 5, []byte("body"))))
	s.Values("bytes of a ticket", appendTicket(nil, ordering.Ticket{Term: 1, Fence: 2}))
}
