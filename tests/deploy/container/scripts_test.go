//go:build linux

package container

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// installScripts returns a directory with the image's scripts, which use it in place of /run/kafka and /etc/kafka. Its chronik-server prints
// its process id, arguments and settings.
func installScripts(t *testing.T) string {
	dir := t.TempDir()
	files := map[string]string{"bash-config": "", "configure": "", "ensure": "", "busybox": "#!/bin/sh\necho busybox \"$@\"\n",
		"chronik-server": "#!/bin/sh\necho \"pid $$: $*\" $KAFKA_X\n[ ! -e server.properties ] || cat server.properties\n"}
	for _, name := range []string{"entrypoint", "kafka-server-start", "launch", "run", "nc", "timeout"} {
		text, err := os.ReadFile("../../../deploy/container/scripts/" + name + ".sh")
		if err != nil {
			t.Fatal(err)
		}
		files[name] = strings.NewReplacer("=/run/kafka/", "=./", "=/etc/kafka/", "=./").Replace(string(text))
	}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestScripts(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	// NODE stands for a node that has replaced the first shell, and so gets its signals.
	for _, c := range []struct {
		script string
		code   int
		want   string
	}{
		{"exec entrypoint start --http off", 0, "NODE start --http off\n"},
		{"exec entrypoint --version", 0, "NODE --version\n"},
		{"exec entrypoint sh -c 'exec ./run'", 0, "NODE start\n"},
		{"exec entrypoint ./missing", 127, "missing"},
		{"exec env KAFKA_A-B.C=1 entrypoint env", 0, "KAFKA_A-B.C=1\n"},
		{"echo export KAFKA_X=hook >bash-config; exec ./run", 0, "NODE start hook\n"},
		{"echo exit 7 >ensure; exec ./run", 7, ""},
		{"echo a=1 >kafka.properties; exec launch", 0, "NODE start\na=1\n"},
		{`echo a=1 >f; exec kafka-server-start f --override a=2 '--override=b=\'`, 0, "NODE start\na=1\n\na=2\n\nb=\\\\\n"},
		{"echo a=1 >server.properties; launch && test ! -e server.properties", 0, "start"},
		{": >f; exec kafka-server-start f", 0, "kafka-server-start: warning: f has no settings\nNODE start\n"},
		{"echo ' # a=1' >f; exec kafka-server-start f --override a=2", 0, "warning: f has no settings"},
		{"printf '#\\n a=1' >f; ! kafka-server-start f 2>&1 | grep warning", 0, ""},
		{"kafka-server-start missing.properties", 2, "mount the file"},
		{"kafka-server-start --override", 2, "SETTING=VALUE"},
		{"nc -z 127.0.0.1 " + port, 0, ""},
		{"nc 127.0.0.1 " + port + " -vzw 60", 0, "succeeded"},
		{"nc -z 127.0.0.1 0", 1, ""},
		{"nc -zu 127.0.0.1 " + port, 2, "usage"},
		{"nc -l -p 1", 0, "busybox nc -l -p 1"},
		{"echo in | timeout 60 sh -c 'cat; exit 3'", 3, "in\n"},
		{"timeout 0.01 sleep 60", 124, ""},
	} {
		dir := installScripts(t)
		cmd := exec.Command("bash", "-c", c.script)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":/usr/bin:/bin"}
		out, err := cmd.CombinedOutput()
		if cmd.Process == nil {
			t.Fatal(err)
		}
		want := strings.Replace(c.want, "NODE", fmt.Sprintf("pid %d:", cmd.Process.Pid), 1)
		if code := cmd.ProcessState.ExitCode(); code != c.code || !strings.Contains(string(out), want) {
			t.Errorf("%s exits with %d, want %d and %q:\n%s", c.script, code, c.code, want, out)
		}
	}
}
