package scale

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Each subject has one record in each partition after its job. The small changes go to partition 0.

func TestShareGroups(t *testing.T) {
	compare(t, func(r *rig) {
		c := r.start()
		c.createTopic()
		c.ctl("config set group/workers share.auto.offset.reset=earliest")
		c.produce(r.partitions)
		var consumer *kgo.Client
		receive := func(n int32) {
			c.consume(consumer, n)
			consumer.MarkAcks(kgo.AckAccept)
			r.must(consumer.FlushAcks(r.ctx))
		}
		r.measure("consume all", likeThePartitions, func() {
			consumer = c.connect(kgo.ShareGroup("workers"), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(fetchWait))
			receive(r.partitions)
		})
		r.measureIdle()
		r.measure("20 records", notAtAll, func() {
			for range 20 {
				c.produce(1)
				receive(1)
			}
		})
	})
}

func TestTieredTopics(t *testing.T) {
	compare(t, func(r *rig) {
		c := r.startWithStore(10)
		c.createTopic("remote.storage.enable=true", "local.retention.ms=1", "retention.ms=-1")
		r.measure("offload all", likeThePartitions, func() {
			c.produce(r.partitions)
			c.awaitOffset(topic, r.partitions, localStart, 1)
		})
		r.measure("read all", likeThePartitions, func() {
			consumer := c.connect(kgo.ConsumeTopics(topic), kgo.FetchMaxWait(fetchWait))
			defer consumer.Close()
			c.consume(consumer, r.partitions)
		})
		r.measureIdle()
		r.measure("3 records", notAtAll, func() {
			for i := range int64(3) {
				c.produce(1)
				c.awaitOffset(topic, 1, localStart, 2+i)
			}
		})
	})
}

func TestBackups(t *testing.T) {
	compare(t, func(r *rig) {
		c := r.startWithStore(1)
		c.createTopic()
		r.measure("back up all", likeThePartitions, func() {
			c.produce(r.partitions)
			c.ctl("backup now")
		})
		r.measureIdle()
		// A backup lists all partitions, but uploads only those that have changed.
		r.measure("3 backups", onlyInTheNode, func() {
			for range 3 {
				c.produce(1)
				c.ctl("backup now")
			}
		})
		r.measure("restore all", likeThePartitions, func() {
			c.ctl("backup restore --topic " + topic + " --as copy --yes")
			c.awaitOffset("copy", r.partitions, endOffset, 1)
		})
	})
}

func TestMirrors(t *testing.T) {
	compare(t, func(r *rig) {
		source := r.start()
		source.createTopic()
		source.produce(r.partitions)
		target := r.start("CHRONIK_TEST_MIRROR_SPEEDUP=5")
		r.measure("copy all", likeThePartitions, func() {
			target.ctl("mirror create --name all --from " + source.Addresses()[0])
			target.awaitOffset(topic, r.partitions, endOffset, 1)
		})
		r.measureIdle()
		r.measure("20 records", notAtAll, func() {
			for i := range int64(20) {
				source.produce(1)
				target.awaitOffset(topic, 1, endOffset, 2+i)
			}
		})
	})
}
