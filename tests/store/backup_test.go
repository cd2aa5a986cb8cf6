package store

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestTakeKeepVerifyAndRepair(t *testing.T) {
	t.Parallel()
	r := start(t, setup{nodes: 3})
	r.want(0, "topic create orders -p 3")
	r.want(0, "topic create scratch -c backup.enable=false")
	r.produce(r.client, "orders", 0, 10)
	r.produce(r.client, "orders", 2, 5)
	r.produce(r.client, "scratch", 0, 5)
	r.want(0, "group seek billing orders --to end --yes")
	r.want(0, "backup now --reason rehearsal", "Backup 1 of", "is complete: 1 topic, 1 group", "1 topic with backup.enable=false")
	if got, want := r.newest(), map[string]int64{"orders/0": 10, "orders/2": 5, "billing orders/0": 10, "billing orders/2": 5}; !maps.Equal(got, want) {
		t.Fatalf("the backup has %v, want %v", got, want)
	}
	r.want(0, "metadata history backup/1", "rehearsal")

	for _, step := range []struct {
		flags string
		until func(int64) bool
	}{
		{"", func(ms int64) bool { return ms == catalog.Forever }},
		{"--for 2d", func(ms int64) bool { return time.Until(time.UnixMilli(ms)).Round(time.Hour) == 48*time.Hour }},
		{"--release", func(ms int64) bool { return ms == 0 }},
	} {
		r.want(0, "backup keep 1 "+step.flags, "Backup 1 of")
		if _, entries := r.listed(); !step.until(entries[0].KeptUntilMs) {
			t.Errorf("after keep %s, the store shows %d", step.flags, entries[0].KeptUntilMs)
		}
	}
	r.want(cli.ExitFailed, "backup keep 7", "There is no backup 7")
	r.want(0, "backup list", "complete")
	r.want(0, "backup list -o csv --from "+r.dir, "complete")
	r.want(0, "backup verify --read-all --from "+r.dir, "Intact")

	flipped := r.chunks("orders", 0)[0]
	data, err := os.ReadFile(flipped)
	r.must(err)
	data[70] ^= 1
	r.must(os.WriteFile(flipped, data, 0o600))
	r.want(0, "backup verify", "Intact")
	r.must(os.Remove(r.chunks("orders", 2)[0]))
	r.want(cli.ExitNo, "backup verify --read-all", "Damaged: 2 objects", "orders/0, offsets 0 to 9: object is damaged", "orders/2, offsets 0 to 4: missing",
		"the next backup uploads the partition again")
	r.want(0, "backup now", "Backup 2 of")
	r.want(0, "backup verify --read-all", "Intact")
	r.want(cli.ExitNo, "backup verify 1 -o json", "later backups do not need it")

	r.must(os.Remove(filepath.Join(r.folder(), "owner")))
	r.want(cli.ExitFailed, "backup now", "owner is missing", "chronikctl store claim")
	r.want(0, "backup list", "the last attempt has failed")
}

func TestDeletingTheLastBackupOfADeletedTopicNamesIt(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.want(0, "topic create orders")
	r.await(0, "backup now", "Backup 1 of")
	r.want(0, "topic delete orders --yes")
	r.want(0, "backup now", "Backup 2 of")
	const warning = "No other intact backup is known to have the deleted topic orders"
	r.want(0, "backup delete 1 --dry-run", warning)
	r.want(0, "backup delete 1 --dry-run -o json", `"name": "orders"`)
	r.want(0, "backup delete 1 --yes", warning)
}

func TestDeleteBackups(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.want(0, "topic create orders")
	r.await(0, "backup now", "Backup 1 of")
	r.want(0, "backup now", "Backup 2 of")
	r.want(0, "store status", "With older backups and garbage")
	r.want(0, "backup keep 1")
	r.want(cli.ExitFailed, "backup delete 1 --yes", "it is kept")
	r.want(0, "backup keep 1 --release")
	r.want(0, "backup delete 1 --dry-run", "remains is 2 of")
	r.want(cli.ExitUsage, "backup delete 1", "--yes")
	r.want(cli.ExitUsage, "backup delete 2 --yes", "--accept-data-loss")
	r.want(0, "backup delete 1 --yes", "Backup 1 is deleted")
	r.want(cli.ExitFailed, "backup delete 1 --yes", "There is no backup 1")
	_, cluster, _ := strings.Cut(r.want(cli.ExitUsage, "backup delete 2 --accept-data-loss other", "No complete backup remains"), "name is ")
	r.want(0, "backup delete 2 --accept-data-loss="+strings.Fields(cluster)[0], "Backup 2 is deleted")
	r.await(0, "store status", "last sweep")
	r.want(0, "backup now", "Backup 3 of")
}

func TestScheduleAndExpiry(t *testing.T) {
	t.Parallel()
	r := start(t, setup{backupEvery: time.Second, env: []string{"CHRONIK_STORE_BACKUP_RETENTION=1s"}})
	r.await(anyCode, "backup list", "backups begin with the first topic")
	r.want(0, "topic create orders")
	var kept int
	_, err := fmt.Sscanf(r.await(0, "backup keep --for 1h -o name", "backup/"), "backup/%d", &kept)
	r.must(err)
	poll.True(t, patience, "further backups", func() bool { _, all := r.listed(); return len(all) >= kept+2 })
	r.await(anyCode, fmt.Sprint("backup list ", kept+1), "it may have expired")
	r.want(0, fmt.Sprint("backup list ", kept), "is complete")
}

// The producer's transaction keeps the first attempt in step 3 until its controller is gone.
func TestBackupWaitsForTransactionsAndOutlastsItsController(t *testing.T) {
	long(t, "it kills nodes")
	r := start(t, setup{nodes: 3, speedup: 5}) // step 3 may take 2 minutes
	r.want(0, "topic create orders -r 3")
	txn := r.transaction("t", kgo.TransactionTimeout(time.Minute))
	r.produce(txn, "orders", 0, 1)
	r.produce(r.client, "orders", 0, 3)
	result, _ := r.background("backup now")
	r.await(anyCode, "backup list", "orders/0: the transaction of producer")
	for _, s := range r.Nodes { // one of them is the controller
		s.Kill()
		s.Restart()
		poll.True(t, patience, "the node to catch up", func() bool {
			m, err := r.admin.Metadata(r.ctx, "orders")
			return err == nil && len(m.Topics["orders"].Partitions[0].ISR) == 3
		})
	}
	r.must(txn.EndTransaction(r.ctx, kgo.TryCommit))
	if out := <-result; !strings.Contains(out, "is complete") {
		t.Fatal(out)
	}
	if end := r.newest()["orders/0"]; end < 4 {
		t.Errorf("the backup ends at %d", end)
	}
}

func TestPartitionWithoutLeaderMakesBackupIncomplete(t *testing.T) {
	long(t, "it waits 5 s for a leader")
	r := start(t, setup{nodes: 3})
	r.want(0, "topic create single -r 1")
	r.produce(r.client, "single", 0, 3)
	r.want(0, "backup now")
	r.produce(r.client, "single", 0, 3)
	topics, err := r.admin.ListTopics(r.ctx, "single")
	r.must(err)
	r.Nodes[topics["single"].Partitions[0].Leader-1].Kill()
	r.want(cli.ExitPartial, "backup now", "is incomplete", "single/0: it has no leader")
	if got := r.newest()["single/0"]; got != 3 {
		t.Errorf("the partition has contributed the end %d", got)
	}
	r.want(0, "backup list", "the newest backup is incomplete")
	r.want(0, "backup list 2", "single/0: it has no leader")
}

func TestMessagesWithoutAStore(t *testing.T) {
	t.Parallel()
	r := newRig(t, patience)
	r.Cluster = testcluster.StartCluster(t, 1, testcluster.Options{})
	for _, line := range []string{"backup now", "backup list", "backup keep", "backup verify"} {
		r.want(cli.ExitFailed, line, "The cluster has no store")
	}
	r.want(cli.ExitFailed, "backup list --from /nowhere", "no [store] section")
	for _, line := range []string{"backup list x", "backup keep --release", "backup keep --for soon", "backup verify --cluster c", "backup verify 0"} {
		r.want(cli.ExitUsage, line)
	}
}

func TestWrongCredentials(t *testing.T) {
	t.Parallel()
	server := teststore.Serve(t, objstore.NewMem())
	r := start(t, setup{env: server.Env("")})
	r.want(0, "topic create orders")
	r.want(0, "backup now")
	server.Intercept(func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
		teststore.Refuse(w, http.StatusForbidden, "InvalidAccessKeyId", "unknown key")
	})
	r.want(cli.ExitFailed, "backup now", "denied")
	r.want(cli.ExitFailed, "backup verify", "denied")
	r.want(cli.ExitPartial, "backup list", "unreadable", "denied")
	r.want(0, "backup keep", "other clusters do not see the change yet")
}

// An open transaction keeps the backup in step 3 (S16).
func TestDeleteRecordsWaitsForTheBackup(t *testing.T) {
	long(t, "it waits for a deletion that must not happen")
	r := start(t, setup{speedup: 5})
	r.want(0, "topic create orders")
	r.produce(r.client, "orders", 0, 3)
	txn := r.transaction("t", kgo.TransactionTimeout(time.Minute))
	r.produce(txn, "orders", 0, 1)
	taken, _ := r.background("backup now")
	r.await(anyCode, "backup list", "orders/0: the transaction of producer")
	deleted := make(chan error, 1)
	go func() { deleted <- r.deleteRecords("orders", 2) }()
	select {
	case err := <-deleted:
		t.Fatalf("the deletion has not waited: %v", err)
	case <-time.After(time.Second):
	}
	r.must(txn.EndTransaction(r.ctx, kgo.TryCommit))
	r.must(<-deleted)
	if out := <-taken; !strings.Contains(out, "is complete") {
		t.Fatal(out)
	}
	cluster, entries := r.listed()
	d, err := catalog.Read(r.ctx, r.store, cluster, entries[0].ID)
	r.must(err)
	var starts []int64
	for h, err := range d.ReadHeads(r.ctx, r.store) {
		r.must(err)
		starts = append(starts, h.Head.LogStart)
	}
	if len(starts) != 1 || starts[0] != 0 {
		t.Errorf("the backup has the log starts %v", starts)
	}
}

func TestVerifyDoesNotTakeAnEmptyMountPointForDamage(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.await(anyCode, "store status", "No complete backup yet") // the store is set up
	r.want(0, "topic create orders -p 1")
	r.produce(r.client, "orders", 0, 10)
	r.want(0, "backup now")
	folder, aside := r.folder(), filepath.Join(t.TempDir(), "aside")
	r.must(os.Rename(folder, aside))
	r.want(cli.ExitFailed, "backup verify", "the directory is not mounted")
	if out, _ := r.Ctl(r.ctx, "store status"); strings.Contains(out, "damage") {
		t.Errorf("the status reports damage:\n%s", out)
	}
	r.must(os.Rename(aside, folder))

	r.must(os.Remove(filepath.Join(folder, "owner")))
	r.want(0, "backup verify --read-all", "Intact")
}
