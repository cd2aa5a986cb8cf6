package guides

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/guide"
)

const records = 10_000

// TestBackupAndTiering loses a cluster, and tiers topics in the restored one.
func TestBackupAndTiering(t *testing.T) {
	chapter := guide.Read(t, "../../docs/backup.md")
	objects := objstore.NewFaulty(objstore.NewMem())
	section := serveBucket(t, chapter, objects)
	old := startCluster(t, chapter, section)
	old.fill()
	old.backUp()
	for _, node := range old.Nodes {
		node.Kill()
	}
	next := startCluster(t, chapter, section)
	next.restore()
	chapter.End()

	next.chapter = guide.Read(t, "../../docs/tiered-storage.md")
	next.tier()
	next.stopTiering()
	next.loseStore(objects)
	next.chapter.End()
}

func (r *reader) fill() {
	_, err := r.admin.CreateTopic(r.ctx(), 1, -1, nil, "orders")
	r.must(err)
	r.write("orders", "order", records, 0)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 4000, -1)
	r.eventually(func() error { return r.admin.CommitAllOffsets(r.ctx(), "billing", offsets) })
}

func (r *reader) backUp() {
	r.await("store status")
	r.await("chronikctl status")
	r.do("backup now")
	r.do("backup list")
	r.do("backup verify")
	r.do("backup keep")
	r.do("backup restore --topic")
}

func (r *reader) restore() {
	r.do("backup restore")
	r.await("group describe")
	r.awaitOffset(r.admin.ListEndOffsets, "orders", records)
	offsets, err := r.admin.FetchOffsets(r.ctx(), "billing")
	r.must(err)
	if got, _ := offsets.Lookup("orders", 0); got.At != 4000 {
		r.Errorf("billing is at %+v, want 4000", got)
	}
}

func (r *reader) tier() {
	r.do("topic create")
	r.do("config set")
	r.write("clicks", "click", records, 2*time.Hour)
	r.awaitOffset(r.admin.ListLocalLogStartOffsets, "clicks", records)
	r.write("clicks", "recent click", records/10, 0)
	r.await("store status")
	r.do("consume")
}

func (r *reader) stopTiering() {
	r.do("remote.log.copy.disable=true")
	r.must(r.try(guide.Command{Line: "chronikctl consume clicks -n 1 | grep -x 'click 1'"}))
	cluster, err := r.admin.BrokerMetadata(r.ctx())
	r.must(err)
	r.must(r.tryWith(r.chapter.Take("remote.storage.enable=false"), guide.Answer{After: "to continue: ", Text: cluster.Cluster}))
	r.awaitOffset(r.admin.ListStartOffsets, "clicks", records)
}

// loseStore uses a topic with one replica, for which consume does not wait for another leader.
func (r *reader) loseStore(objects *objstore.Faulty) {
	_, err := r.admin.CreateTopic(r.ctx(), 1, 1, map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("3600000")}, "single")
	r.must(err)
	r.write("single", "old", 10, 2*time.Hour)
	r.awaitOffset(r.admin.ListLocalLogStartOffsets, "single", 10)
	objects.Always(objstore.Fault{Err: objstore.ErrDenied})
	r.write("single", "new", 1, 0)
	r.must(r.try(guide.Command{Line: "chronikctl consume single -o 10 -n 1", Output: "new 1"}))

	shown, code := guide.Type(r.ctx(), r, r.Addresses(), "chronikctl consume single -n 1", guide.Answer{})
	if code != 1 || !strings.Contains(shown, "store status single") {
		r.Errorf("consume exits with %d, want 1 and advice about the store:\n%s", code, shown)
	}
	r.must(r.try(guide.Command{Line: "chronikctl store status | grep denied"}))
	r.do("chronikctl status")

	objects.Heal()
	r.eventually(func() error { return r.try(guide.Command{Line: "chronikctl consume single -n 1", Output: "old 1"}) })
}
