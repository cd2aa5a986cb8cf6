package session

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// The log reports the end of a leadership only after it has applied all earlier entries. Until then the
// brokers send their heartbeats to the next controller, and seem silent here. A former controller
// would ask for a transfer every five seconds, and give up a leadership that it has regained.
func TestFormerControllerDecidesNothing(t *testing.T) {
	for _, deposed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var transfers atomic.Int64
			s := NewSessions(SessionsOptions{
				Controller: trio(t),
				Leads:      func(term uint64) bool { return term == 5 && !deposed },
				HandOver:   func(string) { transfers.Add(1) },
			})
			s.Lead(true, 5)
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			defer cancel()
			if err := s.Run(ctx); err != nil {
				t.Fatal(err)
			}
			if n := transfers.Load(); (n == 0) != deposed {
				t.Errorf("deposed: %t; it has asked for %d transfers", deposed, n)
			}
		})
	}
}
