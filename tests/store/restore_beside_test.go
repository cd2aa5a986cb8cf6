package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

// chunksIn returns the chunks of a topic, in the order of their uploads within each partition.
func chunksIn(mem *objstore.Mem, topic uuid.UUID) []string {
	return slices.DeleteFunc(mem.Names(), func(name string) bool {
		return !strings.HasSuffix(name, ".chunk") || !strings.Contains(name, topic.String())
	})
}

// hang makes every request for an object wait.
func hang(faulty *objstore.Faulty, object string) {
	faulty.Inject(func(_ objstore.Op, name string) objstore.Fault { return objstore.Fault{Hang: name == object} })
}

func (r *rig) awaitTopic(name string) (id uuid.UUID) {
	r.Helper()
	r.until("the topic "+name, func() error {
		topics, err := r.admin.ListTopics(r.ctx)
		if id = uuid.UUID(topics[name].ID); id.IsZero() {
			return errors.Join(err, errors.New("it does not exist"))
		}
		return nil
	})
	return id
}

func TestClientsWorkBesideTheRestoreOfATopic(t *testing.T) {
	t.Parallel()
	mem := objstore.NewMem()
	faulty := objstore.NewFaulty(mem)
	r := start(t, setup{env: teststore.Serve(t, faulty).Env("")})
	orders := r.create("orders", 1)
	r.create("live", 1)
	producer := r.connect(kgo.UnknownTopicRetries(-1))
	r.put(producer, "orders", 0, "a")
	r.await(0, "backup now")
	r.put(producer, "orders", 0, "lost")
	open := r.transaction("open")
	r.put(open, "orders", 0, "lost too")
	r.put(open, "live", 0, "before")
	r.want(0, "topic delete orders --yes")
	hang(faulty, chunksIn(mem, orders)[0])
	ended, _ := r.background("backup restore --topic orders --yes")
	r.awaitTopic("orders")

	r.must(open.EndTransaction(r.ctx, kgo.TryCommit)) // it names the topic that is being restored
	r.must(open.BeginTransaction())
	r.put(open, "live", 0, "next")
	r.must(open.EndTransaction(r.ctx, kgo.TryCommit))
	r.get("live", 0, "next")
	r.reconnect() // for a new producer id
	r.commit("group", "live", 0, 1)
	r.create("another", 1)
	r.has("another", 0, "0=new")
	r.want(cli.ExitUnreachable, "topic delete orders --yes", "being restored")
	r.want(0, "backup now")
	if out := r.want(0, "backup list 2", "Topic live", "Topic another"); strings.Contains(out, "Topic orders") {
		t.Error("a backup has the topic that is being restored")
	}
	r.want(cli.ExitFailed, "backup delete 1 --yes", "being restored")

	r.Nodes[0].Kill() // which ends the requests that hang
	faulty.Heal()
	r.Nodes[0].Restart()
	r.want(0, "backup restore", "Restored orders")
	<-ended
	producer.PurgeTopicsFromProducing("orders") // it starts again with the sequence number of "a", under the same producer id
	r.put(producer, "orders", 0, "b")
	r.has("orders", 0, "0=a 1=b 2=new")
}

// Backups expire and sweeps run every second, while the restore has copied all chunks but one.
func TestSweepsAndFailuresBesideTheRestoreOfATopic(t *testing.T) {
	long(t, "waits for sweeps, and kills nodes")
	mem := objstore.NewMem()
	faulty := objstore.NewFaulty(mem)
	r := start(t, setup{nodes: 3, sweepEvery: time.Second, env: append(teststore.Serve(t, faulty).Env(""), "CHRONIK_STORE_BACKUP_RETENTION=1s")})
	const retention = 30 * time.Second
	orders := r.create("orders", 1, fmt.Sprint("retention.ms=", retention.Milliseconds()))
	r.create("live", 1)
	for _, v := range []string{"a", "b", "c"} {
		r.put(r.client, "orders", 0, v)
		r.await(0, "backup now")
	}
	expired := time.Now().Add(retention)
	chunks := chunksIn(mem, orders)
	r.want(0, "topic delete orders --now --yes")
	hang(faulty, chunks[len(chunks)-1])
	ended, _ := r.background("backup restore --topic orders --yes")
	restored := r.awaitTopic("orders")
	r.until("copies", func() error {
		if n := len(chunksIn(mem, restored)); n < len(chunks)-1 {
			return fmt.Errorf("%d of %d", n, len(chunks))
		}
		return nil
	})
	copies := chunksIn(mem, restored)
	for _, node := range r.Nodes { // one is the leader, and one the controller
		node.Kill()
		r.await(anyCode, "backup now", "Backup")
		node.Restart()
		r.until("replicas in sync", r.inSync)
	}
	time.Sleep(max(time.Until(expired), 3*time.Second))
	if !slices.Equal(chunksIn(mem, orders), chunks) || !slices.Equal(chunksIn(mem, restored), copies) {
		t.Fatalf("of the chunks %v and their copies %v, these are left: %v", chunks, copies, mem.Names())
	}
	r.killAll()
	faulty.Heal()
	r.startAll()
	r.await(0, "backup restore", "Restored orders")
	<-ended
	r.want(0, "backup now")
	r.until("the sweep of the source", func() error {
		if left := chunksIn(mem, orders); len(left) > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return nil
	})
	r.reconnect()
	r.has("orders", 0, "0=a 1=b 2=c 3=new")
	r.want(0, "backup verify")
}
