package logreader

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// describeMirror describes an event of a mirror on one line, and returns "" for other events.
func describeMirror(event metadata.Event) string {
	switch ev := event.(type) {
	case *metadata.MirrorCreated:
		return fmt.Sprintf("mirror %s created, from %s", ev.Mirror.Name, strings.Join(ev.Mirror.Bootstrap, ","))
	case *metadata.MirrorDeleted:
		return fmt.Sprintf("mirror %s deleted", ev.Name)
	case *metadata.MirrorProgressRecorded:
		return fmt.Sprintf("mirror %s recorded how far its compacted topics are behind", ev.Name)
	case *metadata.MirrorRecopyOrdered:
		return fmt.Sprintf("mirror %s will copy topic %s again", ev.Name, ev.Topic)
	case *metadata.MirrorTopicChanged:
		return describeMirrorState(ev)
	case *metadata.MirrorHalted:
		return fmt.Sprintf("copy of %s-%d halted (%s): %s", ev.Name, ev.Partition, ev.Halt.Code, ev.Halt.Text)
	case *metadata.MirrorLossRecorded:
		if l := ev.Loss; l.Discarded > 0 {
			return fmt.Sprintf("copy of %s-%d lacks %d discarded offsets and %d that the source deleted, of which %d are accepted",
				ev.Name, ev.Partition, l.Discarded, l.Offsets, l.AcceptedDiscards+l.Accepted)
		}
		return fmt.Sprintf("copy of %s-%d lacks %d offsets that the source deleted, of which %d are accepted", ev.Name, ev.Partition, ev.Loss.Offsets, ev.Loss.Accepted)
	case *metadata.MirrorGrowthRecorded:
		return fmt.Sprintf("source of topic %s grew by %d offsets after the cut-over, of which %d are accepted", ev.Name, ev.Growth.Offsets, ev.Growth.Accepted)
	case *metadata.MirrorDifferencesAccepted:
		return fmt.Sprintf("mirror %s: %d differences from the source accepted", ev.Name, len(ev.Digests))
	case *metadata.PartitionCutOver:
		if ev.Reopen {
			return fmt.Sprintf("%s-%d repeats its cut-over, which its leader cannot apply; its log ends at offset %d", ev.Name, ev.Partition, ev.Offset)
		}
		return fmt.Sprintf("%s-%d is writable from offset %d, epoch %d", ev.Name, ev.Partition, ev.Offset, ev.LeaderEpoch+1)
	}
	return ""
}

func describeMirrorState(ev *metadata.MirrorTopicChanged) string {
	switch {
	case ev.State == metadata.MirrorClosing:
		return fmt.Sprintf("copy of topic %s ended by %s", ev.Name, ev.Kind)
	case ev.State == metadata.MirrorPaused:
		return fmt.Sprintf("copy of topic %s paused", ev.Name)
	case ev.Force:
		return fmt.Sprintf("copy of topic %s resumed; deleted keys may remain", ev.Name)
	}
	return fmt.Sprintf("copy of topic %s resumed", ev.Name)
}
