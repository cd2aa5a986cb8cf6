package metaclient

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func testApp(t *testing.T, env map[string]string) *cli.App {
	t.Helper()
	e := &cli.Env{In: strings.NewReader(""), Out: &bytes.Buffer{}, Err: &bytes.Buffer{}, Now: time.Now, Getenv: func(k string) string { return env[k] }, ConfigDir: t.TempDir()}
	return &cli.App{Env: e, Name: "chronikctl", Flags: cli.Flags{Timeout: 5 * time.Second, Color: "never"}}
}

func writeFile(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestWhereTheClusterIs(t *testing.T) {
	const profiles = "current = \"dev\"\n[profiles.dev]\nbootstrap = [\"dev:1\"]\n[profiles.prod]\nbootstrap = [\"prod:1\", \"prod:2\"]\n[profiles.prod.settings]\n\"client.id\" = \"me\"\n"
	cases := []struct {
		name     string
		env      map[string]string
		flags    func(f *cli.Flags)
		profiles string
		want     string
		fails    string
	}{
		{name: "default", want: "localhost:9092"},
		{name: "environment", env: map[string]string{"CHRONIK_BOOTSTRAP": "a:1,b"}, want: "a:1,b:9092"},
		{name: "flag wins over all", env: map[string]string{"CHRONIK_BOOTSTRAP": "a:1"}, flags: func(f *cli.Flags) { f.Bootstrap = []string{"c:1"}; f.Profile = "prod" }, profiles: profiles, want: "c:1"},
		{name: "current profile", profiles: profiles, want: "dev:1"},
		{name: "environment wins over current profile", env: map[string]string{"CHRONIK_BOOTSTRAP": "a:1"}, profiles: profiles, want: "a:1"},
		{name: "named profile wins over environment", env: map[string]string{"CHRONIK_BOOTSTRAP": "a:1"}, flags: func(f *cli.Flags) { f.Profile = "prod" }, profiles: profiles, want: "prod:1,prod:2"},
		{name: "unknown profile", flags: func(f *cli.Flags) { f.Profile = "prdo" }, profiles: profiles, fails: `no profile "prdo"`},
		{name: "no profiles", flags: func(f *cli.Flags) { f.Profile = "x" }, fails: "there are no profiles"},
		{name: "unknown key in profiles", profiles: "curent = \"dev\"\n", fails: "unknown key curent"},
		{name: "not an address", flags: func(f *cli.Flags) { f.Bootstrap = []string{"http://x/"} }, fails: "no"},
		{name: "unknown setting", flags: func(f *cli.Flags) { f.Settings = []string{"sasl.user=x"} }, fails: "unknown setting"},
		{name: "setting without value", flags: func(f *cli.Flags) { f.Settings = []string{"client.id"} }, fails: "must be key=value"},
		{name: "ipv6", flags: func(f *cli.Flags) { f.Bootstrap = []string{"[::1]:19092", "::1"} }, want: "[::1]:19092,[::1]:9092"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			app := testApp(t, c.env)
			if c.profiles != "" {
				writeFile(t, filepath.Join(app.ConfigDir, "profiles.toml"), c.profiles)
			}
			if c.flags != nil {
				c.flags(&app.Flags)
			}
			got, err := ResolveTarget(app)
			if c.fails != "" {
				if err == nil || !strings.Contains(err.Error(), c.fails) || cli.ExitCode(err) != cli.ExitUsage {
					t.Fatalf("error %v, want %q with exit code 2", err, c.fails)
				}
				return
			}
			if err != nil || strings.Join(got.Bootstrap, ",") != c.want {
				t.Errorf("got %v, %v, want %s", got.Bootstrap, err, c.want)
			}
		})
	}
}

// TestPasswordsStayWithTheirCluster checks that the settings of the current profile are not used for other addresses than its own.
func TestPasswordsStayWithTheirCluster(t *testing.T) {
	const profiles = "current = \"prod\"\n[profiles.prod]\nbootstrap = [\"prod:1\"]\n[profiles.prod.settings]\n\"sasl.password\" = \"secret\"\n"
	for name, c := range map[string]struct {
		env   map[string]string
		flags func(f *cli.Flags)
		sent  bool
	}{
		"its own address":       {nil, func(*cli.Flags) {}, true},
		"-b":                    {nil, func(f *cli.Flags) { f.Bootstrap = []string{"other:1"} }, false},
		"CHRONIK_BOOTSTRAP":     {map[string]string{"CHRONIK_BOOTSTRAP": "other:1"}, func(*cli.Flags) {}, false},
		"-b with the profile":   {nil, func(f *cli.Flags) { f.Bootstrap, f.Profile = []string{"other:1"}, "prod" }, true},
		"the profile was named": {map[string]string{"CHRONIK_BOOTSTRAP": "other:1", "CHRONIK_PROFILE": "prod"}, func(*cli.Flags) {}, true},
	} {
		app := testApp(t, c.env)
		writeFile(t, filepath.Join(app.ConfigDir, "profiles.toml"), profiles)
		c.flags(&app.Flags)
		got, err := ResolveTarget(app)
		if err != nil || (got.Settings["sasl.password"] != "") != c.sent {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
}

func TestAddressFromANodesConfig(t *testing.T) {
	dir := t.TempDir()
	for name, c := range map[string]struct{ text, want string }{
		"advertised wins": {"[bind]\nkafka = \"0.0.0.0:9192\"\n[advertise]\nkafka = \"n1:9192\"\n", "n1:9192"},
		"bound":           {"[bind]\nkafka = \"127.0.0.1:9192\"\n", "127.0.0.1:9192"},
		"wildcard":        {"[bind]\nkafka = \"0.0.0.0:9192\"\n", "localhost:9192"},
		"nothing":         {"node_id = 3\n", DefaultBootstrap},
	} {
		app := testApp(t, nil)
		app.Config = writeFile(t, filepath.Join(dir, "node.toml"), c.text)
		got, err := ResolveTarget(app)
		if err != nil || got.Bootstrap[0] != c.want {
			t.Errorf("%s: %v, %v, want %s", name, got.Bootstrap, err, c.want)
		}
	}
}

func TestUnreachableNamesEveryAddressAtOnce(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	dead := l.Addr().String()
	l.Close()
	app := testApp(t, nil)
	app.Bootstrap = []string{dead, "nosuchhost.invalid:1"}
	app.Timeout = time.Hour // the test hangs if Connect waits for it
	_, err = Connect(context.Background(), app)
	if cli.ExitCode(err) != cli.ExitUnreachable || !strings.Contains(err.Error(), dead+": connection refused") || !strings.Contains(err.Error(), "nosuchhost") {
		t.Errorf("got %v", err)
	}
}

func TestRanges(t *testing.T) {
	now := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)
	p := func(k positionKind, d int64) Position { return Position{kind: k, delta: d} }
	at := func(t time.Time) Position { return Position{kind: atTime, time: t} }
	cases := []struct {
		in      string
		from    Position
		to      Position
		bounded bool
	}{
		{"start", p(atStart, 0), Position{}, false},
		{"end", p(atEnd, 0), Position{}, false},
		{":end", p(atStart, 0), p(atEnd, 0), true},
		{"100", p(atOffset, 100), Position{}, false},
		{"100:", p(atOffset, 100), Position{}, false},
		{"100:200", p(atOffset, 100), p(atOffset, 200), true},
		{"+5", p(atStart, 5), Position{}, false},
		{"-5:end", p(atEnd, -5), p(atEnd, 0), true},
		{"@-1h:", at(now.Add(-time.Hour)), Position{}, false},
		{"@-1h:-5m", at(now.Add(-time.Hour)), at(now.Add(-5 * time.Minute)), true},
		{"@-2d", at(now.Add(-48 * time.Hour)), Position{}, false},
		{"@-1h:end", at(now.Add(-time.Hour)), p(atEnd, 0), true},
		{"@1767366245", at(time.Unix(1767366245, 0)), Position{}, false},
		{"@1767366245123", at(time.UnixMilli(1767366245123)), Position{}, false},
		{"@2026-01-02T10:00:00Z", at(time.Date(2026, 1, 2, 10, 0, 0, 0, time.UTC)), Position{}, false},
		{"@2026-01-02T10:00:00Z:@-5m", at(time.Date(2026, 1, 2, 10, 0, 0, 0, time.UTC)), at(now.Add(-5 * time.Minute)), true},
		{"@2026-01-02:end", at(time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)), p(atEnd, 0), true},
	}
	for _, c := range cases {
		got, err := ParseRange(c.in, now)
		if err != nil {
			t.Errorf("%s: %v", c.in, err)
			continue
		}
		same := func(a, b Position) bool { return a.kind == b.kind && a.delta == b.delta && a.time.Equal(b.time) }
		if !same(got.From, c.from) || !same(got.To, c.to) || got.Bounded != c.bounded {
			t.Errorf("%s: got %+v", c.in, got)
		}
	}
	for _, bad := range []string{"x", "@", "@yesterday", "1:x", "--5", "9999999999999999999"} {
		if got, err := ParseRange(bad, now); err == nil {
			t.Errorf("%s: got %+v", bad, got)
		}
	}
}

func newCluster(t *testing.T, opts ...kfake.Opt) (*kfake.Cluster, *Client) {
	t.Helper()
	cl, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(3)}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return cl, c
}

func TestSoftwareNameIsOurs(t *testing.T) {
	cl, c := newCluster(t)
	name := make(chan string, 10)
	cl.ControlKey(int16(kmsg.ApiVersions), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		select {
		case name <- req.(*kmsg.ApiVersionsRequest).ClientSoftwareName:
		default:
		}
		return nil, nil, false
	})
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := c.Kafka().Ping(ctx); err != nil {
		t.Fatal(err)
	}
	if got := <-name; got != "chronikctl" {
		t.Errorf("software name %q", got)
	}
}

// Brokers refuse an ApiVersions request without the software's name and version, and count that as an error.
func TestEveryVersionsRequestNamesTheSoftware(t *testing.T) {
	cl, c := newCluster(t)
	cl.ControlKey(int16(kmsg.ApiVersions), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if r := req.(*kmsg.ApiVersionsRequest); r.ClientSoftwareName == "" || r.ClientSoftwareVersion == "" {
			t.Errorf("request %+v", r)
		}
		return nil, nil, false
	})
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, err := c.Status(ctx); err != nil {
		t.Fatal(err)
	}
}

// Without the permission to describe the cluster, problems are invisible, which must not look like health.
func TestStatusNeedsPermission(t *testing.T) {
	cl, c := newCluster(t)
	cl.ControlKey(int16(kmsg.DescribeLogDirs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return resp, nil, true
	})
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if s, err := c.Status(ctx); err == nil || Code(err) != cli.ExitDenied {
		t.Errorf("got %+v, %v", s, err)
	}
}

func TestStatusKeepsARowForANodeThatIsAway(t *testing.T) {
	cl, c := newCluster(t, kfake.SeedTopics(3, "orders"))
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	s, err := c.Status(ctx)
	if err != nil || s.State != health.Healthy || len(s.Nodes) != 3 || s.Counts.Partitions != 3 {
		t.Fatalf("%+v, %v", s, err)
	}
	// Node 0 closes the connection for each request that is sent to it directly.
	cl.ControlKey(int16(kmsg.ApiVersions), func(kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if cl.CurrentNode() == 0 {
			return nil, errors.New("gone"), true
		}
		return nil, nil, false
	})
	other, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs()[1:2]})
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	s, err = other.Status(ctx)
	if err != nil || len(s.Nodes) != 3 {
		t.Fatalf("%+v, %v", s, err)
	}
	if s.Nodes[0].State != health.Unreachable || s.State == health.Healthy {
		t.Errorf("node 0 is %s, the cluster %s", s.Nodes[0].State, s.State)
	}
}

// TestLogBounds checks that the bounds come from the leader of the log, and that ctx limits the wait for a silent one.
func TestLogBounds(t *testing.T) { synctest.Test(t, testLogBounds) }

func testLogBounds(t *testing.T) {
	network := &memory{}
	cl, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(1, MetadataTopic), kfake.ListenFn(network.listen))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	c, err := OpenTarget("chronikctl", Target{Bootstrap: cl.ListenAddrs(), Dial: network.dial})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := cl.MoveTopicPartition(MetadataTopic, 0, 2); err != nil {
		t.Fatal(err)
	}
	if err := c.Kafka().ProduceSync(t.Context(), &kgo.Record{Topic: MetadataTopic, Value: []byte("x")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	if start, end, err := c.LogBounds(t.Context()); start != 0 || end != 1 || err != nil {
		t.Errorf("%d to %d, %v", start, end, err)
	}
	silent := network.silent(t)
	c.nodes.learn(2, silent.Addr().String())
	answers := 0
	cl.ControlKey(int16(kmsg.Metadata), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		topic, p := kmsg.NewMetadataResponseTopic(), kmsg.NewMetadataResponseTopicPartition()
		topic.Topic, p.Leader = kmsg.StringPtr(MetadataTopic), 2
		if answers++; answers <= 2 {
			p.Leader = -1 // during an election
		}
		topic.Partitions = append(topic.Partitions, p)
		resp := kreq.ResponseKind().(*kmsg.MetadataResponse)
		resp.Topics = append(resp.Topics, topic)
		return resp, nil, true
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
	defer cancel()
	begin := time.Now()
	_, _, err = c.LogBounds(ctx)
	if took := time.Since(begin); cli.ExitCode(err) != cli.ExitUnreachable || took > 2*time.Second || answers < 3 {
		t.Errorf("%v after %s and %d answers", err, took, answers)
	}
}

func TestMetadataLogOfAClusterWithoutOne(t *testing.T) {
	_, c := newCluster(t)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if _, _, err := c.LogBounds(ctx); !errors.Is(err, ErrNoMetadataLog) {
		t.Errorf("got %v", err)
	}
}

func TestExplain(t *testing.T) {
	for _, c := range []struct {
		err  error
		code int
		says string
	}{
		{kerr.TopicAuthorizationFailed, cli.ExitDenied, "TOPIC_AUTHORIZATION_FAILED"},
		{context.DeadlineExceeded, cli.ExitUnreachable, "did not answer in time"},
		{io.EOF, cli.ExitUnreachable, "has too many connections"}, // a node at its limit closes new ones
		{kerr.TopicAlreadyExists, cli.ExitFailed, "TOPIC_ALREADY_EXISTS"},
		{kerr.RequestTimedOut, cli.ExitUnreachable, "REQUEST_TIMED_OUT"},
		{context.Canceled, cli.ExitInterrupted, ""},
	} {
		err := Explain("do it", c.err)
		if cli.ExitCode(err) != c.code || !strings.Contains(err.Error(), c.says) || !strings.HasPrefix(err.Error(), "do it: ") {
			t.Errorf("%v: code %d, %q", c.err, cli.ExitCode(err), err)
		}
	}
}
