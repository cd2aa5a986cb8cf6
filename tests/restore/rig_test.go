package restore

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

const config = `[kafka]
"log.retention.check.interval.ms" = "200"
"offsets.topic.num.partitions" = "3"
"transaction.state.log.num.partitions" = "1"
"share.coordinator.state.topic.num.partitions" = "1"
"group.initial.rebalance.delay.ms" = "0"
`

// authorizer turns ACLs on, with the test as a super user.
const authorizer = `"authorizer.class.name" = "StandardAuthorizer"
"super.users" = "User:ANONYMOUS"
`

// rig is a cluster with a store.
type rig struct {
	*testing.T
	*testcluster.Cluster
	ctx    context.Context
	store  string // its directory
	client *kgo.Client
	admin  *kadm.Client
}

// newRig starts a cluster. With a store of another one it shares that directory.
func newRig(t *testing.T, nodes int, beside *rig, settings string) *rig {
	store := t.TempDir()
	if beside != nil {
		store = beside.store
	}
	return startRig(t, nodes, store, testcluster.Options{Config: config + settings, Env: []string{"CHRONIK_STORE_URL=" + store}})
}

// startRig starts a cluster whose options name the store.
func startRig(t *testing.T, nodes int, store string, o testcluster.Options) *rig {
	testcluster.Tool(t, "chronikctl")
	testcluster.Binary(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	r := &rig{T: t, ctx: ctx, store: store}
	o.Env = append(o.Env, teststore.Intervals(time.Hour, time.Hour, 50)...)
	r.Cluster = testcluster.StartCluster(t, nodes, o)
	r.client = r.connect()
	r.admin = kadm.NewClient(r.client)
	r.until("the cluster has a store", func() error {
		if out, _ := r.try("backup", "restore", "--dry-run"); strings.Contains(out, "has no store") {
			return errors.New(out)
		}
		return nil
	})
	return r
}

func (r *rig) connect(o ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond })}, o...)...)
	r.must(err)
	r.Cleanup(client.Close)
	return client
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// until repeats an attempt until it succeeds.
func (r *rig) until(what string, attempt func() error) {
	r.Helper()
	for err := attempt(); err != nil; err = attempt() {
		if r.ctx.Err() != nil {
			r.Fatalf("%s: %v", what, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// try runs chronikctl, and returns all that it printed.
func (r *rig) try(args ...string) (string, error) {
	out, err := exec.CommandContext(r.ctx, testcluster.Tool(r, "chronikctl"), append(args, "-b", strings.Join(r.Addresses(), ","))...).CombinedOutput()
	return string(out), err
}

// ctl runs a command, which must succeed and print the wanted texts.
func (r *rig) ctl(command string, wanted ...string) string {
	r.Helper()
	out, err := r.try(strings.Fields(command)...)
	r.expect(command, out, err == nil, wanted)
	return out
}

// refused runs a command, which must fail with the wanted texts.
func (r *rig) refused(command string, wanted ...string) {
	r.Helper()
	out, err := r.try(strings.Fields(command)...)
	r.expect(command, out, err != nil, wanted)
}

func (r *rig) expect(command, out string, ok bool, wanted []string) {
	r.Helper()
	if r.Logf("$ chronikctl %s\n%s", command, out); !ok || slices.ContainsFunc(wanted, func(w string) bool { return !strings.Contains(out, w) }) {
		r.Fatalf("the command has the wrong exit code, or lacks one of %q", wanted)
	}
}

func (r *rig) create(topic string, partitions int32, settings ...string) {
	r.Helper()
	configs := map[string]*string{}
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		configs[name] = &value
	}
	_, err := r.admin.CreateTopic(r.ctx, partitions, -1, configs, topic)
	r.must(err)
}

// write produces records with the values to a partition. Their keys are the values up to a colon.
func (r *rig) write(client *kgo.Client, topic string, partition int32, values ...string) {
	r.Helper()
	var records []*kgo.Record
	for _, v := range values {
		key, _, _ := strings.Cut(v, ":")
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key), Value: []byte(v)})
	}
	r.must(client.ProduceSync(r.ctx, records...).FirstErr())
}

// read returns what a read_committed consumer gets from a partition, as OFFSET=VALUE, up to the value last.
func (r *rig) read(topic string, partition int32, last string) string {
	r.Helper()
	c := r.connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer c.Close()
	var got []string
	for r.ctx.Err() == nil {
		for _, record := range c.PollFetches(r.ctx).Records() {
			if got = append(got, fmt.Sprintf("%d=%s", record.Offset, record.Value)); string(record.Value) == last {
				return strings.Join(got, " ")
			}
		}
	}
	r.Fatalf("%s-%d ends before %s: %v", topic, partition, last, got)
	return ""
}

// has appends a record to a partition, and compares all that a consumer gets.
func (r *rig) has(topic string, partition int32, want string) {
	r.Helper()
	r.write(r.client, topic, partition, "new")
	if got := r.read(topic, partition, "new"); got != want {
		r.Errorf("%s-%d has\n%s, want\n%s", topic, partition, got, want)
	}
}

func (r *rig) commit(group, topic string, partition int32, offset int64) {
	r.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: 0, Metadata: "note"})
	r.must(r.admin.CommitAllOffsets(r.ctx, group, offsets))
}

func (r *rig) committed(group, topic string, partition int32, want int64) {
	r.Helper()
	offsets, err := r.admin.FetchOffsets(r.ctx, group)
	r.must(err)
	if o, ok := offsets.Lookup(topic, partition); !ok || o.At != want || o.LeaderEpoch != -1 || o.Metadata != "note" {
		r.Errorf("%s is at %+v in %s-%d, want %d without an epoch", group, o, topic, partition, want)
	}
}

func (r *rig) metadata() kadm.Metadata {
	r.Helper()
	m, err := kadm.NewClient(r.connect()).Metadata(r.ctx)
	r.must(err)
	return m
}

// topics returns the names of the topics of clients.
func (r *rig) topics() []string {
	return slices.DeleteFunc(r.metadata().Topics.Names(), func(name string) bool { return strings.HasPrefix(name, "__") })
}

func (r *rig) folder() string { return filepath.Join(r.store, r.metadata().Cluster) }

// chunks returns the files of a partition's chunks, oldest first.
func (r *rig) chunks(topic string, partition int32) []string {
	r.Helper()
	id := uuid.UUID(r.metadata().Topics[topic].ID).String()
	found, err := filepath.Glob(filepath.Join(r.folder(), "topics", id, fmt.Sprint(partition), "*.chunk"))
	if err != nil || len(found) == 0 {
		r.Fatalf("no chunks of %s-%d: %v", topic, partition, err)
	}
	return found
}

func (r *rig) killAll() {
	for _, n := range r.Nodes {
		n.Kill()
	}
}

// fingerprint returns a hash of the names and contents of all files below a folder.
func fingerprint(t *testing.T, folder string) string {
	h := sha256.New()
	err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !d.IsDir() {
			data, err = os.ReadFile(path)
		}
		fmt.Fprintf(h, "%s %x\n", path, data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}
