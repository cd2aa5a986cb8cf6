package lint

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/chronik-io/chronik"

// layers lists the folders of internal/, lowest first. A package may import every package of an earlier layer.
var layers = []string{"leaves", "storage", "meta", "security", "cluster", "coordinator", "remote", "server", "tools", "testkit"}

// leaves are the packages directly in internal/, which form the lowest layer.
var leaves = []string{"budget", "chronikapi", "clock", "config", "pause", "platform", "shellword", "textfile", "uuid", "version"}

// siblings lists the arrows allowed inside a layer.
var siblings = map[string][]string{
	"clock":  {"chronikapi", "pause"},
	"config": {"pause", "textfile"},

	"readcache": {"offheap", "recordbatch"},
	"wal":       {"offheap", "vfs"},
	"segment":   {"recordbatch", "vfs"},
	"partition": {"recordbatch", "segment", "vfs", "wal"},

	"metalog": {"metadata"},
	"datadir": {"metadata", "metalog"},
	"outline": {"metadata"},
	"survey":  {"metadata"},

	"authn":       {"certs"},
	"clientlogin": {"certs", "keystore"},

	"founding":         {"peer"},
	"controller":       {"controllerloop", "membership", "placement"},
	"admission":        {"controller", "founding", "membership", "peer"},
	"recovery":         {"controller", "founding", "membership"},
	"replica":          {"peer"},
	"session":          {"controller"},
	"controllerclient": {"controller", "ordering", "peer", "session"},
	"broker":           {"controller", "controllerclient", "membership", "peer", "replica", "session"},

	"group": {"share", "statelog"},
	"txn":   {"group", "statelog"},
	"share": {"statelog"},

	"tier":   {"objstore"},
	"backup": {"objstore", "tier"},
	"copies": {"backup", "mirror", "objstore", "tier"},

	"kafkaserver": {"clientload", "logging", "resources", "transport", "wire"},
	"monitoring":  {"kafkaserver", "logging", "resources"},
	"node":        {"findings", "kafkaserver", "logging", "monitoring", "resources"},

	"ctl":         {"cli", "health", "metaclient", "mirrorcheck", "registry"},
	"registry":    {"cli"},
	"bench":       {"cli", "health", "metaclient"},
	"top":         {"cli", "health", "metaclient", "registry"},
	"metaclient":  {"cli", "health"},
	"health":      {"cli"},
	"mirrorcheck": {"cli", "health", "metaclient"},
	"selfcheck":   {"cli", "health", "metaclient"},

	"sim":         {"mutation", "rounds"},
	"testcluster": {"poll", "prerequisite"},
	"realkafka":   {"poll", "testcluster"},
	"reals3":      {"poll", "prerequisite", "testcluster", "teststore"},
	"guide":       {"prerequisite", "testcluster"},
}

// notForTools lists what the tools must not reach into: they speak Kafka's protocol and share only pure packages. The exceptions are for the
// directory of a node that does not run, which no protocol can reach: datadir reads it, and recovery changes it.
var notForTools = []string{"wal", "segment", "partition", "metalog", "membership", "controller", "session", "controllerclient", "controllerloop", "ordering", "replica", "broker", "admission", "peer", "founding", "statelog", "group", "txn", "kafkaserver", "transport", "wire", "monitoring", "findings", "resources", "node"}

// libraries lists which packages may import a library directly. A trailing slash is a prefix.
var libraries = []struct {
	library string
	allowed []string
}{
	{"github.com/spf13/cobra", []string{"internal/tools/cli", "internal/tools/ctl", "internal/config", "internal/tools/bench", "internal/tools/top", "cmd/"}},
	{"github.com/spf13/viper", []string{"internal/tools/cli", "internal/tools/ctl", "internal/config", "cmd/"}},
	{"charm.land/", []string{"internal/tools/top"}},
	{"github.com/go-zookeeper/zk", []string{"internal/config/rendezvous"}},
	{"github.com/hashicorp/raft", []string{"internal/cluster/membership"}},
	{"github.com/coreos/go-oidc/v3", []string{"internal/security/authn"}},
	{"github.com/magiconair/properties", []string{"internal/security/clientconfig"}},
	{"github.com/pavlo-v-chernykh/keystore-go/v4", []string{"internal/security/keystore"}},
	{"github.com/youmark/pkcs8", []string{"internal/security/keystore"}},
	{"software.sslmate.com/src/go-pkcs12", []string{"internal/security/keystore"}},
	{"github.com/aws/", []string{"internal/security/clientlogin"}},
	{"golang.org/x/oauth2", []string{"internal/security/clientlogin"}},
	{"github.com/twmb/franz-go/pkg/sr", []string{"internal/tools/registry"}},
	{"github.com/twmb/avro", []string{"internal/tools/registry"}},
	{"github.com/bufbuild/protocompile", []string{"internal/tools/registry"}},
	{"github.com/minio/minio-go/v7", []string{"internal/remote/objstore", "internal/testkit/reals3"}},
	{"go.etcd.io/bbolt", []string{"internal/cluster/membership"}},
	{"github.com/twmb/franz-go/pkg/kgo", []string{"chroniktest", "internal/testkit/realkafka", "internal/remote/mirror/source", "internal/tools/metaclient", "internal/tools/ctl", "internal/tools/bench", "internal/tools/top", "internal/testkit/testcluster", "tests/"}},
	{"github.com/twmb/franz-go/pkg/kadm", []string{"chroniktest", "internal/testkit/realkafka", "internal/tools/metaclient", "internal/tools/mirrorcheck", "internal/tools/ctl", "internal/tools/bench", "internal/tools/top", "internal/testkit/testcluster", "tests/"}},
	{"github.com/twmb/franz-go/pkg/kmsg", []string{"internal/chronikapi", "internal/server/kafkaserver", "internal/server/wire", "internal/coordinator/group", "internal/coordinator/txn", "internal/remote/mirror/source", "internal/server/monitoring", "internal/tools/metaclient", "internal/tools/mirrorcheck", "internal/tools/ctl", "internal/tools/bench", "internal/tools/top", "internal/testkit/testcluster", "tests/"}},
	{"github.com/twmb/franz-go/pkg/kerr", []string{"internal/remote/mirror/source", "internal/server/kafkaserver", "internal/tools/metaclient", "internal/tools/mirrorcheck", "internal/tools/cli", "internal/tools/ctl", "internal/tools/bench", "internal/tools/top", "internal/testkit/testcluster", "tests/"}},
}

type goPackage struct {
	ImportPath string
	Doc        string
	Dir        string
	GoFiles    []string
	Imports    []string
}

// listPackages returns every package of the module as `go list` sees it.
func listPackages(t *testing.T) []goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Doc,Dir,GoFiles,Imports", module+"/...")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var all []goPackage
	for dec := json.NewDecoder(out); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("go list: %v", err)
	}
	if len(all) < 5 {
		t.Fatalf("go list found only %d packages: the rules below would hold for nothing", len(all))
	}
	return all
}

// place returns the layer of an import path below internal/, and the package's first folder name in that layer.
func place(path string) (layer int, name string) {
	rest, ok := strings.CutPrefix(path, module+"/internal/")
	if !ok {
		return -1, ""
	}
	folder, rest, _ := strings.Cut(rest, "/")
	if slices.Contains(leaves, folder) {
		return 0, folder
	}
	if name, _, _ = strings.Cut(rest, "/"); name == "" {
		return -1, folder
	}
	return slices.Index(layers, folder), name
}

func TestImportsPointTowardsTheLeaves(t *testing.T) {
	tools := slices.Index(layers, "tools")
	for _, p := range listPackages(t) {
		from, name := place(p.ImportPath)
		if name == "" {
			continue
		}
		if from < 0 {
			t.Errorf("%s stands in no layer: move it into the folder of one", p.ImportPath)
			continue
		}
		for _, imp := range p.Imports {
			to, target := place(imp)
			switch {
			case target == "" || target == name:
			case to < 0:
				t.Errorf("%s imports %s, which stands in no layer", p.ImportPath, imp)
			case to > from, to == from && !slices.Contains(siblings[name], target):
				t.Errorf("%s (%s) must not import %s (%s)", p.ImportPath, layers[from], imp, layers[to])
			case from == tools && slices.Contains(notForTools, target):
				t.Errorf("%s is a tool and must not import %s", p.ImportPath, imp)
			}
		}
	}
}

// TestToolsOnlyReadDirectories checks that no tool writes to the data directory of a node.
func TestToolsOnlyReadDirectories(t *testing.T) {
	writes := regexp.MustCompile(`\bdatadir\.(Lock|Open|Assign)\(`)
	for _, p := range listPackages(t) {
		if from, _ := place(p.ImportPath); from < 0 || layers[from] != "tools" {
			continue
		}
		for _, file := range p.GoFiles {
			text, err := os.ReadFile(filepath.Join(p.Dir, file))
			if err != nil {
				t.Fatal(err)
			}
			if call := writes.Find(text); call != nil {
				t.Errorf("%s/%s is part of a tool and must not call %s)", p.ImportPath, file, call)
			}
		}
	}
}

func TestLibrariesStayInTheirPackages(t *testing.T) {
	for _, p := range listPackages(t) {
		own := strings.TrimPrefix(p.ImportPath, module+"/")
		for _, imp := range p.Imports {
			for _, l := range libraries {
				if imp != l.library && !strings.HasPrefix(imp, strings.TrimSuffix(l.library, "/")+"/") {
					continue
				}
				ok := slices.ContainsFunc(l.allowed, func(a string) bool {
					return own == a || strings.HasPrefix(own, strings.TrimSuffix(a, "/")+"/")
				})
				if !ok {
					t.Errorf("%s must not import %s (allowed: %s)", p.ImportPath, imp, strings.Join(l.allowed, ", "))
				}
			}
		}
	}
}

func TestServerDoesNotLinkRecordDecoders(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", module+"/cmd/chronik-server").Output()
	if err != nil || slices.Contains(strings.Fields(string(out)), module+"/internal/tools/registry") {
		t.Errorf("chronik-server must not import internal/tools/registry, which adds megabytes (go list: %v)", err)
	}
}

func TestEveryPackageSaysWhyItExists(t *testing.T) {
	for _, p := range listPackages(t) {
		if len(p.GoFiles) > 0 && len(p.Doc) < 20 {
			t.Errorf("%s has no package comment (why, invariants, ownership, files)", p.ImportPath)
		}
	}
}
