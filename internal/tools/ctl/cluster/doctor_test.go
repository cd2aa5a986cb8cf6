package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func TestDoctorChecks(t *testing.T) {
	node := func(id int32, address, version string, free int64) health.Node {
		return health.Node{ID: id, Address: address, Version: version, FreeBytes: free, TotalBytes: 100}
	}
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: []string{"10.0.0.1:9092"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	x := &examination{app: &cli.App{Env: &cli.Env{ConfigDir: t.TempDir()}}, cluster: c, status: &health.Status{
		Nodes: []health.Node{node(1, "127.0.0.1:9092", "1.4.0", 10), node(2, "10.0.0.2:9092", "1.5.0", 90)},
		Partitions: []health.Partition{{Topic: "t", Replicas: []int32{2, 1}, Live: []int32{1, 2}, Leader: 1},
			{Topic: "__consumer_offsets", Replicas: []int32{1}, Live: []int32{1}, Leader: 1}}}}
	text := "[profiles.x]\nbootstrap = [\"h\"]\n[profiles.x.settings]\n\"sasl.password\" = \"hunter2\"\n"
	if err := os.WriteFile(filepath.Join(x.app.ConfigDir, "profiles.toml"), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, d := range x.diagnose().Checks {
		got[d.Check] = d.Result + " " + strings.Join(d.Evidence, "; ")
		if (d.Result == checkProblem || d.Result == checkNote) && d.Next == "" {
			t.Errorf("%s does not say what to do", d.Check)
		}
	}
	for code, want := range map[string]string{
		"address-loopback": "problem node 1 tells clients to connect to 127.0.0.1:9092", "versions-mixed": "note version 1.4.0: nodes 1; version 1.5.0: nodes 2",
		"disk-low": "problem node 1 has 10 B of 100 B free", "leaders-unbalanced": "note node 2 does not lead 1 partition that prefer it",
		"offsets-topic-replicas": "problem __consumer_offsets has partitions with 1 replica", "group-retention-risk": "skipped", "profile-readable": "problem ",
	} {
		if !strings.HasPrefix(got[code], want) || strings.Contains(got[code], "hunter2") {
			t.Errorf("%s: %q, want %q", code, got[code], want)
		}
	}
}

// TestDocumentListsTheChecks checks that scripts can look up each code.
func TestDocumentListsTheChecks(t *testing.T) {
	doc, err := os.ReadFile("../../../../docs/reference/findings.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range doctorChecks {
		if !strings.Contains(string(doc), "`"+c.code+"`") {
			t.Errorf("docs/reference/findings.md does not describe %s", c.code)
		}
	}
}

func TestShareStateNeedsReplicasToo(t *testing.T) {
	x := &examination{status: &health.Status{Nodes: make([]health.Node, 3),
		Partitions: []health.Partition{{Topic: "__consumer_offsets", Replicas: []int32{1, 2, 3}}, {Topic: "__share_group_state", Replicas: []int32{1}}}}}
	if d := checkOffsetsTopic(x); d.Result != checkProblem || d.Next != "chronikctl topic alter __share_group_state -r 3" {
		t.Errorf("%+v", d)
	}
}

func TestSpeedups(t *testing.T) {
	for info, want := range map[*chronikapi.NodeInfoResponse]string{
		nil:                                  "skipped",
		{}:                                   "skipped", // an earlier release
		{MirrorSpeedup: 1, StoreSpeedup: 1}:  "ok",
		{MirrorSpeedup: 20, StoreSpeedup: 1}: "problem node 2 runs with CHRONIK_TEST_MIRROR_SPEEDUP=20",
		{MirrorSpeedup: 1, StoreSpeedup: 5}:  "problem node 2 runs with CHRONIK_TEST_STORE_SPEEDUP=5",
	} {
		d := checkSpeedups(&examination{status: &health.Status{Nodes: []health.Node{{ID: 2, Info: info}}}})
		if got := d.Result + " " + strings.Join(d.Evidence, "; "); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
