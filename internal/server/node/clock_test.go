package node

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

const year = 365 * 24 * time.Hour

func connect(t *testing.T, n *Node, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(n.ports.kafka.Addr().String()), kgo.MetadataMinAge(20*time.Millisecond), kgo.ProducerLinger(0),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(1000), kgo.UnknownTopicRetries(1000))...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// clockRig is a cluster whose nodes have clocks of their own, and which has data of each kind that expires.
type clockRig struct {
	*trio
	skews  [3]atomic.Int64
	rounds int // of write
}

func newClockRig(t *testing.T, c *trio, skew time.Duration) *clockRig {
	r, dir := &clockRig{trio: c}, t.TempDir()
	var all []int
	for i, cfg := range c.configs {
		cfg.Kafka = map[string]string{config.RetentionCheckMs: "100", config.OffsetsRetentionCheckMs: "100", "offsets.topic.num.partitions": "3",
			"transaction.state.log.num.partitions": "3", "log.message.timestamp.type": "LogAppendTime"}
		cfg.Store.URL, cfg.Store.BackupInterval = config.StoreURL{Dir: dir}, 0
		cfg.Store.BackupRetention, cfg.Store.SweepInterval = 24*time.Hour, time.Hour
		all = append(all, i)
	}
	r.restart(skew, all...)
	create(t, r.nodes[0], "local", 3)
	client := connect(t, r.nodes[0])
	defer client.Close()
	eventually(t, "the tiered topic is created", 20*time.Second, func() bool {
		_, err := kadm.NewClient(client).CreateTopic(t.Context(), 3, -1, map[string]*string{"remote.storage.enable": new("true")}, "tiered")
		return err == nil
	})
	return r
}

func (r *clockRig) restart(skew time.Duration, which ...int) {
	r.stop(which...)
	var wg sync.WaitGroup
	for _, i := range which {
		r.skews[i].Store(int64(skew))
		wg.Go(func() {
			n, err := Start(r.t.Context(), Options{Config: r.configs[i], Logger: quiet(), skew: func() time.Duration { return time.Duration(r.skews[i].Load()) }})
			if r.nodes[i] = n; err != nil {
				r.t.Error(err)
			}
		})
	}
	if wg.Wait(); r.t.Failed() {
		r.t.FailNow()
	}
	r.awaitWhole()
}

// lead makes a node the controller, and gives all partitions their preferred leaders.
func (r *clockRig) lead(i int) {
	eventually(r.t, "the node leads", 30*time.Second, func() bool {
		if at := controllerOf(r.nodes); at != i {
			if at >= 0 {
				_ = r.nodes[at].members.HandOver(r.t.Context(), r.nodes[i].id.NodeID, r.nodes[i].id.DiskID) // repeated
			}
			return false
		}
		var others []controller.TopicPartition
		for t := range r.nodes[i].meta.Image().ClientTopics() {
			for n, p := range t.Partitions {
				if p.Leader != p.Replicas[0] {
					others = append(others, controller.TopicPartition{Topic: t.Name, Partition: int32(n)})
				}
			}
		}
		_, _ = r.nodes[i].controller.ElectLeaders(r.t.Context(), controller.ElectPreferred, others) // repeated until none is left
		return others == nil
	})
}

// write adds data of each kind. Three ids that differ in their last digit have different coordinators.
func (r *clockRig) write() {
	t, ctx := r.t, r.t.Context()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	r.rounds++
	for p := range int32(3) {
		id := fmt.Sprintf("id-%d-%d", r.rounds, p)
		c := connect(t, r.nodes[0], kgo.TransactionalID(id), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		defer c.Close()
		must(c.BeginTransaction())
		must(c.ProduceSync(ctx, &kgo.Record{Topic: "local", Partition: p}, &kgo.Record{Topic: "tiered", Partition: p}).FirstErr())
		must(c.EndTransaction(ctx, kgo.TryCommit))
		must(kadm.NewClient(c).CommitAllOffsets(ctx, id, kadm.Offsets{"local": {0: {Topic: "local", At: 1, LeaderEpoch: -1}}}))
	}
	create(t, r.nodes[0], "deleted", 1)
	onController(t, r.nodes, "delete topic", func(ctx context.Context, c *controller.Controller) error {
		_, err := c.DeleteTopics(ctx, []controller.TopicRef{{Name: "deleted"}})
		return err
	})
	backup := &chronikapi.ManageBackupRequest{Action: chronikapi.BackupNow, Job: uuid.New()}
	eventually(t, "a backup is taken", 30*time.Second, func() bool {
		n := r.nodes[max(controllerOf(r.nodes), 0)]
		_, err := n.remote.backups.Manage(ctx, backup)
		return err == nil && n.meta.Image().NextBackupNumber() > int64(r.rounds)
	})
}

// kept counts what has not expired. Of records, it counts the partitions that have their first one.
type kept struct{ local, tiered, producers, transactionalIDs, groups, trash, backups int }

func (r *clockRig) kept() kept {
	c := connect(r.t, r.nodes[0])
	defer c.Close()
	admin, ctx, im := kadm.NewClient(c), r.t.Context(), r.nodes[0].meta.Image()
	starts, err1 := admin.ListStartOffsets(ctx, "local", "tiered")
	ids, err2 := admin.ListTransactions(ctx, nil, nil)
	groups, err3 := admin.ListGroups(ctx)
	if err1 != nil || err2 != nil || err3 != nil || starts.Error() != nil {
		return kept{local: -1}
	}
	k := kept{transactionalIDs: len(ids), groups: len(groups), trash: im.TrashSize().Topics, backups: len(im.Backups())}
	for p := range int32(3) {
		k.local += int(1 - min(starts["local"][p].Offset, 1))
		k.tiered += int(1 - min(starts["tiered"][p].Offset, 1))
		for _, n := range r.nodes {
			k.producers += len(n.store.Get(partition.ID{Topic: im.Topic("local").ID, Partition: p}).Producers())
		}
	}
	return k
}

func (r *clockRig) want(when string, want kept) {
	r.t.Helper()
	poll.Until(r.t, 30*time.Second, when, func() error {
		if got := r.kept(); got != want {
			return fmt.Errorf("kept %+v, want %+v", got, want)
		}
		return nil
	})
}

// wantAll gives each kind of expiry a turn, and checks that nothing has expired.
func (r *clockRig) wantAll(when string) {
	r.t.Helper()
	time.Sleep(1200 * time.Millisecond)
	n := r.rounds
	r.want(when, kept{3, 3, 3 * n * len(r.nodes), 3 * n, 3 * n, n, n})
}

// wantNone waits until everything has expired but the newest backup.
func (r *clockRig) wantNone(when string) {
	r.t.Helper()
	r.want(when, kept{backups: 1})
}

func (r *clockRig) wantTrouble(i int, cause string) {
	r.t.Helper()
	eventually(r.t, "the node reports "+cause, 10*time.Second, func() bool {
		return slices.ContainsFunc(troublesOf(r.t, r.nodes[i]), func(t chronikapi.Trouble) bool { return t.Cause == cause && t.NodeID == r.configs[i].NodeID })
	})
}

// F13. The wrong clock is that of this machine, so code that bypasses the guarded clock is wrong too.
func TestWrongClockExpiresNothingEarly(t *testing.T) {
	t.Parallel()
	for name, right := range map[string]time.Duration{"ahead": -year, "behind": year} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newClockRig(t, newTrio(t), right)
			r.write()
			for i := range r.nodes {
				r.lead(i)
				r.skews[i].Store(0)
				r.wantTrouble(i, chronikapi.TroubleClockJumped)
				r.write()
				r.wantAll("after a jump")

				r.restart(0, i)
				r.wantTrouble(i, chronikapi.TroubleClockWrong)
				r.lead(i)
				r.write()
				r.wantAll("after a start")

				r.restart(right, i)
				r.wantAll("after the correction")
				if testing.Short() {
					break
				}
			}
			r.restart(right, 0, 1, 2) // stores the ages of the producers, which a replay does not know
			r.wantAll("after a restart")
			r.restart(right+year/12, 0, 1, 2)
			for _, n := range r.nodes {
				if n.expiryMs() == 0 {
					t.Errorf("expiry waits on node %d, although the clocks agree", n.id.NodeID)
				}
			}
			r.wantNone("a month later")
		})
	}
}

// F14. A restart ends the wait here; package clock tests that it also ends by itself.
func TestSingleNodeExpiresAfterAMonthOff(t *testing.T) {
	c := &trio{t: t, configs: []*config.Config{testConfig(t)}, nodes: make([]*Node, 1)}
	r := newClockRig(t, c, -year/12)
	t.Cleanup(func() { c.stop(0) })
	if r.nodes[0].expiryMs() == 0 {
		t.Error("expiry waits on a new node")
	}
	r.write()
	r.restart(-year/12, 0) // stores the ages of the producers, which a replay does not know
	r.wantAll("after a restart")
	r.stop(0)
	err := filepath.WalkDir(c.configs[0].DataDir, func(path string, _ os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Chtimes(path, time.Time{}, time.Now().Add(-year/12))
	})
	if err != nil {
		t.Fatal(err)
	}
	r.restart(0, 0)
	r.wantTrouble(0, chronikapi.TroubleLongOff)
	r.wantAll("during the wait")
	r.restart(0, 0)
	r.wantNone("after the wait")
}
