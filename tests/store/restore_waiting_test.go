package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// end asks the only node for the end of a topic's partition 0, as a consumer (-1) or a tool (-2).
func (r *rig) end(topic string, replicaID int32) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	req.ReplicaID = replicaID
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}}}
	resp, err := req.RequestWith(r.ctx, r.client.SeedBrokers()[0])
	if err != nil {
		return 0, err
	}
	p := resp.Topics[0].Partitions[0]
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// first returns a channel that receives the offset of the first record that a consumer gets.
func (r *rig) first(o ...kgo.Opt) chan int64 {
	c, got := r.connect(o...), make(chan int64, 1)
	go func() {
		for r.ctx.Err() == nil {
			if records := c.PollFetches(r.ctx).Records(); len(records) > 0 {
				got <- records[0].Offset
				return
			}
		}
		close(got)
	}()
	return got
}

func TestClientsWaitForADownloadThatIsKilled(t *testing.T) {
	long(t, "takes 12 backups, and kills a node")
	const chunks = 12
	mem := objstore.NewMem()
	faulty := objstore.NewFaulty(mem)
	server := teststore.Serve(t, faulty)
	old := startForRestore(t, setup{env: server.Env("")})
	old.create("orders", 1)
	old.setPassword("anna", "annas-password")
	old.shareStart("workers", "orders", 0)
	var want []string
	for i := range chunks {
		want = append(want, fmt.Sprintf("%d=v%d", i, i))
		if old.put(old.client, "orders", 0, fmt.Sprint("v", i)); i == 5 {
			old.shareStart("workers", "orders", 5)
		}
		old.want(0, "backup now")
	}
	old.killAll()
	stored := slices.DeleteFunc(mem.Names(), func(name string) bool { return !strings.HasSuffix(name, ".chunk") })
	faulty.Inject(func(_ objstore.Op, name string) objstore.Fault { return objstore.Fault{Hang: name == stored[chunks-1]} })

	login := testcluster.FreeAddress(t)
	r := startForRestore(t, setup{env: server.Env(""), nodeConfig: func(int) string {
		return `listeners = "PLAINTEXT://KAFKA,SASL_PLAINTEXT://` + login + "\"\n"
	}})
	ended, _ := r.background("backup restore --yes") // it may give up when the node is killed
	r.until("some of the records", func() error {
		if end, err := r.end("orders", -2); err != nil || end == 0 {
			return errors.Join(err, errors.New("none"))
		}
		return nil
	})
	if end, err := r.end("orders", -1); !errors.Is(err, kerr.OffsetNotAvailable) {
		t.Errorf("ListOffsets returned the end %d, %v", end, err)
	}
	if _, err := r.admin.CreateTopic(r.ctx, 1, 1, nil, "other"); !kerr.IsRetriable(err) {
		t.Errorf("a new topic: %v", err)
	}
	r.want(cli.ExitUnreachable, "topic create other", "being restored")
	r.want(0, "topic describe orders")
	at := func(o kgo.Offset) kgo.Opt {
		return kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: o}})
	}
	readers := map[int64]chan int64{0: r.first(at(kgo.NewOffset().At(0))), 5: r.first(kgo.ShareGroup("workers"), kgo.ConsumeTopics("orders"))}
	committed, txn := make(chan error, 1), r.connect(kgo.TransactionalID("t"), kgo.RetryTimeout(time.Minute), kgo.RequestRetries(10_000))
	go func() {
		err := txn.BeginTransaction()
		if err == nil {
			err = txn.ProduceSync(r.ctx, &kgo.Record{Topic: "orders", Value: []byte("early")}).FirstErr()
		}
		committed <- errors.Join(err, txn.EndTransaction(r.ctx, kgo.TryCommit))
	}()
	if time.Sleep(time.Second); len(committed)+len(readers[0])+len(readers[5]) > 0 {
		t.Fatalf("served during the restore: %d transactions, %d consumers, %d share groups", len(committed), len(readers[0]), len(readers[5]))
	}

	r.Nodes[0].Kill()
	faulty.Heal()
	r.Nodes[0].Restart()
	r.want(0, "backup restore", "Restored backup")
	<-ended
	r.must(<-committed)
	for want, reader := range readers {
		if got, ok := <-reader; !ok || got != want {
			t.Errorf("a reader begins at %d (%v), not at %d", got, ok, want)
		}
	}
	r.has("orders", 0, strings.Join(want, " ")+" 12=early 14=new")

	for password, valid := range map[string]bool{"annas-password": true, "another": false} {
		c, err := kgo.NewClient(kgo.SeedBrokers(login), kgo.SASL(scram.Auth{User: "anna", Pass: password}.AsSha256Mechanism()), kgo.RequestRetries(0))
		r.must(err)
		ctx, cancel := context.WithTimeout(r.ctx, 30*time.Second)
		if _, err := kadm.NewClient(c).BrokerMetadata(ctx); (err == nil) != valid {
			t.Errorf("login with %q: %v", password, err)
		}
		cancel()
		c.Close()
	}
}
