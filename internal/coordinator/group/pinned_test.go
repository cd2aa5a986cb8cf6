package group

import (
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	s.Values("calls", callStore, callSearch)
	s.Values("refusals", copied.Accepted, copied.HasMembers, copied.ShareGroup, copied.OlderRound, copied.Unavailable)
	pinCall(s, "store", appendCopyRequest, readCopyRequest)
	pinCall(s, "stored", appendCopyResults, readCopyResults)
	pinCall(s, "search", appendSearch, readSearch)
	pinCall(s, "found", appendFound, readFound)
}

func pinCall[T any](s *pinned.Set, name string, encode func([]byte, T) []byte, read func(*codec.Reader) T) {
	pinned.Binary(s, name, func(x T) []byte { return encode(nil, x) }, func(b []byte) (T, error) {
		r := codec.NewReader(b)
		return read(r), r.Close()
	})
}
