package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// authorizer turns ACLs on, with the test as a super user.
const authorizer = `"authorizer.class.name" = "StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
`

// startForRestore starts a cluster that takes its first backup by itself, and waits until it has a store.
func startForRestore(t *testing.T, s setup) *rig {
	s.backupEvery = time.Hour
	r := start(t, s)
	r.awaitWithout("backup restore --dry-run", "has no store")
	return r
}

// topics returns the names of the topics of clients.
func (r *rig) topics() []string {
	return slices.DeleteFunc(r.metadata().Topics.Names(), func(name string) bool { return strings.HasPrefix(name, "__") })
}

// spanning leaves a topic with two transactions that span its stored end: a third holds back the last stable offset after them.
func (r *rig) spanning(topics ...string) {
	clients := map[string]*kgo.Client{}
	for _, id := range []string{"commits", "aborts", "open"} {
		clients[id] = r.transaction(id, kgo.TransactionTimeout(5*time.Minute))
		for _, topic := range topics {
			r.put(clients[id], topic, 0, id)
		}
	}
	r.must(clients["commits"].EndTransaction(r.ctx, kgo.TryCommit))
	r.must(clients["aborts"].EndTransaction(r.ctx, kgo.TryAbort))
}

func (r *rig) shareStart(group, topic string, set int64) int64 {
	r.Helper()
	if set >= 0 {
		req := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		req.GroupID = group
		req.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: set}}}}
		resp, err := req.RequestWith(r.ctx, r.client)
		r.must(err)
		r.must(kerr.ErrorForCode(resp.ErrorCode))
	}
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}}}}
	resp, err := req.RequestWith(r.ctx, r.client)
	r.must(err)
	r.must(kerr.ErrorForCode(resp.Groups[0].ErrorCode))
	return resp.Groups[0].Topics[0].Partitions[0].StartOffset
}

func (r *rig) setPassword(user, password string) {
	r.Helper()
	results, err := r.admin.AlterUserSCRAMs(r.ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	r.must(err)
	r.must(results.Error())
}

// fill gives a cluster everything that a backup has, and takes one.
func (r *rig) fill() {
	r.create("plain", 2, "max.message.bytes=70000")
	r.create("compacted", 1, "cleanup.policy=compact", "max.compaction.lag.ms=1", "segment.ms=1")
	r.create("txn", 1)
	r.create("tiered", 1, tiering, "local.retention.ms=1")
	r.create("excluded", 1, "backup.enable=false")
	r.create("trashed", 1)
	r.put(r.client, "plain", 0, "a", "b", "c", "d")
	r.put(r.client, "excluded", 0, "a")
	r.put(r.client, "tiered", 0, "a", "b")
	r.put(r.client, "compacted", 0, "k:1", "k:2", "k:3")
	r.until("compaction", func() error {
		r.put(r.client, "compacted", 0, "last")
		if got := r.get("compacted", 0, "last"); !strings.HasPrefix(got, "2=k:3 ") {
			return errors.New(got)
		}
		return nil
	})
	r.want(0, "topic delete trashed --yes")
	r.must(r.deleteRecords("plain", 1))
	r.commit("billing", "plain", 0, 3)
	r.commit("billing", "excluded", 0, 1)
	r.commit("ahead", "plain", 0, 1000)
	r.shareStart("workers", "plain", 2)
	r.setPassword("anna", "annas-password")
	r.setPassword("root", "old-password")
	acls, err := r.admin.CreateACLs(r.ctx, kadm.NewACLs().Allow("User:anna").Topics("plain").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	r.must(err)
	r.must(acls[0].Err)
	_, err = r.admin.AlterClientQuotas(r.ctx, []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("anna")}},
		Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 123456}}}})
	r.must(err)
	r.want(0, "backup now")
}

func TestEverythingReturns(t *testing.T) {
	t.Parallel()
	nodes := 3
	if testing.Short() {
		nodes = 1
	}
	old := startForRestore(t, setup{nodes: nodes, kafka: authorizer + `"log.cleaner.backoff.ms" = "50"` + "\n" + `"log.retention.hours" = "1000"` + "\n"})
	old.fill()
	old.put(old.client, "plain", 0, "after the backup")
	folder := old.folder()
	old.killAll()
	before := fingerprint(t, folder)

	r := startForRestore(t, setup{dir: old.dir, kafka: authorizer})
	r.setPassword("root", "new-password")
	r.put(r.connect(kgo.AllowAutoTopicCreation()), "early", 0, "takes a block of producer ids")
	r.want(cli.ExitFailed, "backup restore --yes", "not empty", "topic early")
	r.want(0, "topic delete early --yes")
	r.want(cli.ExitFailed, "backup restore 99 --yes", "has no backup 99")
	r.want(cli.ExitUsage, "backup restore", "cannot ask for confirmation")
	r.want(0, "backup restore --dry-run", "5 topics, 3 groups", "Later records are lost", "return empty: excluded", "keep their current passwords: root")
	if !testing.Short() {
		r.want(0, "backup restore --dry-run", "fewer replicas: compacted (1 of 3)", "min.insync.replicas")
	}
	r.want(0, "backup restore --yes", "Restored backup")
	r.want(0, "backup restore", "Restored backup")

	m := r.metadata()
	if got := r.topics(); !slices.Equal(got, []string{"compacted", "excluded", "plain", "tiered", "txn"}) {
		t.Errorf("topics: %v", got)
	}
	if epoch := m.Topics["plain"].Partitions[1].LeaderEpoch; epoch < 1<<20 {
		t.Errorf("leader epoch %d", epoch)
	}
	if id, _, err := r.connect().ProducerID(r.ctx); err != nil || id < 1<<40 {
		t.Errorf("producer id %d, %v", id, err)
	}
	r.await(anyCode, "backup list -o name", "backup/") // one follows the restore
	if chunks := r.chunks("plain", 0); len(chunks) != 1 || len(r.chunks("compacted", 0)) != 1 {
		t.Errorf("the next backup has uploaded restored records again: %v", chunks)
	}
	r.committed("billing", "plain", 0, 3)
	r.committed("billing", "excluded", 0, 0)
	r.committed("ahead", "plain", 0, 4)
	if start := r.shareStart("workers", "plain", -1); start != 2 {
		t.Errorf("the share group starts at %d", start)
	}
	r.has("plain", 0, "1=b 2=c 3=d 4=new")
	r.has("plain", 1, "0=new")
	r.has("excluded", 0, "0=new")
	r.has("tiered", 0, "0=a 1=b 2=new")
	if got := r.get("compacted", 0, "k:3"); got != "2=k:3" {
		t.Errorf("compacted: %s", got)
	}
	r.want(0, "config get topic/plain", "70000", "3600000000")
	r.want(0, "user list", "anna", "root")
	r.want(0, "acl list", "anna")
	r.want(0, "quota list -o json", "123456")
	r.want(0, "status")
	if fingerprint(t, folder) != before {
		t.Error("the old cluster's objects have changed")
	}

	// A restored cluster can be restored, and then there are two to choose from.
	r.want(0, "backup now")
	id := m.Cluster
	r.killAll()
	third := startForRestore(t, setup{})
	third.want(cli.ExitFailed, "backup restore --yes", "no backup of another cluster")
	third.want(cli.ExitFailed, "backup restore --yes --from "+old.dir, "backups of 2 clusters", "--cluster")
	third.want(0, "backup restore --yes --from "+old.dir+" --cluster="+id, "does not enforce them")
	third.put(third.client, "tiered", 0, "third")
	if got := third.get("tiered", 0, "third"); got != "0=a 1=b 2=new 3=third" {
		t.Errorf("tiered: %s", got)
	}
	if id, _, err := third.client.ProducerID(third.ctx); err != nil || id < 2<<40 || third.metadata().Topics["plain"].Partitions[0].LeaderEpoch < 2<<20 {
		t.Errorf("producer id %d, %v, or the leader epoch is too low", id, err)
	}
}

// The backup waits for an open transaction in vain, so its partitions contribute what is below the last stable offset.
func TestTransactionsSpanTheEnd(t *testing.T) {
	long(t, "waits for an incomplete backup")
	old := startForRestore(t, setup{nodes: 3})
	old.create("txn", 1)
	old.create("tiered", 1, tiering, "local.retention.ms=1")
	old.want(0, "backup now")
	old.spanning("txn", "tiered")
	old.want(anyCode, "backup now")
	old.killAll()

	r := startForRestore(t, setup{nodes: 3, dir: old.dir})
	r.want(0, "backup restore --yes", "incomplete", "txn-0", "newest complete backup before it is")
	r.has("txn", 0, "0=commits 4=new")
	r.has("tiered", 0, "0=commits 4=new")
}

func TestLostChunk(t *testing.T) {
	long(t, "starts three clusters, and kills nodes")
	const chunks = 12
	old := startForRestore(t, setup{nodes: 3, kafka: `"log.retention.hours" = "1"` + "\n"})
	old.create("orders", 2)
	old.create("tiered", 1, tiering)
	var want []string
	for i := range chunks {
		want = append(want, fmt.Sprintf("%d=v%d", i, i))
		old.put(old.client, "orders", 0, fmt.Sprint("v", i))
		old.put(old.client, "tiered", 0, fmt.Sprint("v", i))
		old.commit("billing", "orders", 0, 2)
		old.want(0, "backup now")
	}
	damaged, missing := old.chunks("orders", 0)[chunks-2], old.chunks("tiered", 0)[3]
	old.killAll()
	intact, err := os.ReadFile(damaged)
	old.must(err)
	broken := slices.Clone(intact)
	broken[62] ^= 1 // in a record, so that only the download notices it
	old.must(os.WriteFile(damaged, broken, 0o600))
	old.must(os.Rename(missing, missing+".away"))

	t.Run("cancel and skip", func(t *testing.T) {
		r := startForRestore(t, setup{})
		from := "backup restore --yes --from " + old.dir
		r.want(cli.ExitFailed, from, "orders-0 has failed", "tiered-0 has failed", missing[len(old.dir)+1:], "2 partitions failed")
		r.want(0, "backup restore --cancel --yes", "cancelled")
		if got := r.topics(); len(got) > 0 {
			t.Errorf("topics are left: %v", got)
		}
		r.want(cli.ExitFailed, from, "2 partitions failed")
		r.want(0, from+" --skip-missing", "orders/0 lacks offsets 10 to 10", "tiered-0 begins at offset 4")
		r.committed("billing", "orders", 0, 2)
		r.has("orders", 0, strings.Join(want[:10], " ")+" 11=v11 12=new")
		r.has("tiered", 0, strings.Join(want[4:], " ")+" 12=new")
		r.want(0, "backup now")
		r.want(0, "backup verify --read-all")
	})

	t.Run("repair with another controller and leader", func(t *testing.T) {
		r := startForRestore(t, setup{nodes: 3})
		r.want(cli.ExitFailed, "backup restore --yes --from "+old.dir, "2 partitions failed")
		produced := make(chan error, 1)
		r.connect().Produce(r.ctx, &kgo.Record{Topic: "orders", Partition: 1, Value: []byte("early")}, func(_ *kgo.Record, err error) { produced <- err })
		consumer := r.connect(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
		r.want(cli.ExitUnreachable, "topic create other", "being restored")
		r.want(cli.ExitUnreachable, "topic delete orders --yes", "being restored")
		r.want(cli.ExitUnreachable, "config set topic/orders retention.ms=1 --yes", "being restored")
		wait, cancel := context.WithTimeout(r.ctx, time.Second)
		defer cancel()
		if records := consumer.PollFetches(wait).Records(); len(records) > 0 || len(produced) > 0 {
			t.Fatalf("clients are served during the restore: %v", records)
		}
		for _, victim := range []string{"controller", "leader"} {
			m := r.metadata()
			id := m.Topics["orders"].Partitions[0].Leader
			if victim == "controller" {
				quorum, err := r.client.Request(r.ctx, &kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
					{Topic: "__cluster_metadata", Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}})
				r.must(err)
				id = quorum.(*kmsg.DescribeQuorumResponse).Topics[0].Partitions[0].LeaderID
			}
			r.Nodes[id-1].Kill()
			r.want(cli.ExitFailed, "backup restore --timeout 30s", "2 partitions failed")
			r.Nodes[id-1].Restart()
		}
		r.must(os.WriteFile(damaged, intact, 0o600))
		r.must(os.Rename(missing+".away", missing))
		r.want(0, "backup restore", "Restored backup")
		r.must(<-produced)
		r.until("the group to continue", func() error {
			records := slices.DeleteFunc(consumer.PollFetches(r.ctx).Records(), func(record *kgo.Record) bool { return record.Partition != 0 })
			if len(records) == 0 {
				return errors.New("no records")
			}
			if records[0].Offset != 2 {
				t.Errorf("the group starts at offset %d", records[0].Offset)
			}
			return nil
		})
		r.has("orders", 0, strings.Join(want, " ")+" 12=new")
		r.has("tiered", 0, strings.Join(want, " ")+" 12=new")
		r.want(0, "backup now")
		r.want(0, "backup verify --read-all")
	})
}
