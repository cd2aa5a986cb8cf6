//go:build !old

package clients

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const sweepInterval = 2 * time.Second

// disaster is StreamsCounter.java on a cluster that loses all its disks.
type disaster struct {
	*site
	stateDir string
	oldDisks string // a copy from some backups before the end
	oldID    string
	safe     int // the numbers below it were acknowledged before the newest complete backup began

	restored atomic.Int64 // records of the changelog that the last run of Streams has read
}

// Streams works exactly once while backups, sweeps and its own DeleteRecords run. Then everything is killed, and the disks are deleted. After
// a restore it may repeat input, but must skip none (S16, S17). The same backup is restored once for each state of its local directory.
func TestStoreRestoresStreams(t *testing.T) {
	s := newSite(t, `backup_interval = "2s"`, `backup_retention = "10s"`, fmt.Sprintf("sweep_interval = %q", sweepInterval))
	d := &disaster{site: s, stateDir: filepath.Join(s.dir, "state"), oldDisks: filepath.Join(s.dir, "old"), oldID: s.clusterID()}
	d.workAndCrash()
	before := d.objects()

	if jumps := d.restoreAndContinue("after a crash"); len(jumps) > 0 {
		t.Errorf("the state after a crash was not that of the changelog: %v", jumps)
	}
	// That run has ended in order, so its directory is ahead of the backup. Streams polls the changelog once from there. It discards the
	// state if OFFSET_OUT_OF_RANGE arrives within poll.ms, and otherwise takes a position beyond the end for a complete restoration
	// (StoreChangelogReader.hasRestoredToEnd). With the default of 100 ms either can happen, so the test forces each.
	if jumps := d.restoreAndContinue("with newer local state and a short poll", "1"); len(jumps) == 0 {
		t.Error("Streams has discarded local state that is ahead of its changelog: update docs/reference/clients.md")
	}
	if d.restoreAndContinue("with newer local state and a long poll", "5000"); d.restored.Load() == 0 {
		t.Error("Streams has kept local state that is ahead of its changelog, although it had time to get OFFSET_OUT_OF_RANGE")
	}
	d.must(os.RemoveAll(d.stateDir))
	if jumps := d.restoreAndContinue("without local state"); len(jumps) > 0 {
		t.Errorf("the state was not that of the changelog: %v", jumps)
	}
	d.expectObjects("the restores", before)
	d.startOldDisks()
	d.expectObjects("the old disks", before)
}

// startStreams writes a pid file beside those of the nodes, so that Streams is killed with them.
func (d *disaster) startStreams(pollMs ...string) (stop func()) {
	d.restored.Store(0)
	pidFile := filepath.Join(d.disks, "streams.pid")
	command := append([]string{"sh", "-c", `echo $$ >"$0"; exec "$@"`, pidFile},
		program(d.t, "streams", d.chronik.servers, d.input, d.output, d.group, d.stateDir, "classic")...)
	command = append(command, pollMs...)
	return d.start(func(ctx context.Context) error {
		err := runProgram(ctx, command, func(e event) { d.restored.Add(int64(e.number)) })
		if err != nil && strings.Contains(err.Error(), "ended: signal: killed") && ctx.Err() == nil {
			return nil
		}
		return errors.Join(err, os.Remove(pidFile))
	})
}

func (d *disaster) workAndCrash() {
	d.create(d.chronik, d.input, tiered("2000"))
	d.create(d.chronik, d.output, nil)
	writeAborted(d.t, d.chronik.seeds(), d.input)
	d.write(d.chronik)
	stop := d.startStreams()
	d.awaitOutput(d.chronik)
	stopWriting := d.keepWriting(d.chronik)
	d.awaitBackups(2)
	d.nodes("copy", d.oldDisks)
	d.awaitMoved("the tiered input", d.input, true)
	d.awaitMoved("the purge", (&counter{migration: d.migration}).repartitionTopic(), false)
	stopWriting()
	d.safe = d.written
	stopWriting = background(d.t, func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			_ = d.send(d.chronik) // it fails after the crash, and the checker compares the output with the restored input
		}
	})
	d.awaitBackups(5)
	d.crash()
	stopWriting()
	stop()
}

// awaitBackups waits for a complete backup that is at least n after the newest one.
func (d *disaster) awaitBackups(n int) {
	first, err := d.newestComplete()
	d.must(err)
	d.await("backups", func() error {
		newest, err := d.newestComplete()
		if err == nil && newest < first+n {
			err = fmt.Errorf("the newest complete one is %d, and was %d", newest, first)
		}
		return err
	})
}

// awaitMoved waits until the log start, or the local start, has moved in each partition.
func (d *disaster) awaitMoved(what, topic string, local bool) {
	list := d.chronik.admin.ListStartOffsets
	if local {
		list = d.chronik.admin.ListLocalLogStartOffsets
	}
	d.await(what, func() error {
		starts, err := offsetsOf(d.t, list, topic)
		if err == nil && slices.Min(starts) == 0 {
			err = fmt.Errorf("it starts at %v", starts)
		}
		return err
	})
}

// restoreAndContinue restores the newest complete backup into a new cluster, and runs Streams there with more input. It returns where
// its counts do not continue those of the restored changelog.
func (d *disaster) restoreAndContinue(how string, pollMs ...string) (jumps []string) {
	d.startEmpty()
	number, err := d.newestComplete("--from", d.store, "--cluster", d.oldID)
	d.must(err)
	d.mustBackup("restore", strconv.Itoa(number), "--cluster", d.oldID, "--yes")
	restored := d.readInput()
	if lost := compareNumbers(restored, d.safe).missing; len(lost) > 0 {
		d.t.Fatalf("backup %d lacks %d acknowledged records, from %s on", number, len(lost), lost[0])
	}
	state := d.counts()
	ends, err := offsetsOf(d.t, d.chronik.admin.ListEndOffsets, d.output)
	d.must(err)
	stop := d.startStreams(pollMs...)
	for range 2 {
		d.write(d.chronik)
		d.awaitEachInput()
	}
	stop()
	repeated := d.awaitEachInput()
	counts, jumps := d.counts(), d.jumps(state, ends)
	for _, value := range d.readInput() {
		n, _ := strconv.Atoi(value) // awaitEachInput has checked it
		counts[n%remainders]--
	}
	if slices.Min(counts) < 0 {
		d.t.Errorf("%s, the counts differ from the input by %v", how, counts)
	}
	d.t.Logf("%s: backup %d has %d records; %d were repeated; the counts are too high by %v; jumps: %q", how, number, len(restored), repeated, counts, jumps)
	return jumps
}

func (d *disaster) records(topic string) (all []*kgo.Record) {
	d.await(topic, func() (err error) {
		all, err = committedRecords(d.t, d.chronik, topic)
		return err
	})
	return all
}

func (d *disaster) readInput() (values []string) {
	for _, r := range d.records(d.input) {
		values = append(values, string(r.Value))
	}
	return values
}

// awaitEachInput waits until the output has all that the input has. The output may also have numbers that the input has lost,
// because a backup saves the partitions at different moments.
func (d *disaster) awaitEachInput() (repeated int) {
	absent := compareNumbers(d.readInput(), d.written)
	if len(absent.repeated)+len(absent.extra) > 0 {
		d.t.Fatalf("the input: %v", absent.err())
	}
	d.await("the output", func() error {
		v, err := d.judge(d.chronik)
		if len(v.extra) > 0 {
			d.t.Fatal(v.err())
		}
		repeated, v.repeated = len(v.repeated), nil
		v.missing = slices.DeleteFunc(v.missing, func(n string) bool { return slices.Contains(absent.missing, n) })
		return errors.Join(err, v.err())
	})
	return repeated
}

// counts returns the last count of each remainder in the changelog.
func (d *disaster) counts() []int {
	counts := make([]int, remainders)
	for _, r := range d.records(d.group + "-KSTREAM-AGGREGATE-STATE-STORE-0000000002-changelog") {
		var remainder, count int
		_, err := fmt.Sscan(string(r.Key)+" "+string(r.Value), &remainder, &count)
		d.must(err)
		counts[remainder] = count
	}
	return counts
}

// jumps returns the counts in the output from the given offsets on that are not one above the one before, beginning with last.
func (d *disaster) jumps(last []int, from []int64) (jumps []string) {
	counts := make([][]int, remainders)
	for _, r := range d.records(d.output) {
		var remainder, count int
		_, err := fmt.Sscanf(string(r.Key), "%d:%d", &remainder, &count)
		if d.must(err); r.Offset >= from[r.Partition] {
			counts[remainder] = append(counts[remainder], count)
		}
	}
	for remainder, before := range last {
		for _, count := range slices.Sorted(slices.Values(counts[remainder])) {
			if count != before+1 {
				jumps = append(jumps, fmt.Sprintf("%d: %d to %d", remainder, before, count))
			}
			before = count
		}
	}
	return jumps
}

// startOldDisks runs the copy of the disks for some sweeps, with new records. Its metadata knows nothing of the later objects (S6).
func (d *disaster) startOldDisks() {
	d.crash()
	d.must(os.RemoveAll(d.disks))
	d.must(os.Rename(d.oldDisks, d.disks))
	d.startNodes()
	if id := d.clusterID(); id != d.oldID {
		d.t.Fatalf("the old disks have the id %s, want %s", id, d.oldID)
	}
	d.write(d.chronik)
	d.awaitLog("uploads and sweeps are stopped")
	if _, err := d.backup("now"); err == nil {
		d.t.Error("the old disks have taken a backup")
	} else {
		d.t.Log(err)
	}
	time.Sleep(5 * sweepInterval)
	d.crash()
}

// objects returns a hash of each object of the first cluster.
func (d *disaster) objects() map[string][sha256.Size]byte {
	all := map[string][sha256.Size]byte{}
	d.must(filepath.WalkDir(filepath.Join(d.store, d.oldID), func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || strings.HasPrefix(e.Name(), ".") { // a lock or a temporary file
			return err
		}
		data, err := os.ReadFile(path)
		all[path] = sha256.Sum256(data)
		return err
	}))
	return all
}

func (d *disaster) expectObjects(after string, want map[string][sha256.Size]byte) {
	got := d.objects()
	both := maps.Clone(got)
	maps.Copy(both, want)
	for path := range both {
		if got[path] != want[path] {
			d.t.Errorf("%s have added, changed or deleted %s", after, path)
		}
	}
}
