package store

import (
	"fmt"
	"os"
	"testing"
)

// awaitOffset waits until ListOffsets gives an offset for partition 0.
func (t *topic) awaitOffset(timestamp, want int64) {
	t.Helper()
	t.until(fmt.Sprintf("the offset %d at %d", want, timestamp), func() error {
		if p := t.list(timestamp); p.ErrorCode != 0 || p.Offset != want {
			return fmt.Errorf("got %+v", p)
		}
		return nil
	})
}

func (t *topic) trim(offset int64) {
	t.Helper()
	t.until("the deletion", func() error { return t.deleteRecords(t.name, offset) })
	t.written[0] = t.written[0][offset-t.written[0][0].Offset:]
}

// DeleteRecords frees a full disk during an outage (S8).
func TestDeleteRecordsFreesAFullDisk(t *testing.T) {
	long(t, "restarts a node")
	const full = "min_free_bytes = 4611686018427387904\n"
	r := startInRacks(t, 1)
	node, topic := r.Nodes[0], r.topic("full", 1)
	topic.write(r.client, 10, 100, true)
	topic.offload()
	r.want(0, "config set topic/full --yes segment.bytes=4194304")
	r.must(os.Rename(r.dir, r.dir+".away"))
	segments := func() int64 {
		_, size := r.files(node.Dir, topic.id.String())
		return size
	}
	for segments() < 12<<20 { // the newest records may be only in the WAL
		topic.write(r.client, 40, 100_000, true)
	}
	r.must(node.Stop())
	node.SetConfig(func(old string) string { return full + old })
	node.Restart()
	topic.awaitOffset(earliestLocal, 10)

	last := int64(len(topic.written[0]) - 1)
	topic.trim(last)
	r.until("the segments to go", func() error {
		if size := segments(); size > 5<<20 {
			return fmt.Errorf("%d bytes are left", size)
		}
		return nil
	})
	topic.expect(topic.consumer())
	r.must(os.Rename(r.dir+".away", r.dir)) // uploads need no space either
	topic.offload()
	topic.awaitOffset(earliest, last)
	topic.expect(topic.consumer())
}

// No stored record is lost in the trash (S10), and no deleted one returns when tiering begins again (S8).
func TestTrashAndSettingsBackAndForth(t *testing.T) {
	long(t, "restarts a node")
	r := startInRacks(t, 1)
	topic := r.topic("life", 1)
	set := func(settings string) { r.want(0, "config set topic/life --yes "+settings) }
	topic.write(r.client, 10, 100, true)
	topic.offload()
	topic.trim(3)
	r.want(0, "topic delete life --yes")
	r.Nodes[0].Kill()
	r.Nodes[0].Restart()
	r.want(0, "topic restore life --yes")
	r.reconnect()
	topic.awaitOffset(earliest, 3)
	topic.expect(topic.consumer())

	set("local.retention.ms=86400000")
	topic.write(r.client, 10, 100, true)
	set("remote.storage.enable=false remote.log.delete.on.disable=true")
	topic.awaitOffset(latestTiered, -1)
	topic.awaitOffset(earliest, 10)
	r.want(0, "backup now")
	topic.trim(12)
	set("remote.storage.enable=true local.retention.ms=1")
	topic.offload()
	topic.awaitOffset(earliest, 12)
	topic.expect(topic.consumer())
}
