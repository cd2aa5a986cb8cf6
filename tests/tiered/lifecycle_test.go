package tiered

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// awaitOffset waits until ListOffsets gives an offset for partition 0.
func (t *topic) awaitOffset(timestamp, want int64) {
	t.Helper()
	t.until(fmt.Sprintf("the offset for %d is %d", timestamp, want), func() error {
		if p := t.list(timestamp); p.ErrorCode != 0 || p.Offset != want {
			return fmt.Errorf("got %+v", p)
		}
		return nil
	})
}

func (t *topic) trim(offset int64) {
	t.Helper()
	var cut kadm.Offsets
	cut.AddOffset(t.name, 0, offset, -1)
	t.until("delete records", func() error {
		deleted, err := t.admin.DeleteRecords(t.ctx, cut)
		return errors.Join(err, deleted.Error())
	})
	t.written[0] = t.written[0][offset-t.written[0][0].Offset:]
}

// DeleteRecords frees a full disk during an outage (S8).
func TestDeleteRecordsFreesAFullDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	const full = "min_free_bytes = 4611686018427387904\n"
	r := newRig(t, 1)
	node, topic := r.cluster.Nodes[0], r.topic("full", 1)
	topic.write(r.client, 10, 100, true)
	topic.offload()
	ctl(r, "config", "set", "topic/full", "--yes", "segment.bytes=4194304")
	r.must(os.Rename(r.store, r.store+".away"))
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
	r.until("the segments are gone", func() error {
		if size := segments(); size > 5<<20 {
			return fmt.Errorf("%d bytes are left", size)
		}
		return nil
	})
	topic.expect(topic.consumer())
	r.must(os.Rename(r.store+".away", r.store)) // uploads need no space either
	topic.offload()
	topic.awaitOffset(earliest, last)
	topic.expect(topic.consumer())
}

// No stored record is lost in the trash (S10), and no deleted one returns when tiering begins again (S8).
func TestTrashAndSettingsBackAndForth(t *testing.T) {
	if testing.Short() {
		t.Skip("restarts a node")
	}
	r := newRig(t, 1)
	topic := r.topic("life", 1)
	set := func(settings ...string) {
		ctl(r, append([]string{"config", "set", "topic/life", "--yes"}, settings...)...)
	}
	topic.write(r.client, 10, 100, true)
	topic.offload()
	topic.trim(3)
	ctl(r, "topic", "delete", "life", "--yes")
	r.cluster.Nodes[0].Kill()
	r.cluster.Nodes[0].Restart()
	ctl(r, "topic", "restore", "life", "--yes")
	r.client = r.connect()
	topic.awaitOffset(earliest, 3)
	topic.expect(topic.consumer())

	set("local.retention.ms=86400000")
	topic.write(r.client, 10, 100, true)
	set("remote.storage.enable=false", "remote.log.delete.on.disable=true")
	topic.awaitOffset(latestTiered, -1)
	topic.awaitOffset(earliest, 10)
	ctl(r, "backup", "now")
	topic.trim(12)
	set("remote.storage.enable=true", "local.retention.ms=1")
	topic.offload()
	topic.awaitOffset(earliest, 12)
	topic.expect(topic.consumer())
}
