package resources

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestStopDoesNotWaitForACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		runOrAbandon(ctx, func() { <-t.Context().Done() })
		if waited := time.Since(began); waited != time.Second {
			t.Errorf("returned after %v", waited)
		}
	})
}
