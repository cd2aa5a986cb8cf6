package store

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The lost chunk has a COMMIT and an ABORT. Both producers continue, and their next transactions end the other way.
func TestAGapChangesNoOutcome(t *testing.T) {
	long(t, "waits for an incomplete backup")
	old := startForRestore(t, setup{nodes: 3})
	topics := []string{"txn", "tiered"}
	old.create("txn", 1)
	old.create("tiered", 1, tiering)
	old.want(0, "backup now")
	send := func(id, value string) *kgo.Client {
		c := old.transaction(id, kgo.TransactionTimeout(5*time.Minute))
		for _, topic := range topics {
			old.put(c, topic, 0, value)
		}
		return c
	}
	first, second, open := send("first", "kept"), send("second", "aborted"), send("open", "lost")
	old.must(first.EndTransaction(old.ctx, kgo.TryCommit))
	old.must(second.EndTransaction(old.ctx, kgo.TryAbort))
	old.want(anyCode, "backup now") // up to the open transaction, at offset 2
	old.must(open.EndTransaction(old.ctx, kgo.TryCommit))
	old.want(0, "backup now")
	var lost []string
	for _, topic := range topics {
		chunks := old.chunks(topic, 0)
		lost = append(lost, chunks[len(chunks)-1])
	}
	for i, c := range []*kgo.Client{first, second} {
		old.must(c.BeginTransaction())
		for _, topic := range topics {
			old.put(c, topic, 0, "again")
		}
		old.must(c.EndTransaction(old.ctx, i == 1))
		old.want(0, "backup now") // it waits for the markers
	}
	old.killAll()
	for _, name := range lost {
		old.must(os.Remove(name))
	}

	r := startForRestore(t, setup{nodes: 3, dir: old.dir})
	for _, flag := range []string{"--dry-run", "--yes"} {
		r.want(0, "backup restore --skip-missing "+flag, "txn/0 lacks offsets 2 to 5", "tiered/0 lacks offsets 2 to 5")
	}
	for _, topic := range topics {
		r.has(topic, 0, "0=kept 8=again 10=new")
	}
	r.want(0, "backup now")
	r.want(0, "backup verify --read-all")
}

func TestACutAbortsWhatIsOpen(t *testing.T) {
	long(t, "starts three nodes")
	r := start(t, setup{nodes: 3})
	r.create("tiered", 1, tiering)
	then, producer := time.Now().Add(-time.Hour), r.transaction("spans")
	for i, c := range []*kgo.Client{r.client, producer, r.client, r.client, r.client} {
		at := then.Add([]time.Duration{0, -2, -1, 1, -1}[i] * time.Minute)
		r.must(c.ProduceSync(r.ctx, &kgo.Record{Topic: "tiered", Value: fmt.Append(nil, i), Timestamp: at}).FirstErr())
	}
	r.must(producer.EndTransaction(r.ctx, kgo.TryCommit))
	r.await(0, "backup now")
	r.want(0, fmt.Sprint("backup restore --topic tiered --as copy --yes --until ", then.UnixMilli()), "offsets 0 to 2")
	r.has("copy", 0, "0=0 2=2 4=new")
	r.want(0, "backup now")
	r.want(0, "backup verify --read-all")
	r.want(0, "backup restore --topic copy --as again --yes")
	if got := r.get("again", 0, "new"); got != "0=0 2=2 4=new" {
		t.Errorf("the backup of the cut log has %s", got)
	}
}
