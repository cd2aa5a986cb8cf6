package status

import (
	"errors"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/tier/read"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/remote/tier/upload/runner"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

func TestLossesOfReadersAndOfLocalRetentionAreAnnounced(t *testing.T) {
	alarms := []read.Alarm{{ID: partition.ID{Partition: 1}, Object: "a"}}
	topics := []runner.TopicStats{
		{},
		{ErrPartition: 2, Err: errors.New("no answer")},
		{ErrPartition: 3, Err: &upload.PartialCopy{Object: "b"}},
	}
	s := Section{
		Reads:   func() read.Stats { return read.Stats{Alarms: alarms} },
		Uploads: func() runner.Stats { return runner.Stats{Topics: topics} },
	}
	want := []lostObject{{Partition: 1, Object: "a"}, {Partition: 3, Object: "b"}}
	if got := s.lostObjects(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
