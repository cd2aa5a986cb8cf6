package source

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/uuid"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func startFake(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	fake := must(kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.SeedTopics(2, "a", "b")}, opts...)...))
	t.Cleanup(fake.Close)
	return fake
}

func open(t *testing.T, spec Spec, opts Options) *Client {
	spec.Name = "m"
	pool := NewPool(opts)
	t.Cleanup(pool.Close)
	return pool.Client(spec)
}

func writer(t *testing.T, fake *kfake.Cluster) *kgo.Client {
	cl := must(kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0)))
	t.Cleanup(cl.Close)
	return cl
}

func write(t *testing.T, cl *kgo.Client, topic string, partition int32) {
	must(cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition, Value: []byte("v")}).First())
}

// observe calls see for each request that the fake receives, one at a time.
func observe(fake *kfake.Cluster, see func(kmsg.Request)) {
	fake.Control(func(req kmsg.Request) (kmsg.Response, error, bool) {
		see(req)
		return nil, nil, false
	})
}

// answerOnce replaces the next response to a kind of request.
func answerOnce[R kmsg.Response](fake *kfake.Cluster, key kmsg.Key, fill func(R)) {
	fake.ControlKey(key.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind()
		fill(resp.(R))
		return resp, nil, true
	})
}

func wantKind(t *testing.T, err error, kind Kind, text string) {
	t.Helper()
	if KindOf(err) != kind || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("got %q: %v; want %q with %q", KindOf(err), err, kind, text)
	}
}

// network dials loopback, and can redirect an address and cut connections.
type network struct {
	mu    sync.Mutex
	to    map[string]string
	conns []net.Conn
}

func (n *network) dial(ctx context.Context, kind, address string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if to, ok := n.to[address]; ok {
		address = to
	}
	c, err := new(net.Dialer).DialContext(ctx, kind, address)
	if err == nil {
		n.conns = append(n.conns, c)
	}
	return c, err
}

func (n *network) cut(redirect map[string]string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.conns {
		_ = c.Close()
	}
	n.conns, n.to = nil, redirect
}

func TestReadsEverythingAndWritesNothing(t *testing.T) {
	for name, versions := range map[string]*kversion.Versions{"3.0": kversion.V3_0_0(), "newest": kversion.Stable()} {
		t.Run(name, func(t *testing.T) {
			ctx, fake := t.Context(), startFake(t, kfake.NumBrokers(3), kfake.AllowAutoTopicCreation(), kfake.MaxVersions(versions))
			cl := writer(t, fake)
			write(t, cl, "a", 1)
			var commit kadm.Offsets
			commit.Add(kadm.Offset{Topic: "a", Partition: 1, At: 1, LeaderEpoch: -1, Metadata: "note"})
			for _, group := range []string{"g1", "g2"} {
				must(kadm.NewClient(cl).CommitOffsets(ctx, group, commit))
			}
			cl.Close()
			reads := []kmsg.Key{kmsg.ApiVersions, kmsg.Metadata, kmsg.ListOffsets, kmsg.Fetch, kmsg.DescribeConfigs, kmsg.ListGroups, kmsg.OffsetFetch,
				kmsg.DescribeLogDirs}
			observe(fake, func(req kmsg.Request) {
				if !slices.Contains(reads, kmsg.Key(req.Key())) {
					t.Errorf("sent %s", kmsg.NameForKey(req.Key()))
				}
			})
			c := open(t, Spec{Bootstrap: fake.ListenAddrs()[:1]}, Options{})
			wantKind(t, must(c.Topics(ctx, []string{"new"})).Topics[0].Err, Missing, "topic new")
			cluster := must(c.AllTopics(ctx))
			if len(cluster.Topics) != 2 || len(cluster.Brokers) != 3 {
				t.Fatalf("%+v", cluster)
			}
			ref := Ref{"a", cluster.Topics[0].ID, 1}
			for at, want := range map[Position]int64{LogStart: 0, HighWatermark: 1, At(time.Unix(1, 0)): 0, At(time.Now().Add(time.Hour)): -1} {
				if got := must(c.ListOffsets(ctx, at, []Ref{ref}))[0]; got != (Offset{Offset: want}) {
					t.Errorf("%v: %+v, want %d", at, got, want)
				}
			}
			p := must(cluster.Locate(ref))
			fetched := must(c.FetchOnce(ctx, p.Leader, FetchRequest{MaxBytes: 1, Partitions: []FetchPartition{{ref, p.LeaderEpoch, 0, 1}}}))
			if got := fetched.Partitions[0]; got.Err != nil || got.HighWatermark != 1 || len(got.Records) != fetched.Bytes || fetched.Bytes == 0 {
				t.Errorf("fetched %+v", got)
			}
			if s := must(c.Settings(ctx, []string{"a", "new"})); s[0].Values["cleanup.policy"] != "delete" || KindOf(s[1].Err) != Missing {
				t.Errorf("settings %+v", s)
			}
			groups := must(c.Groups(ctx))
			if len(groups) != 2 || groups[0].HasMembers() || groups[0].Type != "classic" {
				t.Fatalf("groups %+v", groups)
			}
			for _, g := range c.Offsets(ctx, groups, true) {
				if !slices.Equal(g.Offsets, []Committed{{Topic: "a", Partition: 1, Offset: 1, Metadata: "note"}}) {
					t.Errorf("offsets %+v", g)
				}
			}
			if sizes := must(c.Sizes(ctx)); sizes["a"][1] != int64(fetched.Bytes) {
				t.Errorf("sizes %v", sizes)
			}
		})
	}
}

func TestListOffsetsFollowsLeadersAndChecksIDs(t *testing.T) {
	ctx, fake := t.Context(), startFake(t, kfake.NumBrokers(2))
	c := open(t, Spec{Bootstrap: fake.ListenAddrs()}, Options{})
	cluster := must(c.AllTopics(ctx))
	refs := []Ref{{"a", cluster.Topics[0].ID, 0}, {"b", cluster.Topics[1].ID, 0}, {"a", uuid.UUID{}, 2}}
	if err := fake.MoveTopicPartition("a", 0, 1-fake.LeaderFor("a", 0)); err != nil {
		t.Fatal(err)
	}
	admin, leader := kadm.NewClient(writer(t, fake)), fake.LeaderFor("b", 0)
	must(admin.DeleteTopic(ctx, "b"))
	for must(admin.CreateTopic(ctx, 1, 1, nil, "b")); fake.LeaderFor("b", 0) != leader; must(admin.CreateTopic(ctx, 1, 1, nil, "b")) {
		must(admin.DeleteTopic(ctx, "b")) // until the old route leads to the new topic
	}
	got := must(c.ListOffsets(ctx, LogStart, refs))
	wantKind(t, got[0].Err, "", "")
	wantKind(t, got[1].Err, Recreated, "topic b")
	wantKind(t, got[2].Err, Missing, "partition 2")
}

func TestPartialListingsAreErrors(t *testing.T) {
	ctx, fake := t.Context(), startFake(t, kfake.NumBrokers(2))
	c := open(t, Spec{Bootstrap: fake.ListenAddrs()}, Options{})
	answerOnce(fake, kmsg.ListGroups, func(r *kmsg.ListGroupsResponse) { r.ErrorCode = kerr.CoordinatorLoadInProgress.Code })
	_, err := c.Groups(ctx)
	wantKind(t, err, Moved, "COORDINATOR_LOAD_IN_PROGRESS")

	for code, kind := range map[*kerr.Error]Kind{kerr.SecurityDisabled: "", kerr.ClusterAuthorizationFailed: Denied, kerr.UnknownServerError: Failed} {
		answerOnce(fake, kmsg.DescribeACLs, func(r *kmsg.DescribeACLsResponse) { r.ErrorCode = code.Code })
		_, authorizer, err := c.ACLs(ctx)
		if wantKind(t, err, kind, "the cluster"); authorizer {
			t.Errorf("%s counts as a listing", code.Message)
		}
	}

	answerOnce(fake, kmsg.DescribeConfigs, func(*kmsg.DescribeConfigsResponse) {})
	wantKind(t, must(c.Settings(ctx, []string{"a"}))[0].Err, Failed, "leaves out")

	answerOnce(fake, kmsg.OffsetFetch, func(r *kmsg.OffsetFetchResponse) {
		r.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "g", Topics: []kmsg.OffsetFetchResponseGroupTopic{{Topic: "a",
			Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{{Partition: 1, Offset: 7}, {ErrorCode: kerr.UnstableOffsetCommit.Code}}}}}}
	})
	got := c.Offsets(ctx, []Group{{ID: "g"}, {ID: "\x1b[2Jh"}}, true)
	wantKind(t, got[0].Offsets[0].Err, Unstable, "group g")
	wantKind(t, got[1].Err, Failed, "leaves out group ·[2Jh")
	if got[0].Offsets[1].Offset != 7 {
		t.Errorf("%+v", got[0])
	}

	answerOnce(fake, kmsg.Metadata, func(r *kmsg.MetadataResponse) { r.ClusterID = kmsg.StringPtr("kfake") })
	_, err = c.AllTopics(ctx)
	wantKind(t, err, Failed, "0 brokers")
}

// serve answers every connection with some bytes, and keeps it open.
func serve(t *testing.T, answer string) string {
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go func() {
				_, _ = io.WriteString(c, answer)
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}()
		}
	}()
	return l.Addr().String()
}

func TestErrorsSayWhatToCheck(t *testing.T) {
	t.Parallel()
	gone := startFake(t)
	goneAddress := gone.ListenAddrs()[0]
	gone.Close()
	for _, tt := range []struct {
		address, id string
		kind        Kind
		text        string
	}{
		{goneAddress, "", Unreachable, "cannot connect"},
		{serve(t, "HTTP/1.1 400 Bad Request\r\n\r\n"), "", Unreachable, "HTTP"},
		{serve(t, "SSH-2.0-OpenSSH\r\n"), "", Unreachable, "not Kafka's protocol"},
		{serve(t, ""), "", Unreachable, "no answer in time"},
		{startFake(t).ListenAddrs()[0], "pinned", Differs, "belongs to cluster kfake"},
		{startFake(t, kfake.MaxVersions(kversion.V2_0_0())).ListenAddrs()[0], "", Unsupported, "Kafka 3.0 or later"},
		{startFake(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "u", "p")).ListenAddrs()[0], "", Unreachable, "security.protocol"},
	} {
		_, err := open(t, Spec{Bootstrap: []string{tt.address}, ClusterID: tt.id}, Options{Timeout: time.Second}).Cluster(t.Context())
		wantKind(t, err, tt.kind, tt.text)
		wantKind(t, err, tt.kind, tt.address)
	}
	if _, err := open(t, Spec{Bootstrap: []string{goneAddress, startFake(t).ListenAddrs()[0]}}, Options{}).Cluster(t.Context()); err != nil {
		t.Errorf("one of two addresses is down: %v", err)
	}
}
