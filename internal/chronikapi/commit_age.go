package chronikapi

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// commitAgeTag is the tagged field of Kafka's OffsetFetch with which a group asks for the age of its commits, and a partition returns it.
// Other brokers ignore it.
const commitAgeTag = 20002

// SetCommitAge answers with an age in milliseconds in the tags of a partition, or asks with any age in those of a group.
func SetCommitAge(tags *kmsg.Tags, ms int64) {
	tags.Set(commitAgeTag, binary.BigEndian.AppendUint64(nil, uint64(ms)))
}

// CommitAge returns what SetCommitAge has set, and whether it was called.
func CommitAge(tags *kmsg.Tags) (ms int64, ok bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == commitAgeTag && len(value) == 8 {
			ms, ok = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return ms, ok
}
