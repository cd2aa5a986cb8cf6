package read

import "testing"

func TestCursorsThatAreGoneLeaveTheQueueOfABusyCache(t *testing.T) {
	c := New(Options{})
	defer c.Close()
	gone, live := &cursor{early: true, stale: true}, &cursor{early: true}
	c.loading, c.ahead = c.o.Downloads, []*cursor{gone, live}
	if c.tick(); len(c.ahead) != 1 || c.ahead[0] != live || gone.early || !live.early {
		t.Errorf("%d cursors wait to read ahead; early: %v and %v", len(c.ahead), gone.early, live.early)
	}
}
