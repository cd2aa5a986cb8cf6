package status

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/owner"
)

const (
	// checkEvery is the time between checks that nobody has asked for.
	checkEvery = time.Minute
	// hangsAfter is the time after which a check without an answer counts as failed, and checkWithin that after which it is given up.
	hangsAfter  = 3 * time.Second
	checkWithin = 15 * time.Second
)

// access checks whether a node can use the store. The uploads cannot tell: an idle node would keep its last result for ever.
type access struct {
	check func(context.Context) (int64, error)
	ctx   context.Context
	stop  context.CancelFunc

	mu           sync.Mutex // guards the fields below
	done         chan struct{}
	began, ended time.Time // of the last check; it runs while ended is zero
	err          error     // of the last one that has ended
}

func newAccess(check func(context.Context) (int64, error)) *access {
	a := &access{check: check, err: owner.ErrNotCreated}
	a.ctx, a.stop = context.WithCancel(context.Background())
	return a
}

// refresh begins a check unless one runs or the last one is younger than age. The channel is closed when the check has ended.
func (a *access) refresh(age time.Duration) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done != nil && (a.ended.IsZero() || a.err == nil && time.Since(a.ended) < age || time.Since(a.ended) < min(age, time.Second)) {
		return a.done
	}
	done := make(chan struct{})
	a.done, a.began, a.ended = done, time.Now(), time.Time{}
	go func() {
		defer close(done)
		ctx, cancel := context.WithTimeout(a.ctx, checkWithin)
		defer cancel()
		_, err := a.check(ctx)
		if err != nil && ctx.Err() != nil {
			err = silence(checkWithin)
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		a.ended, a.err = time.Now(), err
	}()
	return done
}

func silence(d time.Duration) error { return fmt.Errorf("no answer for %d s", int(d.Seconds())) }

func (a *access) result() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if waited := time.Since(a.began); a.done != nil && a.ended.IsZero() && waited >= hangsAfter {
		return silence(waited)
	}
	return a.err
}

func (a *access) close() { a.stop() }

// judgeAccess combines the result of a check, which only reads, with that of the controller's writes. kept is nil on other nodes.
func judgeAccess(checked, kept error, created bool) (access string, cause error) {
	refused := errors.Is(kept, objstore.ErrDenied) || errors.Is(kept, objstore.ErrNoConditions) || objstore.Full(kept)
	if cause = checked; !created && kept != nil || checked == nil && refused {
		cause = kept
	}
	switch {
	case cause == nil:
		return chronikapi.AccessOK, nil
	case errors.Is(cause, owner.ErrNotCreated), errors.Is(cause, owner.ErrBehind): // only the controller can tell that from another owner
		return chronikapi.AccessUnknown, nil
	case errors.Is(cause, owner.ErrOtherURL):
		return chronikapi.AccessOtherURL, cause
	case errors.Is(cause, objstore.ErrDenied):
		return chronikapi.AccessDenied, cause
	case objstore.Full(cause):
		return chronikapi.AccessFull, cause
	case errors.Is(cause, objstore.ErrNoBucket):
		return chronikapi.AccessNoBucket, cause
	case errors.Is(cause, objstore.ErrNoConditions):
		return chronikapi.AccessNoConditions, cause
	case errors.Is(cause, owner.ErrUsed):
		return chronikapi.AccessNotOwned, cause
	case errors.Is(cause, owner.ErrMissing):
		return chronikapi.AccessNoOwner, cause
	case owner.NeedsClaim(cause), errors.Is(cause, owner.ErrVersion):
		return chronikapi.AccessNotOwned, cause
	}
	return chronikapi.AccessUnreachable, cause
}
