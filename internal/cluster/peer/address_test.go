package peer

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

func TestDialable(t *testing.T) {
	for _, tc := range []struct{ in, want []string }{
		{[]string{"[::]:1", "", "a:1", "0.0.0.0:1", "b:1", "a:1"}, []string{"a:1", "b:1"}},
		{[]string{"", "0.0.0.0:1", "[::]:1"}, []string{"0.0.0.0:1"}},
		{[]string{""}, nil},
	} {
		if got := Dialable(tc.in...); !slices.Equal(got, tc.want) {
			t.Errorf("%q: %q, want %q", tc.in, got, tc.want)
		}
	}
}

// movable returns the Hello of a release that can move.
func movable(node int32, address string) Hello {
	h := helloOf(node, uint64(node))
	h.Address, h.Marks = address, &Marks{}
	return h
}

// The stored address of a node that has moved stays silent. Its greeting ends that dial, and it is reached at its configured address.
func TestAMovedNodeIsDialedAtItsConfiguredAddress(t *testing.T) {
	r := newRig(t)
	to := testcluster.FreeAddress(t)
	r.addr[2] = to
	dialing := make(chan struct{}, 1)
	a := r.start(movable(1, ""), []int32{2}, func(o *Options) {
		dial := o.Dial
		o.Addr, o.Configured = func(int32) string { return "silent:1" }, func(int32) string { return to }
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			if address == to {
				return dial(ctx, address)
			}
			select {
			case dialing <- struct{}{}:
			default:
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	<-dialing
	b := r.start(movable(2, to), []int32{1}, nil)
	b.HandleStream(ClassLive, func(context.Context, Stream) {})
	up(t, a, 2)
	s, err := a.Open(t.Context(), 2, ClassLive)
	if err != nil || a.Peer(2).Address != to {
		t.Fatalf("stream to %s: %v", a.Peer(2).Address, err)
	}
	_ = s.Close()
	b.stop()
	until(t, "the refusal at the new address proves the end", func() bool { p := a.Peer(2); return p.Gone() })
}

func TestAnEarlierReleaseIsNotFollowed(t *testing.T) {
	r := newRig(t)
	from, to := testcluster.FreeAddress(t), testcluster.FreeAddress(t)
	r.addr[2] = to
	old := movable(2, to)
	old.Marks = nil
	r.start(old, nil, nil)
	a := r.start(movable(1, ""), []int32{2}, func(o *Options) {
		o.Addr, o.Configured = func(int32) string { return from }, func(int32) string { return to }
	})
	a.wait(t, "the refusal", func(e Event) bool {
		var refusal *Refusal
		return e.Kind == Incompatible && errors.As(e.Err, &refusal) && refusal.Code == RefusedMoved
	})
}

// The name of a node now leads to a machine without a process, and the old machine is cut off. Its process may still run.
func TestARefusalElsewhereProvesNoEnd(t *testing.T) {
	r := newRig(t)
	b := r.start(movable(2, ""), nil, nil)
	socket := r.addr[2]
	var renamed, cut atomic.Bool
	a := r.start(movable(1, ""), []int32{2}, func(o *Options) {
		dial := o.Dial
		o.Addr = func(int32) string { return "name:1" }
		o.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			switch {
			case address != socket && renamed.Load():
				return nil, &net.OpError{Op: "dial", Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9), Port: 1}, Err: syscall.ECONNREFUSED}
			case cut.Load():
				return nil, syscall.EHOSTUNREACH
			}
			return dial(ctx, socket)
		}
	})
	until(t, "connected", func() bool { return a.Peer(2).Out })
	renamed.Store(true)
	cut.Store(true)
	b.stop()
	until(t, "refused", func() bool { p := a.Peer(2); return p.Refused && !p.In && !p.Out })
	if p := a.Peer(2); p.Gone() {
		t.Error("the process counts as ended")
	}
	cut.Store(false)
	until(t, "the old machine refuses too", func() bool { p := a.Peer(2); return p.Gone() })
}
