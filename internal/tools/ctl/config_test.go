package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestConfigs(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders", "payments", "log-a", "log-b"))
	set := sh.run(t, "config", "set", "orders", "retention.ms=14d", "max.message.bytes=2MiB")
	ctltest.Golden(t, "config-set-table", set.out)
	if set.code != 0 || set.err != "undo: chronikctl config unset orders retention.ms max.message.bytes\n" {
		t.Errorf("%+v", set)
	}
	for _, f := range []string{"table", "wide", "json", "jsonl", "csv", "name"} {
		ctltest.Golden(t, "config-get-"+f, sh.run(t, "config", "get", "orders,payments", "retention.*", "-o", f).out)
	}
	ctltest.Golden(t, "config-get-changed", sh.run(t, "config", "get", "orders").out)
	for _, f := range []string{"table", "json"} {
		r := sh.run(t, "config", "diff", "orders", "payments", "-o", f)
		if r.code != cli.ExitNo {
			t.Errorf("%+v", r)
		}
		ctltest.Golden(t, "config-diff-"+f, r.out)
	}
	ctltest.Golden(t, "config-diff-defaults", sh.run(t, "config", "diff", "orders").out)
	if r := sh.run(t, "config", "diff", "log-a", "log-b"); r.code != 0 || r.out != "nothing differs\n" {
		t.Errorf("%+v", r)
	}

	ctltest.Golden(t, "config-set-json", sh.run(t, "config", "set", "log-*", "retention.ms=1h", "--dry-run", "-o", "json").out)
	asked := sh
	asked.tty, asked.in = true, "y\n"
	if r := asked.run(t, "config", "set", "log-*", "retention.ms=1h"); r.code != cli.ExitDeclined || !strings.Contains(r.err, "will be deleted\nChange retention.ms?\nType c-test to continue") {
		t.Errorf("%+v", r)
	}
	if r := asked.run(t, "config", "set", "log-*", "retention.ms=30d"); r.code != 0 || strings.Count(r.out, "● changed") != 2 || !strings.Contains(r.err, "Change the settings of 2 resources? [y/N]") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "config", "set", "orders", "retention.ms=13d"); r.code != cli.ExitUsage || !strings.Contains(r.err, "--yes") || r.out != "" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "config", "unset", "orders", "max.message.bytes"); r.code != 0 || r.err != "undo: chronikctl config set orders max.message.bytes=2097152\n" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "config", "set", "cluster", "log.retention.ms=30d"); r.code != 0 {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "config", "get", "cluster"); r.code != 0 || !strings.Contains(r.out, "log.retention.ms") {
		t.Errorf("%+v", r)
	}
}

func TestConfigErrors(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	for _, c := range []struct {
		args string
		code int
		want string
	}{
		{"get ordres", 1, "did you mean orders?"},
		{"get orders retenton.ms", 1, "did you mean retention.ms?"},
		{"get acl/x", 2, "is not a resource"},
		{"get node/x", 2, "is not a node id"},
		{"get 'x*'", 1, "no topic matches"},
		{"set orders retention.ms", 2, "next: chronikctl config unset orders retention.ms"},
		{"set orders retentio.ms=1", 1, "did you mean retention.ms?"},
		{"set cluster log.retenton.ms=1", 1, "did you mean log.retention.ms?"},
		{"unset orders retention.ms=1", 2, "takes names"},
		{"diff orders,orders orders", 2, "compares two"},
		{"explain retnetion.ms", 1, "next: chronikctl config explain retention.ms"},
		{"explain write_once", 1, "next: chronik-server config check"},
	} {
		if r := sh.run(t, append([]string{"config"}, strings.Fields(strings.ReplaceAll(c.args, "'", ""))...)...); r.code != c.code || !strings.Contains(r.err, c.want) || r.out != "" {
			t.Errorf("%s: %+v, want %d and %q", c.args, r, c.code, c.want)
		}
	}
}

func TestConfigExplainNeedsNoCluster(t *testing.T) {
	sh := shell{addrs: []string{"127.0.0.1:1"}}
	ctltest.Golden(t, "config-explain-table", sh.run(t, "config", "explain", "retention.ms", "max.connections").out)
	ctltest.Golden(t, "config-explain-json", sh.run(t, "config", "explain", "retention.ms", "-o", "json").out)
	if r := sh.run(t, "config", "explain"); r.code != 0 || strings.Count(r.out, "\n") < 80 {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "__complete", "config", "set", "orders", "retention.m"); !strings.HasPrefix(r.out, "retention.ms=\n") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "__complete", "config", "get", "node/1", "num."); !strings.HasPrefix(r.out, "num.partitions\n") {
		t.Errorf("%+v", r)
	}
}

// A retention is shorter if it is below that of the config files, even if it is above the default.
func TestRetentionBelowTheConfigFileAsks(t *testing.T) {
	cl, sh := newShell(t)
	cl.ControlKey(int16(kmsg.DescribeConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		asked := req.(*kmsg.DescribeConfigsRequest).Resources[0]
		r := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
		if asked.ResourceName != "" {
			r.Configs = []kmsg.DescribeConfigsResponseResourceConfig{{Name: "log.retention.ms", Source: kmsg.ConfigSourceDefaultConfig,
				ConfigSynonyms: []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{
					{Name: "log.retention.hours", Value: kmsg.StringPtr("720"), Source: kmsg.ConfigSourceStaticBrokerConfig}}}}
		}
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = append(resp.Resources, r)
		return resp, nil, true
	})
	for _, resource := range []string{"cluster", "node/0"} {
		if r := sh.run(t, "config", "set", resource, "log.retention.ms=14d"); r.code != cli.ExitUsage || !strings.Contains(r.err, "will be deleted") {
			t.Errorf("%s, shorter: %+v", resource, r)
		}
		if r := sh.run(t, "config", "set", resource, "log.retention.ms=31d"); r.code != 0 {
			t.Errorf("%s, longer: %+v", resource, r)
		}
	}
}

func TestRollbackIsOnlySuggestedWithAHistory(t *testing.T) {
	for topic, want := range map[string]bool{metaclient.MetadataTopic: true, "other": false} {
		_, sh := newShell(t, kfake.SeedTopics(1, "a", "b", topic))
		if r := sh.run(t, "config", "set", "a,b", "retention.ms=30d", "--yes"); r.code != 0 || strings.Contains(r.err, "rollback") != want {
			t.Errorf("with topic %s: %+v", topic, r)
		}
	}
}
