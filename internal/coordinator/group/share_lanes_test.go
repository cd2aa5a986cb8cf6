package group

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestFailingShareTasksDelayNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lanes := newShareTaskLanes()
		running := func(repeated bool) (n int) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for ; ; n++ {
				if _, ok := lanes.enter(ctx, repeated); !ok {
					return n
				}
			}
		}
		if repeated, first := running(true), running(false); repeated != repeatedShareTasks || first != firstShareTasks {
			t.Errorf("%d repeated and %d first tasks run at once", repeated, first)
		}
	})
}
