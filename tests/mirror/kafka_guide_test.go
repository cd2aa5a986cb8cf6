//go:build kafka

package mirror

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/realkafka"
)

// The commands of docs/mirroring.md move a Kafka cluster to three nodes, and end real halts.
func TestKafkaGuide(t *testing.T) {
	t.Parallel()
	k := realkafka.Start(t, realkafka.Options{Authorizer: true})
	old, next := connect(t, k.Addresses()), startChronik(t, 3, "")
	g := guideReader{old: old, next: next, lockOut: func(printed string) { next.lockOut(k, printed) }}
	g.missTombstone = func(topic string) {
		old.alter(topic, "segment.ms=1", "min.cleanable.dirty.ratio=0.0")
		time.Sleep(time.Second) // for the leader to learn of it
		writer := old.client()
		old.tombstone(writer, topic, "1")
		old.must(old.write(writer, topic, 0, "kept"))
		old.clean(k, writer, topic, hasShape("0:0/1 2:1/1")) // the last batch of a producer stays, empty
		next.ctl("mirror resume " + topic)
	}
	g.follow()
}
