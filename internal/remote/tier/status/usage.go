package status

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	// usageLasts is how long a result is reused for each request that it took, which bounds the cost of `store status --watch`.
	usageLasts = 10 * time.Second
	// usageWithin is the time after which a listing is given up.
	usageWithin = 30 * time.Minute
)

// usage adds up the objects of the cluster, one listing at a time.
type usage struct {
	mu     sync.Mutex    // guards the fields below
	done   chan struct{} // nil unless a listing runs
	nextAt time.Time
	last   chronikapi.StoreUsage
}

// measure begins a listing if one is due, waits for it for answerWithin, and returns the last complete result. The listing ends with ctx.
func (u *usage) measure(ctx context.Context, s objstore.Store, folder string) chronikapi.StoreUsage {
	u.mu.Lock()
	if u.done == nil && !time.Now().Before(u.nextAt) {
		u.done = make(chan struct{})
		go u.list(ctx, s, folder)
	}
	done := u.done
	u.mu.Unlock()
	if done != nil {
		select {
		case <-done:
		case <-time.After(answerWithin):
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.last
}

func (u *usage) list(ctx context.Context, s objstore.Store, folder string) {
	ctx, cancel := context.WithTimeout(ctx, usageWithin)
	defer cancel()
	sum, requests := chronikapi.StoreUsage{MeasuredMs: time.Now().UnixMilli()}, 0
	var err error
	for after, more := "", true; more && err == nil; requests++ {
		var objects []objstore.Object
		objects, more, err = s.List(ctx, folder, after)
		for _, o := range objects {
			sum.Objects, sum.Bytes, after = sum.Objects+1, sum.Bytes+o.Size, o.Name
		}
		more = more && len(objects) > 0
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if err == nil && sum.Objects > 0 { // a store has at least owner. The checks of access report why it cannot be read
		u.last = sum
	}
	close(u.done)
	u.done, u.nextAt = nil, time.Now().Add(time.Duration(requests)*usageLasts)
}
