package controllerclient

import (
	"context"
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

// A request that was only ever refused ends as not done, wherever its deadline falls between two attempts.
func TestNoAttemptIsCutOffByTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes[1].follow(0)
		nodes[1].lost = func(ctx context.Context) error {
			time.Sleep(3 * time.Millisecond)
			return ctx.Err()
		}
		s := nodes[2].NewStream(t.Context())
		ways := map[string]func(time.Duration) error{
			"alone": func(d time.Duration) error { return nodes[2].Admin(within(t, d), adminRequest(t, new(string))) },
			"in a batch": func(d time.Duration) error {
				done := make(chan error)
				s.Submit(&Change{Timeout: d, Done: func(_ []byte, err error) { done <- err }})
				return <-done
			},
		}
		for name, send := range ways {
			for timeout := 5 * retryEvery; timeout < 7*retryEvery; timeout += time.Millisecond {
				began := time.Now()
				if err := send(timeout); !NothingDone(err) || time.Since(began) != timeout {
					t.Errorf("%s, timeout %v: %v after %v", name, timeout, err, time.Since(began))
				}
				time.Sleep(time.Second)
			}
		}
	})
}
