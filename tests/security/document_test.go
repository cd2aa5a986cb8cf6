package security

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

var block = regexp.MustCompile("(?s)```(sh|toml)\n(.*?)```")

// section returns a section of the guides or the reference on security.
func section(t *testing.T, title string) string {
	t.Helper()
	for _, page := range []string{"../../docs/security.md", "../../docs/certificates.md", "../../docs/reference/security.md"} {
		b, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for s := range strings.SplitSeq(string(b), "\n## ") {
			if strings.HasPrefix(s, title+"\n") {
				return s
			}
		}
	}
	t.Fatalf("the document has no section %s", title)
	return ""
}

// TestDocument types commands of docs/security.md. Only the port differs.
func TestDocument(t *testing.T) {
	t.Run("passwords", func(t *testing.T) {
		typeCommands(t, "```sh\nprintf 'a secret' > admin.secret\n```\n"+section(t, "One node with TLS")+section(t, "Users and passwords")+section(t, "Permissions")+
			section(t, "Renew certificates"), 16)
	})
	t.Run("certificates", func(t *testing.T) {
		create := block.FindString(section(t, "One node with TLS"))
		typeCommands(t, create+section(t, "Certificates of clients")+section(t, "Revoke certificates"), 8)
	})
}

// typeCommands executes the commands of a text, and writes its configuration of a node.
func typeCommands(t *testing.T, text string, least int) {
	t.Helper()
	address := testcluster.FreeAddress(t)
	dir := t.TempDir()
	env := append(os.Environ(), "PATH="+filepath.Dir(testcluster.Tool(t, "chronikctl"))+":"+os.Getenv("PATH"), "HOME="+dir, "XDG_CONFIG_HOME="+dir, "XDG_CACHE_HOME="+dir,
		"CHRONIK_NEW_PASSWORD=a secret", "CHRONIK_BIND_WAL=127.0.0.1:0", "CHRONIK_BIND_RAFT=127.0.0.1:0", "CHRONIK_HTTP=off")
	testcluster.Tool(t, "chronik-server")
	text = strings.ReplaceAll(text, "127.0.0.1:9092", address)
	commands := 0
	for _, m := range block.FindAllStringSubmatch(text, -1) {
		if m[1] == "toml" {
			if err := os.WriteFile(filepath.Join(dir, "node1.toml"), []byte(m[2]), 0o600); err != nil {
				t.Fatal(err)
			}
			continue
		}
		for line := range strings.Lines(m[2]) {
			commands++
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "chronik-server start") {
				serve(t, dir, env, line)
				continue
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			cmd := exec.CommandContext(ctx, "bash", "-c", line)
			cmd.Dir, cmd.Env = dir, env
			out, err := cmd.CombinedOutput()
			if cancel(); err != nil {
				t.Fatalf("%s: %v\n%s", line, err, out)
			}
			t.Logf("$ %s\n%s", line, out)
		}
	}
	if commands < least {
		t.Errorf("the document has only %d commands", commands)
	}
}

// serve starts a server and waits until it is ready.
func serve(t *testing.T, dir string, env []string, line string) {
	t.Helper()
	cmd := exec.Command("bash", "-c", "exec "+line)
	var log bytes.Buffer
	ready := make(chan struct{})
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.Stdout = dir, env, &log, firstWrite{ready}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Logf("log of the server:\n%s", log.String())
		}
	})
	select {
	case <-ready:
	case <-time.After(30 * time.Second):
		t.Fatal("the server is not ready")
	}
}

// firstWrite closes a channel at the first write.
type firstWrite struct{ done chan struct{} }

func (w firstWrite) Write(b []byte) (int, error) {
	select {
	case <-w.done:
	default:
		close(w.done)
	}
	return len(b), nil
}
