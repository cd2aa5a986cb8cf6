package disks

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	reserveBytes = 32 * mib
	// lowMark makes a disk count as full later, so that less has to be written and deleted.
	lowMark = "min_free_bytes = 67108864\n"

	commitPartitions, commitMetadata = 50, 4000
)

// stock creates a topic with about that many bytes.
func (r *rig) stock(topic, options string, bytes int) {
	r.t.Helper()
	r.do("topic create " + topic + " -p 1 " + options)
	if err := r.write(topic, []byte("key"), bytes/100_000, 100_000, within); err != nil {
		r.t.Fatal(err)
	}
}

// commitLarge commits offsets of the topic orders. One such commit stands for thousands of ordinary ones.
func (r *rig) commitLarge(group int) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), within)
	defer cancel()
	var offsets kadm.Offsets
	for p := range int32(commitPartitions) {
		offsets.Add(kadm.Offset{Topic: "orders", Partition: p, LeaderEpoch: -1, Metadata: strings.Repeat("m", commitMetadata)})
	}
	return kadm.NewClient(r.client).CommitAllOffsets(ctx, fmt.Sprint("group-", group), offsets)
}

// awaitStatusText waits until the status contains a text.
func (r *rig) awaitStatusText(text string) {
	r.t.Helper()
	r.await(text, func() error { _, err := r.Expect(r.t.Context(), testcluster.AnyCode, "status", text); return err })
}

// exhaust takes every free byte of a node that has its ballast.
func (r *rig) exhaust(s *testcluster.Server) {
	r.t.Helper()
	r.await("the ballast", func() error {
		info, err := os.Stat(filepath.Join(s.Dir, datadir.BallastFile))
		if err == nil && info.Size() < 16*mib {
			err = fmt.Errorf("it has %d bytes, and %d are free", info.Size(), s.Free())
		}
		return err
	})
	s.Leave(0)
}

// awaitWritable waits for a healthy cluster that takes records.
func (r *rig) awaitWritable(topic string) {
	r.t.Helper()
	r.await("a write", func() error { return r.write(topic, []byte("key"), 1, 10, 5*time.Second) })
	r.awaitHealthy()
}

func TestDisksCommitsReuseSpace(t *testing.T) {
	for _, kind := range []string{"ext4", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			r := start(t, setup{nodes: 1, fileSystem: kind, diskBytes: 700 * mib})
			r.do(fmt.Sprint("topic create orders -p ", commitPartitions))
			r.stock("logs", "", 100*mib)
			r.Nodes[0].Leave(250 * mib)
			r.awaitStatusText("its disk is full")
			for i := range 10 * reserveBytes / (commitPartitions * commitMetadata) {
				r.await(fmt.Sprint("commit ", i), func() error { return r.commitLarge(i % 50) })
			}
			t.Logf("%d MiB are free", r.Nodes[0].Free()/mib)
		})
	}
}

// Ever new groups cannot reuse space.
func TestDisksCommitsLeaveTheReserve(t *testing.T) {
	r := start(t, setup{nodes: 1, fileSystem: "ext4", diskBytes: 600 * mib, top: lowMark})
	r.do(fmt.Sprint("topic create orders -p ", commitPartitions))
	r.stock("logs", "", 200*mib)
	r.await("a commit", func() error { return r.commitLarge(0) })
	r.Nodes[0].Leave(50 * mib)
	var err error
	for group := 1; err == nil; group++ {
		err = r.commitLarge(group)
	}
	if !kerr.IsRetriable(err) {
		t.Errorf("the refusal cannot be retried: %v", err)
	}
	r.do("topic delete logs --now --yes")
	r.await("a commit", func() error { return r.commitLarge(0) })
	r.awaitWritable("orders")
}

// The last node has no free byte, and is killed in that state. Each command that the status names must make the cluster healthy.
func TestDisksWayOutOfZeroBytes(t *testing.T) {
	for _, s := range []setup{{nodes: 1, fileSystem: "ext4"}, {nodes: 1, fileSystem: "btrfs"}, {nodes: 3, fileSystem: "tmpfs"}} {
		t.Run(s.fileSystem, func(t *testing.T) {
			s.diskBytes, s.top = 1000*mib, lowMark+"wal_max_bytes = 268435456\n"
			r := start(t, s)
			node := r.Nodes[s.nodes-1]
			r.stock("kept", "", mib)
			for i, command := range []string{"topic trim TOPIC --before end", "topic delete TOPIC --now", "topic delete --trash --all"} {
				topic := fmt.Sprint("logs-", i)
				r.stock(topic, "", 200*mib)
				r.exhaust(node)
				node.Kill()
				node.Leave(0)
				node.Restart()
				if s.nodes > 1 { // it falls behind
					r.await("a write", func() error { return r.write(topic, nil, 10, 100_000, 10*time.Second) })
				}
				if strings.Contains(command, "--trash") { // the cluster may be faster in emptying it
					r.do("topic delete " + topic + " --yes")
				} else {
					r.awaitStatusText(strings.TrimPrefix(command, "topic"))
				}
				r.do(strings.Replace(command, "TOPIC", topic, 1) + " --yes")
				r.awaitWritable("kept")
				if err := os.Remove(filepath.Join(node.Dir, testcluster.OtherFile)); err != nil {
					t.Fatal(err)
				}
			}
			if out := r.do("consume kept -o :end -f %o,"); !strings.Contains(out, "0,1,2,3,4,5,6,7,8,9,10,11,12,") {
				t.Errorf("offsets of the other topic: %s", out)
			}
		})
	}
}

func TestDisksCompactionFreesAFullDisk(t *testing.T) {
	r := start(t, setup{nodes: 1, fileSystem: "ext4", diskBytes: 700 * mib})
	node := r.Nodes[0]
	r.stock("prices", "-c cleanup.policy=compact -c min.compaction.lag.ms=3600000", 150*mib)
	node.Leave(20 * mib)
	r.do("config set prices min.compaction.lag.ms=0 --yes")
	r.awaitStatusText("cannot compact")
	other := filepath.Join(node.Dir, testcluster.OtherFile)
	info, err := os.Stat(other)
	if err == nil {
		err = os.Truncate(other, info.Size()-100*mib) // less than the segment
	}
	if err != nil {
		t.Fatal(err)
	}
	r.await("compaction", func() error {
		if free := node.Free(); free < 200*mib {
			return fmt.Errorf("%d MiB are free", free/mib)
		}
		return nil
	})
}
