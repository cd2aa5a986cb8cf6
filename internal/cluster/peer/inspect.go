package peer

import (
	"context"
	"time"
)

// Inspection is what Inspect learns about a process.
type Inspection struct {
	// Hello identifies the process. It may be another node than expected.
	Hello Hello
	// ClockAheadMs is how far its clock is ahead of this node's, accurate to half of RoundTrip; 0 if the process does not report its time.
	ClockAheadMs int64
	RoundTrip    time.Duration
	// Foreign is set if the process waits to join another cluster than this node's.
	Foreign bool
}

// Inspect returns the identity of the process that listens on a wal port. The process may belong to no cluster or to another
// one. Connections to the node are not affected.
func (m *Mesh) Inspect(ctx context.Context, address string, node int32) (Inspection, error) {
	nc, err := m.o.Dial(ctx, address)
	if err != nil {
		return Inspection{}, err
	}
	defer nc.Close()
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	defer stop()
	if err := nc.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return Inspection{}, err
	}
	began := time.Now()
	if err := writeGreeting(nc, &greeting{Hello: m.o.Hello(), Want: node, Class: ClassInspect}); err != nil {
		return Inspection{}, err
	}
	g, err := readGreeting(nc) // a refusal also identifies its sender
	if err != nil {
		return Inspection{}, err
	}
	if err := verifyNode(nc, &g.Hello); err != nil {
		return Inspection{}, err
	}
	in := Inspection{Hello: g.Hello, RoundTrip: time.Since(began), Foreign: g.Hello.Joins != "" && g.Hello.Joins != m.o.Hello().ClusterID}
	if g.Hello.TimeMs != 0 {
		in.ClockAheadMs = g.Hello.TimeMs - began.Add(in.RoundTrip/2).UnixMilli()
	}
	return in, nil
}
