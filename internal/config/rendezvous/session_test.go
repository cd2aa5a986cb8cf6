package rendezvous

import (
	"context"
	"net"
	"testing"
	"time"
)

func TestDialEndsIfTheServerNeverAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if s, err := dial(ctx, l.Addr().String()); s != nil || err == nil || unresolved(err) {
		t.Errorf("got %v, %v", s, err)
	}
}
