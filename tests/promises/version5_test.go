package promises

import (
	"bytes"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// damageableText fills the records of the topic "discarded".
const damageableText = "damageable"

// writeDamageable writes three uncompressed batches of about notCarried bytes each.
func (u *upgrade) writeDamageable(uncompressed *kgo.Client) {
	u.must("chronikctl topic create discarded -p 1")
	value := bytes.Repeat([]byte(damageableText), notCarried/len(damageableText))
	for range 3 {
		u.produce(uncompressed, &kgo.Record{Topic: "discarded", Value: value})
	}
}

// fillVersion5 stores a log with a discarded range, a topic that remembers an earlier name, a mirror
// that tiers its copy, a topic that was restored up to a time, and the deletion of a backup.
// It continues fillVersion4.
func (u *upgrade) fillVersion5() {
	u.discardSecondBatch()
	u.must(`set -e
		chronikctl topic create misnamed uncut -p 1
		echo 1 | chronikctl produce misnamed
		chronikctl topic delete misnamed --yes
		chronikctl topic restore misnamed --as renamed --yes
		chronikctl -b $SOURCE topic create cold -p 1
		seq 3 | chronikctl -b $SOURCE produce cold
		chronikctl mirror create --from $SOURCE --name tiering --topics cold --groups none --tier cold`)
	u.expect("chronikctl consume cold -n 3", "1\n2\n3\n")

	until := time.Now().Add(-time.Minute)
	u.produce(u.kafka, &kgo.Record{Topic: "uncut", Value: []byte("1"), Timestamp: until.Add(-time.Second)})
	u.produce(u.kafka, &kgo.Record{Topic: "uncut", Value: []byte("too late")})
	u.await("chronikctl backup now")
	u.must(fmt.Sprint("chronikctl backup restore --topic uncut --as cut --yes --until ", until.UnixMilli()))
	u.expect("chronikctl consume cut -o :end", "1\n")
	u.must("chronikctl backup delete 1 --yes")
}

// discardSecondBatch damages the second batch of writeDamageable on all replicas, and gives it up.
func (u *upgrade) discardSecondBatch() {
	topics, err := u.admin.ListTopics(u.step(), "discarded")
	u.check(err)
	for _, s := range u.Nodes {
		segment := s.Segments(uuid.UUID(topics["discarded"].ID), 0)[0]
		u.check(testcluster.FlipBit(segment, notCarried*3/2))
	}
	cluster, err := u.admin.BrokerMetadata(u.step())
	u.check(err)
	u.await("chronikctl partition discard-damage discarded --accept-data-loss=" + cluster.Cluster)
	u.expect(`chronikctl consume discarded -o :end -f '%o\n'`, "0\n2\n")
	u.await("chronikctl status")
}

// continueVersion5 checks that the topics of fillVersion5 continue where they were.
func (u *upgrade) continueVersion5() {
	u.must(`set -e
		for topic in discarded renamed cut; do echo next | chronikctl produce $topic; done
		echo 4 | chronikctl produce cold -b $SOURCE`)
	u.expect(`chronikctl consume discarded -o :end -f '%o\n'`, "0\n2\n3\n")
	u.expect("chronikctl consume renamed -o :end", "1\nnext\n")
	u.expect("chronikctl consume cut -o :end", "1\nnext\n")
	u.expect("chronikctl consume cold -n 4", "1\n2\n3\n4\n")
}
