package metalog

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	s.Values("types", core.MsgFence, core.MsgPromise, core.MsgRefuse, core.MsgAppend, core.MsgAck, core.MsgNack, core.MsgFetch, core.MsgFetched,
		core.MsgInstall)
	for typ := core.MsgFence; typ <= core.MsgInstall; typ++ {
		pinned.Binary(s, fmt.Sprintf("type %d", typ), func(m *Message) []byte {
			if m.Type = typ; typ != core.MsgPromise {
				m.Report = nil
			}
			if typ != core.MsgFetched && typ != core.MsgInstall {
				m.Image = nil
			}
			for i := range m.Entries {
				m.Entries[i].Type = 1 // a valid one
			}
			return AppendMessage(nil, m)
		}, DecodeMessage)
	}
}
