package group

import "context"

// A task of a share group takes memory for each of its partitions while it runs. After a start, or in a
// full budget, thousands of groups have one. So only a few run at once. Repeated tasks have their own
// lane, because groups that keep failing must not delay the others.
const (
	firstShareTasks    = 16
	repeatedShareTasks = 2
)

// shareTaskLanes limits the tasks of share groups that run on a node. Each group has at most one that waits.
type shareTaskLanes struct {
	first, repeated chan struct{}
}

func newShareTaskLanes() *shareTaskLanes {
	return &shareTaskLanes{
		first:    make(chan struct{}, firstShareTasks),
		repeated: make(chan struct{}, repeatedShareTasks),
	}
}

// enter waits for a task's turn, and returns the function that ends it. ok is false if ctx ends first.
func (l *shareTaskLanes) enter(ctx context.Context, repeated bool) (leave func(), ok bool) {
	lane := l.first
	if repeated {
		lane = l.repeated
	}
	select {
	case lane <- struct{}{}:
		return func() { <-lane }, true
	case <-ctx.Done():
		return nil, false
	}
}
