package upload

import (
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// LogOf returns the Log of a real partition.
func LogOf(l *partition.Log) Log { return realLog{l} }

type realLog struct{ *partition.Log }

func (l realLog) Snapshot() Snapshot {
	s := l.Log.Snapshot()
	return realSnapshot{&s}
}

type realSnapshot struct{ *partition.Snapshot }

func (s realSnapshot) Aborted(from, end int64) ([]object.Aborted, error) {
	found, err := s.Snapshot.Aborted(from, end)
	list := make([]object.Aborted, len(found))
	for i, a := range found {
		list[i] = object.Aborted{ProducerID: a.ProducerID, First: a.FirstOffset, Marker: a.Marker()}
	}
	return list, err
}
