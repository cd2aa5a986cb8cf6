package mirror

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// A source with TLS, SCRAM and few rights. The password changes while the mirror runs, and shows up nowhere (X16).
func TestLoginToASecuredSource(t *testing.T) {
	t.Parallel()
	const secret = "Passw0rd-of-the-mirror"
	logins, tls, now := t.TempDir(), t.TempDir(), time.Now()
	here := startChronik(t, 1, fmt.Sprintf("mirrors_dir = %q\nlog_level = \"debug\"\n", logins))
	ca, err := certs.CreateAuthority(tls, now)
	here.must(err)
	node, err := certs.CreateNode(tls, 1, []string{"127.0.0.1"}, 1, now)
	here.must(err)
	source := testcluster.Start(t, testcluster.Options{Config: fmt.Sprintf("[tls]\nca = %q\ncert = %q\nkey = %q\n", ca.Cert, node.Cert, node.Key)})

	var seen bytes.Buffer // all that must not have the secret
	ctl := func(address, password, line string) (string, error) {
		cmd := exec.CommandContext(here.ctx(), testcluster.Tool(t, "chronikctl"), append([]string{"-b", address}, strings.Fields(line)...)...)
		cmd.Env, cmd.Stdin = []string{"HOME=" + tls, "CHRONIK_NEW_PASSWORD=" + password}, strings.NewReader("record\n")
		out, err := cmd.CombinedOutput()
		seen.Write(out)
		return string(out), err
	}
	onSource := func(password, line string) {
		t.Helper()
		if out, err := ctl("unix:"+source.Dir+"/admin.sock", password, line); err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
	}
	expect := func(line, text string) {
		t.Helper()
		here.eventually(line, func() error {
			if out, err := ctl(here.seeds[0], "", line); !strings.Contains(out, text) {
				return fmt.Errorf("want %q (%v):\n%s", text, err, out)
			}
			return nil
		})
	}
	login := func(password string) {
		here.must(os.WriteFile(filepath.Join(logins, "m.properties"), fmt.Appendf(nil, "bootstrap.servers=%s\nsecurity.protocol=SASL_SSL\n"+
			"ssl.truststore.location=%s\nsasl.mechanism=SCRAM-SHA-512\nsasl.username=mirror\nsasl.password=%s\n", source.Kafka, ca.Cert, password), 0o600))
	}

	onSource(secret+"1", "user create mirror")
	onSource("", "produce orders --create")
	expect("mirror create --name m --from "+source.Kafka, "requires TLS")
	login(secret + "0")
	expect("mirror create --name m", "refused the login")
	login(secret + "1")
	expect("mirror create --name m --from 127.0.0.1:1", "leave out --from")
	expect("mirror create --name m", "Describe on the cluster")
	for _, right := range []string{"read,describe-configs *", "describe group/*", "describe cluster"} {
		onSource("", "acl create mirror "+right)
	}
	expect("mirror create --name m", "1 topic")
	expect("consume orders -o :end", "record")

	login(secret + `2\u12`)
	expect("mirror status", "cannot use "+logins)
	onSource(secret+"2", "user passwd mirror")
	login(secret + "2")
	source.Kill() // so that no connection of the old password is left
	source.Restart()
	onSource("", "produce orders")
	expect("consume orders -o :end", "record\nrecord")

	bundle := filepath.Join(t.TempDir(), "bundle.tar.gz")
	expect("doctor --bundle "+bundle, "bundle.tar.gz")
	expect("mirror status -o json", source.Kafka)
	packed, err := os.ReadFile(bundle)
	here.must(err)
	unpacked, err := gzip.NewReader(bytes.NewReader(packed))
	here.must(err)
	_, err = io.Copy(&seen, unpacked)
	here.must(err)
	_, metrics, err := here.nodes[0].Get("/metrics")
	here.must(err)
	here.must(here.nodes[0].Stop())
	if text := seen.String() + metrics + here.nodes[0].Log(); strings.Contains(text, secret) {
		t.Errorf("the password is in the output, the bundle, the metrics or the log:\n%s", text)
	}
	stored := false
	here.must(filepath.WalkDir(here.nodes[0].Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := os.ReadFile(path)
		if stored = stored || bytes.Contains(data, []byte(source.Kafka)); bytes.Contains(data, []byte(secret)) {
			t.Errorf("the password is in %s", path)
		}
		return err
	}))
	if !stored {
		t.Error("no file has the source's address, so the search for the password shows nothing")
	}
}
