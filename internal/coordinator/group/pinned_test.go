package group

import (
	"errors"
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/coordinator/group/copied"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	s.Values("calls", callStore, callSearch, callShare)
	s.Values("refusals", copied.Accepted, copied.HasMembers, copied.ShareGroup, copied.OlderRound, copied.Unavailable)
	pinCall(s, "store", appendCopyRequest, readCopyRequest)
	pinCall(s, "stored", appendCopyResults, readCopyResults)
	pinCall(s, "search", appendSearch, readSearch)
	pinCall(s, "found", appendFound, readFound)

	type shareStarts struct {
		Group  string
		Starts []ShareStart
	}
	pinCall(s, "share starts", func(b []byte, x shareStarts) []byte {
		return appendShareStarts(b, x.Group, x.Starts)
	}, func(r *codec.Reader) shareStarts {
		group, starts := readShareStarts(r)
		return shareStarts{Group: group, Starts: starts}
	})
	pinCall(s, "share starts stored", func(b []byte, x shareCopyResult) []byte {
		err := errors.New(x.err)
		if x.retry {
			err = fmt.Errorf("%s%.0w", x.err, share.ErrBusy) // the same text, but retriable
		}
		return appendShareResult(x.kept, err)
	}, func(r *codec.Reader) shareCopyResult {
		return readShareResult(r)[0]
	})
}

func pinCall[T any](s *pinned.Set, name string, encode func([]byte, T) []byte, read func(*codec.Reader) T) {
	pinned.Binary(s, name, func(x T) []byte { return encode(nil, x) }, func(b []byte) (T, error) {
		r := codec.NewReader(b)
		return read(r), r.Close()
	})
}
