package mirror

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
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	// fast gives rounds every 250 ms, settings every 1.5 s, and a promotion after 500 ms of quiet.
	fast = "CHRONIK_TEST_MIRROR_SPEEDUP=20"
	// patience bounds every wait. No test needs it when it passes.
	patience = 30 * time.Second
	password = "right-Zk81vq0Tm"
)

// side is a cluster at one end of a mirror. Its methods end the test if they fail.
type side struct {
	t     *testing.T
	nodes []*testcluster.Server // nil if it is not Chronik
	seeds []string
	opts  []kgo.Opt
	cl    *kgo.Client
	adm   *kadm.Client
}

// startChronik starts a cluster whose configuration begins with config.
func startChronik(t *testing.T, nodes int, config string) *side {
	c := testcluster.StartCluster(t, nodes, testcluster.Options{Env: []string{fast}, Config: config})
	s := connect(t, c.Addresses())
	s.nodes = c.Nodes
	return s
}

// connect returns the side that answers at seeds. All its clients get opts.
func connect(t *testing.T, seeds []string, opts ...kgo.Opt) *side {
	s := &side{t: t, seeds: seeds, opts: opts}
	versions := kversion.Stable()
	for key := chronikapi.FirstKey; key <= chronikapi.LastKey; key++ {
		versions.SetMaxKeyVersion(key, chronikapi.RequestForKey(key).MaxVersion())
	}
	s.cl = s.client(kgo.MaxVersions(versions), kgo.SoftwareNameAndVersion("chronik-test", "1"), kgo.RequestTimeoutOverhead(patience))
	s.adm = kadm.NewClient(s.cl)
	return s
}

func (s *side) clientOptions(more ...kgo.Opt) []kgo.Opt {
	base := []kgo.Opt{kgo.SeedBrokers(s.seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(20 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.ProducerLinger(0)}
	return slices.Concat(base, s.opts, more)
}

func (s *side) client(more ...kgo.Opt) *kgo.Client {
	s.t.Helper()
	cl, err := kgo.NewClient(s.clientOptions(more...)...)
	s.must(err)
	s.t.Cleanup(cl.Close)
	return cl
}

func (s *side) ctx() context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *side) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// eventually waits until check returns nil.
func (s *side) eventually(what string, check func() error) {
	s.t.Helper()
	poll.Until(s.t, patience, what, check)
}

// createTopic creates a topic with settings of the form name=value.
func (s *side) createTopic(name string, partitions int32, settings ...string) {
	s.t.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	_, err := s.adm.CreateTopic(s.ctx(), partitions, -1, configs, name)
	s.must(err)
}

// addUser creates a user that has the password.
func (s *side) addUser(name string) {
	s.t.Helper()
	altered, err := s.adm.AlterUserSCRAMs(s.ctx(), nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramSha512, Iterations: 4096, Password: password}})
	s.must(errors.Join(err, altered.Error()))
}

// write produces a record for each value, which is also its key.
func (s *side) write(cl *kgo.Client, topic string, partition int32, values ...string) error {
	var records []*kgo.Record
	for _, v := range values {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(v), Value: []byte(v)})
	}
	return cl.ProduceSync(s.ctx(), records...).FirstErr()
}

// begin writes values in a transaction, which it leaves open.
func (s *side) begin(id, topic string, partition int32, values ...string) *kgo.Client {
	s.t.Helper()
	cl := s.client(kgo.TransactionalID(id), kgo.TransactionTimeout(5*time.Minute))
	s.must(cl.BeginTransaction())
	s.must(s.write(cl, topic, partition, values...))
	return cl
}

// read returns a partition's committed records as "offset=value", up to its last stable offset.
func (s *side) read(topic string, partition int32) (all []string) {
	s.t.Helper()
	var end kadm.ListedOffset
	s.eventually("list the end of "+topic, func() error {
		ends, err := s.adm.ListCommittedOffsets(s.ctx(), topic)
		end, _ = ends.Lookup(topic, partition)
		return errors.Join(err, ends.Error())
	})
	cl := s.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer cl.Close()
	for ctx, next := s.ctx(), int64(0); next < end.Offset; {
		fetches := cl.PollFetches(ctx)
		s.must(fetches.Err())
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				all = append(all, fmt.Sprintf("%d=%s", r.Offset, r.Value))
			}
		}
	}
	return all
}

// await waits until a partition's committed records are want.
func (s *side) await(topic string, partition int32, want ...string) {
	s.t.Helper()
	s.eventually(fmt.Sprintf("partition %d of %s", partition, topic), func() error { return differ(s.read(topic, partition), want) })
}

// differ returns an error unless got and want print alike.
func differ[T any](got, want T) error {
	if g, w := fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want); g != w {
		return fmt.Errorf("got %s, want %s", g, w)
	}
	return nil
}

func (s *side) commit(group, topic string, partition int32, offset int64) {
	s.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: topic, Partition: partition, At: offset, LeaderEpoch: -1, Metadata: "kept"})
	s.eventually("commit", func() error { return s.adm.CommitAllOffsets(s.ctx(), group, offsets) })
}

// committed returns a group's offset, or -1.
func (s *side) committed(group, topic string, partition int32) int64 {
	offsets, _ := s.adm.FetchOffsets(s.ctx(), group)
	if o, ok := offsets.Lookup(topic, partition); ok && o.Err == nil {
		return o.At
	}
	return -1
}

// setting returns the value of a topic's setting, or "".
func (s *side) setting(topic, name string) string {
	all, _ := s.adm.DescribeTopicConfigs(s.ctx(), topic)
	for _, resource := range all {
		for _, c := range resource.Configs {
			if c.Key == name {
				return c.MaybeValue()
			}
		}
	}
	return ""
}

// ask sends one of Chronik's own requests to any node that answers.
func ask[R kmsg.Response](s *side, req kmsg.Request) (resp R) {
	s.t.Helper()
	s.eventually(chronikapi.Name(req.Key()), func() error {
		r, err := s.cl.Request(s.ctx(), req)
		if err == nil {
			resp = r.(R)
		}
		return err
	})
	return resp
}

func responseError(code int16, message string) error {
	if code == 0 {
		return nil
	}
	return fmt.Errorf("%s: %w", message, kerr.ErrorForCode(code))
}

func createRequest(name string, from *side) *chronikapi.CreateMirrorRequest {
	return &chronikapi.CreateMirrorRequest{ID: uuid.New(), Name: name, Bootstrap: from.seeds, StartAt: chronikapi.MirrorFromEarliest}
}

func (s *side) createMirror(req *chronikapi.CreateMirrorRequest) *chronikapi.CreateMirrorResponse {
	s.t.Helper()
	resp := ask[*chronikapi.CreateMirrorResponse](s, req)
	if !resp.Created {
		s.t.Fatalf("mirror %s was not created: %+v", req.Name, resp)
	}
	return resp
}

func (s *side) describe(mirror string) (m chronikapi.MirrorStatus) {
	s.t.Helper()
	s.eventually("describe mirror "+mirror, func() error {
		resp := ask[*chronikapi.DescribeMirrorsResponse](s, &chronikapi.DescribeMirrorsRequest{Mirror: mirror, Partitions: true, Groups: true})
		if resp.ErrorCode == 0 {
			m = resp.Mirrors[0]
		}
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	})
	return m
}

// awaitStatus waits until the status of a mirror satisfies ok, and returns it.
func (s *side) awaitStatus(mirror, what string, ok func(m *chronikapi.MirrorStatus) bool) (m chronikapi.MirrorStatus) {
	s.t.Helper()
	s.eventually(what, func() error {
		if m = s.describe(mirror); !ok(&m) {
			return fmt.Errorf("the status is %+v", m)
		}
		return nil
	})
	return m
}

// awaitFollowing waits until a mirror has that many topics, and none of them lags.
func (s *side) awaitFollowing(mirror string, topics int) chronikapi.MirrorStatus {
	s.t.Helper()
	return s.awaitStatus(mirror, "all topics follow", func(m *chronikapi.MirrorStatus) bool {
		other := func(t chronikapi.MirrorTopic) bool { return t.State != chronikapi.MirrorFollowing }
		return len(m.Topics) == topics && m.Progress.Lag == 0 && !slices.ContainsFunc(m.Topics, other)
	})
}

func (s *side) change(req *chronikapi.ChangeMirrorRequest) (*chronikapi.ChangeMirrorResponse, error) {
	s.t.Helper()
	resp := ask[*chronikapi.ChangeMirrorResponse](s, req)
	return resp, responseError(resp.ErrorCode, resp.ErrorMessage)
}

// cutOver repeats a request until the cut-over is done or has given up.
func (s *side) cutOver(req *chronikapi.CutOverMirrorRequest) (resp *chronikapi.CutOverMirrorResponse) {
	s.t.Helper()
	req.Attempt = uuid.New()
	s.eventually("cut over", func() error {
		if resp = ask[*chronikapi.CutOverMirrorResponse](s, req); resp.State != chronikapi.CutOverDone && resp.State != chronikapi.CutOverGaveUp {
			return fmt.Errorf("the last answer is %+v", resp)
		}
		return nil
	})
	return resp
}
