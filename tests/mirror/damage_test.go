package mirror

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

// damagedCopy is a single node whose copy of orders has a flipped bit.
type damagedCopy struct {
	*side
	cluster *testcluster.Cluster
	old     *side
	values  []string
}

func startDamagedCopy(t *testing.T) *damagedCopy {
	t.Parallel()
	cluster := testcluster.StartCluster(t, 1, testcluster.Options{Env: []string{fast}})
	c := &damagedCopy{side: connect(t, cluster.Addresses()), cluster: cluster, old: startChronik(t, 1, "")}
	c.old.createTopic("orders", 1, "segment.bytes=1048576")
	for range 600 {
		c.values = append(c.values, strings.Repeat("x", 10_000))
	}
	client := c.old.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(200_000))
	c.must(c.old.write(client, "orders", 0, c.values...))
	c.createMirror(createRequest("old", c.old))
	id := uuid.UUID(c.awaitFollowing("old", 1).Topics[0].ID)
	c.eventually("segments", func() error {
		if len(cluster.Nodes[0].Segments(id, 0)) < 4 {
			return errors.New("there are too few")
		}
		return nil
	})
	c.must(testcluster.FlipBit(cluster.Nodes[0].Segments(id, 0)[1], 300_000))
	c.prints(10, "partition verify orders", "status   (names the remedy")
	c.prints(testcluster.AnyCode, "status", "copy the topic again", "mirror recopy orders")
	return c
}

// prints repeats a command until it ends with a code and prints some texts.
func (c *damagedCopy) prints(code int, line string, texts ...string) {
	c.t.Helper()
	c.eventually(line, func() error {
		_, err := c.cluster.Expect(c.t.Context(), code, line, texts...)
		return err
	})
}

func (c *damagedCopy) discard() {
	c.t.Helper()
	m, err := c.adm.BrokerMetadata(c.ctx())
	c.must(err)
	c.prints(0, "partition discard-damage orders:0 --yes --accept-data-loss "+m.Cluster, "the source of mirror old has offsets")
}

func TestDamagedCopyIsPromotedOnlyAfterARecopy(t *testing.T) {
	c := startDamagedCopy(t)
	c.prints(10, "mirror status", "has damaged records")
	c.prints(0, "mirror promote --all --dry-run", "Would not promote orders", "has the records)\n", "mirror recopy orders")
	c.prints(1, "mirror promote --all", "has damaged records here", "cannot promote", "has the records)\n", "mirror recopy orders")
	c.prints(0, "mirror recopy orders --yes")
	c.prints(0, "mirror promote --all", "complete and writable")
	if got := len(c.read("orders", 0)); got != len(c.values) {
		t.Errorf("the copy has %d records", got)
	}
	c.prints(0, "status")
}

func TestDiscardIsALossOfTheMirror(t *testing.T) {
	c := startDamagedCopy(t)
	c.discard()
	c.cluster.Nodes[0].Kill()
	c.must(c.cluster.Nodes[0].TryRestart())
	c.prints(10, "mirror status", "discarded as damaged")
	c.prints(1, "mirror promote --all", "discarded as damaged")
	c.prints(0, "mirror accept --yes")
	c.prints(0, "mirror promote --all", "writable, but without some records")
	c.prints(0, "mirror status", "offsets missing (accepted)")
}

func TestFailoverNamesDamage(t *testing.T) {
	c := startDamagedCopy(t)
	c.prints(0, "mirror failover --all --yes", "Offsets that are damaged here")
	c.prints(0, "partition discard-damage orders:0 --dry-run", "read them there")
	c.old.nodes[0].Kill()
	c.prints(0, "partition discard-damage orders:0 --dry-run", "the source of mirror old could not be checked")
}
