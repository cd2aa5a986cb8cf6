package controllerclient

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/ordering"
	"github.com/chronik-io/chronik/internal/cluster/peer"
)

// Without a controller, a node holds a bounded number of changes. All end at their deadlines and give their room back.
func TestOpenChangesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes.lead(0)
		s := nodes[2].NewStream(t.Context())
		var ended atomic.Int64
		done := func(_ []byte, err error) {
			if ended.Add(1); !NothingDone(err) {
				t.Errorf("got %v", err)
			}
		}
		for range maxOpenChanges {
			s.Submit(&Change{Timeout: 2 * time.Second, Done: done})
		}
		s.Submit(&Change{Timeout: time.Second, Done: done})
		if ended.Load() != 1 {
			t.Errorf("%d changes have ended when the one without room has", ended.Load())
		}
		time.Sleep(2 * time.Second)
		if ended.Load() != maxOpenChanges+1 || len(s.p.room) != 0 || len(s.open) != 0 {
			t.Errorf("%d changes have ended; %d hold room, %d are open", ended.Load(), len(s.p.room), len(s.open))
		}
	})
}

func TestMalformedBatchesRunNothing(t *testing.T) {
	n := newCluster(t)[1]
	header := make([]byte, ticketBytes+8)
	for name, payload := range map[string][]byte{
		"no number":        header[:ticketBytes+7],
		"half a length":    append(appendPart(header, []byte("a")), 0, 0),
		"length too large": append(header, 0xff, 0xff, 0xff, 0xff),
		"too many changes": append(header, make([]byte, 4*(ordering.MaxBatchChanges+1))...),
	} {
		if _, err := n.handler[peer.MethodBatch](t.Context(), &peer.Hello{Member: member(2)}, payload); !errors.Is(err, peer.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := n.handler[peer.MethodOrdered](t.Context(), &peer.Hello{Member: member(2)}, header[:3]); !errors.Is(err, peer.ErrMalformed) {
		t.Errorf("half a ticket: %v", err)
	}
	if n.served != 0 {
		t.Errorf("%d requests were executed", n.served)
	}
}
