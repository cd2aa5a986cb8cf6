//go:build kafka

package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/realkafka"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// The subtests share one broker. Each has topics and a Chronik cluster of its own.
func TestKafkaNewest(t *testing.T) {
	t.Parallel()
	k := realkafka.Start(t, realkafka.Options{Authorizer: true, Properties: "log.retention.hours=1000"})
	subtest(t, k, "Untouched", testUntouched)
	subtest(t, k, "Migration", testMigration)
	subtest(t, k, "Changes", testChanges)
	subtest(t, k, "Starts", testStarts)
	subtest(t, k, "Recreation", testRecreation)
	subtest(t, k, "MissedTombstone", testMissedTombstone)
	subtest(t, k, "Failover", testFailover) // it kills the broker
}

// Kafka creates topics when it is merely asked for them, and __consumer_offsets when it is asked for a coordinator.
func testUntouched(t *testing.T, _ *realkafka.Cluster, old *side) {
	old.createReady("untouched", 1)
	old.must(old.writeBatch("untouched", -1, -1, time.Now(), "a"))
	unchanged := old.watch()
	next := startChronik(t, 1, "")
	next.mirrorFrom(old, "--topics untouched,absent --groups absent")
	next.awaitCopy(old, "untouched")
	next.ctl("mirror verify")
	next.ctl("mirror promote --all")
	next.ctl("mirror delete old --yes")
	unchanged()
}

// Every kind of batch, group and ACL moves to three nodes, and clients continue there.
func testMigration(t *testing.T, k *realkafka.Cluster, old *side) {
	next := startChronik(t, 3, withACLs)
	old.fillCodecs("shop.codecs")
	old.must(differ(old.attributes("shop.codecs", codecBits), []int16{0, 1, 2, 3, 4}))
	old.fillCodecs("shop.stamped", "message.timestamp.type=LogAppendTime", "compression.type=snappy") // Kafka frames snappy its own way
	old.must(differ(old.attributes("shop.stamped", codecBits|appendTimeBit), []int16{appendTimeBit | 2}))
	old.fillTransactions("shop.transactions")
	old.fillCleaned(k, "shop.cleaned")
	old.fillEmptyEnd(k, "shop.empty-end")
	old.createReady("shop.empty", 2)
	old.createReady("shop.large", 1, "max.message.bytes=20000000")
	old.must(old.client(kgo.ProducerBatchMaxBytes(20<<20)).ProduceSync(old.ctx(), &kgo.Record{Topic: "shop.large", Value: noise(15 << 20)}).FirstErr())
	old.must(old.write(old.cl, "shop.large", 0, "small"))
	old.alter("shop.large", "max.message.bytes=1000") // X2: size settings do not apply to the copy
	old.fillACLs("shop.codecs")
	classic, _ := old.consume("billing-classic", "shop.codecs", 4)
	consumer, _ := old.consume("billing-consumer", "shop.codecs", 7, newGroupProtocol)
	old.must(differ(old.groupTypes("billing-classic", "billing-consumer"), []string{"classic", "consumer"}))
	classic.Close()
	consumer.Close()
	old.commit("billing-manual", "shop.cleaned", 0, 4) // a removed offset
	groups := []string{"billing-classic", "billing-consumer", "billing-manual"}
	topics := []string{"shop.codecs", "shop.stamped", "shop.transactions", "shop.cleaned", "shop.empty-end", "shop.empty", "shop.large", "shop.producers"}

	// The source has a batch with the producer id, epoch and sequences of the first batch that is written after the cut-over (X15).
	old.createReady("shop.producers", 1)
	moved := next.client()
	old.must(old.writeBatch("shop.producers", next.producerID(moved), 0, time.Now(), "old"))

	unchanged := old.watch()
	if out := next.mirrorFrom(old, "--topics shop.*", "8 topics", "3 groups", "Create these users: billing, shop"); strings.Contains(out, "Skipped") {
		t.Error("default settings were skipped")
	}
	next.awaitCopy(old, topics...)
	next.awaitOffsets(old, groups...)
	next.awaitACLs(old)
	for _, topic := range topics {
		next.checkSettings(old, topic)
	}
	next.awaitSettings("shop.codecs", "retention.ms=3600000000") // the broker's default
	next.check("a write to the copy", differ[error](next.writeBatch("shop.codecs", -1, -1, time.Now(), "early"), kerr.PolicyViolation))
	next.ctl("mirror verify", "Equal")
	next.ctl("mirror promote --all", "complete and writable")
	next.awaitCopy(old, topics...)
	next.ctl("mirror verify", "Equal")

	next.must(next.write(moved, "shop.producers", 0, "new"))
	next.await("shop.producers", 0, "0=old", "1=new")
	next.await("shop.empty-end", 0, "0=a")
	_, records := next.consume("billing-classic", "shop.codecs", 1)
	next.check("where the classic group continues", differ(records[0].Offset, 4))
	_, records = next.consume("billing-consumer", "shop.codecs", 1, newGroupProtocol)
	next.check("where the consumer group continues", differ(records[0].Offset, 7))
	next.ctl("mirror delete old --yes")
	unchanged()
}

// What the source gets after `create` follows. An open transaction holds up offsets and the promotion, and a forgotten producer is noticed.
func testChanges(t *testing.T, _ *realkafka.Cluster, old *side) {
	next := startChronik(t, 3, withACLs)
	old.createReady("live.orders", 1, "retention.bytes=1000000000")
	old.must(old.write(old.cl, "live.orders", 0, "a"))
	old.grant(allow("User:leaves", kadm.OpRead).Topics("live.orders"))
	next.mirrorFrom(old, "--topics live.* --groups live*")
	next.awaitCopy(old, "live.orders")
	next.eventually("the ACL", func() error { return contains(strings.Join(next.acls(), ""), "User:leaves") })

	old.createReady("live.late", 2)
	grown, err := old.adm.UpdatePartitions(old.ctx(), 3, "live.orders")
	old.must(errors.Join(err, grown.Error()))
	old.awaitPartitions("live.orders", 3)
	old.alter("live.orders", "retention.ms=-1", "segment.bytes=10000000")
	_, err = old.adm.AlterTopicConfigs(old.ctx(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.bytes"}}, "live.orders")
	old.must(err)
	old.revoke(allow("User:leaves", kadm.OpRead).Topics("live.orders"))
	old.grant(allow("User:joins", kadm.OpRead).Topics("live.late"))
	writer := old.client()
	old.must(errors.Join(old.write(writer, "live.orders", 2, "b"), old.write(writer, "live.late", 1, "c")))
	old.commit("live", "live.orders", 2, 1)
	next.awaitCopy(old, "live.orders", "live.late")
	next.awaitOffsets(old, "live")
	next.awaitSettings("live.orders", "retention.ms=-1", "segment.bytes=10000000", "retention.bytes=-1")
	next.eventually("ACLs", func() error {
		all := strings.Join(next.acls(), "")
		return differ([]bool{strings.Contains(all, "User:joins"), strings.Contains(all, "User:leaves")}, []bool{true, false})
	})

	open := old.begin("live", "live.orders", 0, "open")
	old.must(old.write(writer, "live.orders", 0, "behind"))
	old.commit("live", "live.orders", 0, 1)
	next.awaitCopy(old, "live.orders")
	next.exits(1, "mirror promote --all", "live.orders", "transaction")
	next.check("an offset whose output may be aborted (X10)", differ(next.committed("live", "live.orders", 0), -1))
	old.finish(open, kgo.TryCommit, "live.orders")
	old.consume("live-member", "live.late", 1)
	next.ctl("mirror promote --all", "live-member")
	next.check("offsets", next.hasOffsets(old, "live", "live-member"))
	next.awaitCopy(old, "live.orders", "live.late")

	old.must(old.write(writer, "live.late", 0, "forgotten"))
	next.awaitMirror("the alarm", func(m *health.Mirror) error {
		return differ([]int64{m.Topics[0].SourceGrown, m.Topics[1].SourceGrown}, []int64{1, 0})
	})
	next.shows(10, "live.late")
	next.exits(10, "mirror verify live.late")
}

// X5: logs that do not begin at offset 0, or whose start overtakes the copy.
func testStarts(t *testing.T, _ *realkafka.Cluster, old *side) {
	next, hourAgo := startChronik(t, 3, ""), time.Now().Add(-time.Hour).Truncate(time.Second)
	for _, topic := range []string{"start.first", "start.later", "start.emptied", "start.overtaken", "timed"} {
		old.createReady(topic, 1)
		old.must(old.writeBatch(topic, -1, -1, hourAgo, "a", "b", "c"))
		old.must(old.writeBatch(topic, -1, -1, hourAgo.Add(time.Minute), "d", "e", "f"))
	}
	old.deleteBefore("start.first", 1)
	old.deleteBefore("start.later", 4)
	old.deleteBefore("start.emptied", 6)
	open := old.begin("overtaken", "start.overtaken", 0, "aborted")
	next.mirrorFrom(old, "--topics start.* --groups none --no-acls")
	next.awaitCopy(old, "start.first", "start.later", "start.emptied", "start.overtaken")
	next.await("start.later", 0, "4=e", "5=f")

	// The marker is deleted before it is copied. The producer's next COMMIT must not apply to the aborted record.
	next.ctl("mirror pause start.overtaken")
	time.Sleep(time.Second) // for the leader to learn of it
	old.finish(open, kgo.TryAbort, "start.overtaken")
	old.must(old.writeBatch("start.overtaken", -1, -1, time.Now(), "g", "h"))
	old.must(old.writeBatch("start.overtaken", -1, -1, time.Now(), "i", "j"))
	old.deleteBefore("start.overtaken", 11)
	old.must(open.BeginTransaction())
	old.must(old.write(open, "start.overtaken", 0, "k"))
	old.finish(open, kgo.TryCommit, "start.overtaken")
	next.ctl("mirror resume start.overtaken")
	next.awaitCopy(old, "start.overtaken")
	next.await("start.overtaken", 0, "11=j", "12=k")
	next.check("skipped offsets", differ(next.awaitState("start.overtaken", chronikapi.MirrorFollowing).SkippedOffsets, 3))

	old.deleteBefore("start.first", 5)
	next.awaitCopy(old, "start.first")
	next.ctl("mirror verify", "Equal")
	next.ctl("mirror promote --all")
	next.must(next.write(next.cl, "start.emptied", 0, "new"))
	next.await("start.emptied", 0, "6=new")

	next.ctl(fmt.Sprintf("mirror create --name timed --from %s --topics timed --groups none --no-acls --start-at @%s", old.seeds[0],
		hourAgo.Add(61*time.Second).UTC().Format(time.RFC3339)))
	next.awaitPartitions("timed", 1)
	next.await("timed", 0, "4=e", "5=f")
	next.ctl("mirror verify --mirror timed")
}

// X8: the copy of a topic that is recreated halts and stays as it is, although the new topic is longer.
func testRecreation(t *testing.T, _ *realkafka.Cluster, old *side) {
	next := startChronik(t, 3, "")
	old.createReady("recreated", 1)
	old.must(old.write(old.cl, "recreated", 0, "a"))
	next.mirrorFrom(old, "--topics recreated --groups none --no-acls")
	next.awaitCopy(old, "recreated")
	copied := next.mustContents("recreated")

	next.ctl("mirror pause recreated") // or it may halt as deleted before it is recreated
	_, err := old.adm.DeleteTopic(old.ctx(), "recreated")
	old.must(err)
	old = connect(t, old.seeds) // a client keeps the id of a topic
	old.eventually("create the topic again", func() error { _, err := old.adm.CreateTopic(old.ctx(), 2, -1, nil, "recreated"); return err })
	old.awaitPartitions("recreated", 2)
	old.must(old.writeBatch("recreated", -1, -1, time.Now(), "x", "y"))
	next.ctl("mirror resume recreated")
	next.awaitHalt("recreated", "recreated")
	next.exits(1, "mirror promote recreated", "halted")
	next.check("the halted copy", firstDifference(next.mustContents("recreated"), copied))

	next.ctl("mirror recopy recreated --yes")
	connect(t, next.seeds).awaitCopy(old, "recreated")
	next.ctl("mirror verify", "Equal")
}

// X8: Kafka removes a tombstone before it is copied, so the deleted key remains in the copy.
func testMissedTombstone(t *testing.T, k *realkafka.Cluster, old *side) {
	next := startChronik(t, 1, "")
	old.createReady("table", 1, cleanAtOnce...)
	old.alter("table", "delete.retention.ms=1000")
	writer := old.client()
	old.must(old.write(writer, "table", 0, "deleted"))
	next.mirrorFrom(old, "--topics table --groups none --no-acls", "delete.retention.ms")
	next.awaitCopy(old, "table")
	next.ctl("mirror pause table")
	time.Sleep(time.Second) // for the leader to learn of it
	old.tombstone(writer, "table", "deleted")
	old.must(old.write(writer, "table", 0, "kept"))
	old.clean(k, writer, "table", hasShape("2:1/1"))
	next.ctl("mirror resume table")
	next.awaitHalt("table", "missed-tombstones")
	next.ctl("mirror resume table --force --yes")
	next.await("table", 0, "0=deleted", "2=kept")
	next.exits(10, "mirror verify", "table-0 differs at offset 0", "key is missing on the source")
}

// X13: the source is gone with an open transaction, and all nodes are killed between the steps of the cut-over.
func testFailover(t *testing.T, k *realkafka.Cluster, old *side) {
	next := startVictims(t)
	old.createReady("standby", 3)
	for p := range int32(3) {
		old.transact(kgo.TryCommit, "standby", p, "a")
	}
	old.commit("standby", "standby", 0, 1)
	next.mirrorFrom(old, "--topics standby --groups standby --no-acls")
	next.awaitOffsets(old, "standby")
	for p := range int32(3) {
		old.begin(fmt.Sprint("standby-", p), "standby", p, "open")
		old.must(old.write(old.cl, "standby", p, "b"))
	}
	next.awaitCopy(old, "standby")
	k.Brokers[0].Kill()
	next.shows(10, "cannot connect")
	next.exits(1, "mirror promote standby", "cannot connect")
	next.ctl("mirror failover --all --dry-run", "3 transactions will be aborted")

	next.check("the kill came in time", differ(next.killWhileClosing("standby", "mirror failover --all --yes", next.nodes...), true))
	next.awaitState("standby", chronikapi.MirrorFailedOver)
	for p := range int32(3) {
		next.transact(kgo.TryCommit, "standby", p, "c")
		next.await("standby", p, "0=a", "3=b", "5=c")
	}
	next.check("the group's offset", differ(next.committed("standby", "standby", 0), 1))
	next.ctl("mirror delete old --yes")
}
