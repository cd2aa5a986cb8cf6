//go:build kafka

package mirror

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/realkafka"
)

// The oldest release that can be a source, with ZooKeeper.
func TestKafkaOldest(t *testing.T) {
	t.Parallel()
	k := realkafka.Start(t, realkafka.Options{Release: realkafka.Oldest, Authorizer: true})
	subtest(t, k, "Untouched", testUntouched)
	subtest(t, k, "Migration", testOldMigration)
	subtest(t, k, "Recreation", testRecreation)
}

func testOldMigration(t *testing.T, k *realkafka.Cluster, old *side) {
	next, topics := startChronik(t, 3, withACLs), []string{"shop.codecs", "shop.transactions", "shop.cleaned"}
	old.fillCodecs("shop.codecs", "retention.ms=123456789", "message.timestamp.difference.max.ms=86400000")
	old.fillTransactions("shop.transactions")
	old.fillCompacted(k, "shop.cleaned")
	old.fillACLs("shop.codecs")
	member, _ := old.consume("billing", "shop.codecs", 4)
	member.Close()
	if out := next.mirrorFrom(old, "--topics shop.*", "3 topics", "1 group"); strings.Contains(out, "Skipped") {
		t.Error("default settings were skipped")
	}
	next.awaitCopy(old, topics...)
	old.transact(kgo.TryCommit, "shop.transactions", 1, "later")
	unchanged := old.watch()
	next.awaitCopy(old, topics...)
	next.awaitOffsets(old, "billing")
	next.awaitACLs(old)
	for _, topic := range topics {
		next.checkSettings(old, topic)
	}
	next.awaitSettings("shop.codecs", "message.timestamp.before.max.ms=86400000", "message.timestamp.after.max.ms=86400000")
	if out := next.ctl("mirror status"); strings.Contains(out, "Skipped") {
		t.Error("default settings were skipped")
	}
	if out := next.ctl("mirror verify", "Equal"); strings.Contains(out, "Left out") {
		t.Error("settings were not compared")
	}
	printed := next.ctl("mirror promote --all", "complete and writable")
	next.awaitCopy(old, topics...)
	_, records := next.consume("billing", "shop.codecs", 1)
	next.check("where the group continues", differ(records[0].Offset, 4))
	next.transact(kgo.TryCommit, "shop.transactions", 1, "new")
	next.await("shop.transactions", 1, "1=committed-2", "4=later", "6=new")
	unchanged()

	old.lockOut(k, printed)
	old.eventually("the printed ACL", func() error { return contains(strings.Join(old.acls(), ""), "shop.codecs DENY User:* * WRITE") })
}

// X8: Kafka 3 writes message format 1 if its protocol version is older.
func TestKafkaOldFormat(t *testing.T) {
	t.Parallel()
	const format1, format2 = "message.format.version=0.10.2", "message.format.version=2.8"
	k := realkafka.Start(t, realkafka.Options{Release: realkafka.Oldest, Properties: "inter.broker.protocol.version=2.8\nlog.message.format.version=2.8"})
	old, next := connect(t, k.Addresses(), kgo.DisableIdempotentWrite()), startChronik(t, 1, "")
	old.createReady("upgraded", 1, format1)
	old.must(old.write(old.cl, "upgraded", 0, "format-1"))
	old.alter("upgraded", format2)
	old.createReady("downgraded", 1)
	old.must(old.write(old.cl, "downgraded", 0, "a"))

	unchanged := next.watch()
	next.exits(1, "mirror create --from "+old.seeds[0], "format of Kafka 0.10 or earlier, which cannot be copied: upgraded;")
	unchanged()
	next.mirrorFrom(old, "--topics !upgraded", "1 topic")
	next.awaitCopy(old, "downgraded")
	old.alter("downgraded", format1)
	old.awaitApplied()
	old.must(old.write(old.cl, "downgraded", 0, "format-1"))
	next.awaitHalt("downgraded", "old-format")
	next.await("downgraded", 0, "0=a")

	// The other way out that `create` names.
	from := time.Now().UTC().Format(time.RFC3339Nano)
	old.must(old.write(old.cl, "upgraded", 0, "format-2"))
	next.ctl("mirror create --name later --topics upgraded --from " + old.seeds[0] + " --start-at @" + from)
	next.awaitPartitions("upgraded", 1)
	next.await("upgraded", 0, "1=format-2")
}

// awaitApplied waits until a broker with ZooKeeper acts on the settings that it already describes. It applies changes in their order.
func (s *side) awaitApplied() {
	s.t.Helper()
	s.createReady("applied", 1)
	s.alter("applied", "max.message.bytes=1")
	s.eventually("the broker's settings", func() error {
		if err := s.write(s.cl, "applied", 0, "x"); !errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, kerr.RecordListTooLarge) {
			return fmt.Errorf("a write that is too large: %v", err)
		}
		return nil
	})
}
