package partition

import "sync"

// MoveWatcher is notified when a log's start has moved, and when the log was truncated or reset.
type MoveWatcher interface {
	// LogMoved runs under the log's locks, so it must neither block nor call this package.
	LogMoved()
}

// MoveWatch links a watcher to one log. The caller embeds it in its own state.
type MoveWatch struct {
	watcher    MoveWatcher
	prev, next *MoveWatch
}

// moveWatches are the watches of a log.
type moveWatches struct {
	mu    sync.Mutex // after Log.mu in the lock order, so that a watch never waits for an append
	first *MoveWatch
}

// Start notifies watcher of every move of l, until Stop.
func (w *MoveWatch) Start(l *Log, watcher MoveWatcher) {
	l.moves.mu.Lock()
	defer l.moves.mu.Unlock()
	*w = MoveWatch{watcher: watcher, next: l.moves.first}
	if w.next != nil {
		w.next.prev = w
	}
	l.moves.first = w
}

// Stop ends the watch of l. Its watcher is not called afterwards.
func (w *MoveWatch) Stop(l *Log) {
	l.moves.mu.Lock()
	defer l.moves.mu.Unlock()
	if w.prev == nil {
		l.moves.first = w.next
	} else {
		w.prev.next = w.next
	}
	if w.next != nil {
		w.next.prev = w.prev
	}
	*w = MoveWatch{}
}

// notify calls all watchers. The move must be visible to them already.
func (m *moveWatches) notify() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for w := m.first; w != nil; w = w.next {
		w.watcher.LogMoved()
	}
}
