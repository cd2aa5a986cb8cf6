package ctl

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestDoctor(t *testing.T) {
	sh, c := newGroups(t)
	for _, f := range []string{"table", "json"} {
		r := sh.run(t, "doctor", "-o", f)
		if r.code != 0 {
			t.Errorf("%+v", r)
		}
		ctltest.Golden(t, "doctor-"+f, r.out)
	}
	before := kadm.Offsets{}
	before.AddOffset("orders", 0, 6, -1)
	if _, err := c.Admin().DeleteRecords(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	if r := sh.run(t, "config", "set", "orders", "retention.ms=4m", "--yes"); r.code != 0 { // the next record is almost as old
		t.Fatal(r)
	}
	r := sh.run(t, "doctor")
	if r.code != cli.ExitNo {
		t.Errorf("%+v", r)
	}
	ctltest.Golden(t, "doctor-problems", r.out)
	if r := (shell{addrs: []string{"127.0.0.1:1"}}).run(t, "doctor", "-o", "json"); r.code != cli.ExitUnreachable || !strings.Contains(r.out, "cluster-unreachable") {
		t.Errorf("%+v", r)
	}
}

// TestBundleHasNoSecrets puts secrets wherever the command reads, and looks for them in the bundle.
func TestBundleHasNoSecrets(t *testing.T) {
	secrets := []string{"hunter2-client", "hunter2-broker", "hunter2-marked", "hunter2-record", "hunter2-event"}
	cl, sh := newShell(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "anna", secrets[0]), kfake.SeedTopics(1, "orders", metaclient.MetadataTopic))
	login := []string{"-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=anna", "-X", "sasl.password=" + secrets[0]}
	sh.in = secrets[3] + "\n"
	if r := sh.run(t, append(login, "produce", "orders")...); r.code != 0 {
		t.Fatal(r)
	}
	sh.in = `{"type":"ConfigChanged","v":1,"set":{"x":"` + secrets[4] + `"}}` + "\n"
	if r := sh.run(t, append(login, "produce", metaclient.MetadataTopic, "-k", "config/broker/", "-H", "type=event")...); r.code != 0 {
		t.Fatal(r)
	}
	cl.ControlKey(int16(kmsg.DescribeConfigs), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		req := kreq.(*kmsg.DescribeConfigsRequest)
		resp := req.ResponseKind().(*kmsg.DescribeConfigsResponse)
		for _, r := range req.Resources {
			res := kmsg.NewDescribeConfigsResponseResource()
			res.ResourceType, res.ResourceName = r.ResourceType, r.ResourceName
			for i, name := range []string{"ssl.keystore.password", "marked.by.broker", "harmless"} {
				cfg := kmsg.NewDescribeConfigsResponseResourceConfig()
				value := append(secrets[1:3:3], "harmless-value")[i]
				cfg.Name, cfg.Value, cfg.Source, cfg.IsSensitive = name, &value, kmsg.ConfigSourceStaticBrokerConfig, i == 1
				res.Configs = append(res.Configs, cfg)
			}
			resp.Resources = append(resp.Resources, res)
		}
		return resp, nil, true
	})
	path := filepath.Join(t.TempDir(), "report.tar.gz")
	sh.in = ""
	if r := sh.run(t, append(login, "doctor", "--bundle", path)...); r.code != 0 && r.code != cli.ExitNo {
		t.Fatal(r)
	}
	files := unpack(t, path)
	for _, name := range []string{"doctor", "client", "status", "partitions", "groups", "settings", "topics", "metadata"} {
		text := files["chronik-report/"+name+".json"]
		if !json.Valid([]byte(text)) || len(text) < 10 && name != "groups" {
			t.Errorf("%s.json: %q", name, text)
		}
		for _, s := range secrets {
			if strings.Contains(text, s) {
				t.Errorf("%s.json has the secret %s", name, s)
			}
		}
	}
	if !strings.Contains(files["chronik-report/settings.json"], "harmless-value") || !strings.Contains(files["chronik-report/metadata.json"], "config/broker/") {
		t.Error("the bundle lacks what is not secret")
	}
	if r := sh.run(t, append(login, "doctor", "--bundle", path)...); r.code != cli.ExitFailed || !strings.Contains(r.err, "exists") {
		t.Errorf("%+v", r)
	}
}

func unpack(t *testing.T, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for in := tar.NewReader(zip); ; {
		head, err := in.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(in)
		if err != nil {
			t.Fatal(err)
		}
		files[head.Name] = string(text)
	}
}
