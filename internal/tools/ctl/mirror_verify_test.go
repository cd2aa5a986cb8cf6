package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

// mirrorOf returns a paused mirror of the topic orders, so that verify waits for nothing.
func mirrorOf(source *kfake.Cluster) *fakeMirrors {
	m := soundMirror("kafka1", mirrorTopic("orders", "paused", 0, 0))
	m.Bootstrap, m.SourceClusterID = source.ListenAddrs(), "c-source"
	return &fakeMirrors{mirrors: []chronikapi.MirrorStatus{m}}
}

func TestMirrorVerifyFindsWhatDiffersBesideRecords(t *testing.T) {
	source, there := newShell(t, kfake.ClusterID("c-source"), kfake.SeedTopics(1, "orders"))
	f := mirrorOf(source)
	_, sh := newChronikShell(t, f.answer, kfake.SeedTopics(1, "orders"))
	theirs, ours := clientOf(t, there), clientOf(t, sh)
	write := func(c *kgo.Client, value string) {
		if err := c.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value), Timestamp: testNow}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, s := range []shell{there, sh} {
		c := clientOf(t, s)
		write(c.Kafka(), "a")
		write(c.Kafka(), "b")
		commit(t, c, "billing", "orders", 1)
		allow(t, c, "anna", "read", "orders")
	}
	text := f.transcript(t, sh, "mirror verify")
	write(theirs.Kafka(), "c")
	text += f.transcript(t, sh, "mirror verify orders")
	write(ours.Kafka(), "x")
	commit(t, theirs, "billing", "orders", 2)
	commit(t, theirs, "shop", "orders", 2)
	allow(t, theirs, "ben", "read", "orders")
	for _, line := range []string{"config set orders retention.ms=1234567 --yes", "topic create users", "topic add-partitions orders -n 1 --yes", "acl create * write orders --deny"} {
		if r := there.run(t, strings.Fields(line)...); r.code != 0 {
			t.Fatalf("%s: %+v", line, r)
		}
	}
	text += f.transcript(t, sh, "mirror verify", "mirror verify orders -o csv")
	ctltest.Golden(t, "mirror-verify", text)
}

func TestMirrorVerifyIsNeverEqualForWhatItCannotRead(t *testing.T) {
	source := ctltest.NewCluster(t, kfake.ClusterID("c-source"), kfake.SeedTopics(1, "orders"))
	_, sh := newChronikShell(t, mirrorOf(source).answer, kfake.SeedTopics(1, "orders"))
	source.ControlKey(int16(kmsg.DescribeACLs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		return resp, nil, true
	})
	if r := sh.run(t, "mirror", "verify"); r.code != cli.ExitDenied || strings.Contains(r.out, "Equal") || !strings.Contains(r.out, "Not compared: on the source") {
		t.Errorf("%+v", r)
	}
	other := ctltest.NewCluster(t, kfake.ClusterID("c-other"), kfake.SeedTopics(1, "orders"))
	for address, want := range map[string]string{other.ListenAddrs()[0]: "is cluster c-other, but", sh.addrs[0]: "is this cluster itself"} {
		if r := sh.run(t, "mirror", "verify", "--from", address); r.code != cli.ExitFailed || r.out != "" || !strings.Contains(r.err, want) {
			t.Errorf("%+v", r)
		}
	}
}

func TestMirrorVerifySendsEachLoginOnlyToItsCluster(t *testing.T) {
	named := ctltest.NewCluster(t, kfake.ClusterID("c-source"), kfake.SeedTopics(1, "orders"))
	var logins atomic.Int32
	named.ControlKey(int16(kmsg.SASLHandshake), func(kmsg.Request) (kmsg.Response, error, bool) {
		logins.Add(1)
		return nil, nil, false
	})
	secured := func(user string) []kfake.Opt {
		return []kfake.Opt{kfake.EnableSASL(), kfake.Superuser("PLAIN", user, user+"-secret"), kfake.SeedTopics(1, "orders")}
	}
	source := ctltest.NewCluster(t, append(secured("reader"), kfake.ClusterID("c-source"))...)
	_, sh := newChronikShell(t, mirrorOf(named).answer, secured("root")...)
	const login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=reader\nsasl.password=reader-secret\n"
	for _, c := range []struct {
		file string
		code int
	}{{"", cli.ExitOK}, {login, cli.ExitUsage}, {login + "bootstrap.servers=" + source.ListenAddrs()[0], cli.ExitOK}} {
		args := strings.Fields("mirror verify -X sasl.mechanism=PLAIN -X sasl.username=root -X sasl.password=root-secret")
		if c.file != "" {
			path := filepath.Join(t.TempDir(), "source.properties")
			if err := os.WriteFile(path, []byte(c.file), 0o600); err != nil {
				t.Fatal(err)
			}
			args = append(args, "--source-config", path)
		}
		if r := sh.run(t, args...); r.code != c.code || logins.Load() > 0 || strings.Contains(r.out+r.err, "-secret") {
			t.Errorf("%d logins at the address that the cluster has named: %+v", logins.Load(), r)
		}
	}
}
