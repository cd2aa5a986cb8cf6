package top

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// --once prints the end of a recording without waiting, also if its last line is unfinished.
func TestOnceOfAnUnfinishedRecording(t *testing.T) {
	var file, out bytes.Buffer
	for _, in := range append(inputs(), Input{At: epoch.Add(time.Hour)}) {
		if err := json.NewEncoder(&file).Encode(in); err != nil {
			t.Fatal(err)
		}
	}
	file.WriteString(`{"at":"2026-`)
	path := filepath.Join(t.TempDir(), "r.jsonl")
	if err := os.WriteFile(path, file.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	env := &cli.Env{Out: &out, Err: &out, Now: time.Now, Getenv: func(string) string { return "" }}
	if code := cli.Run(ctx, env, Tool, []string{"--once", "--replay", path, "--speed", "10x"}); code != cli.ExitNo || !strings.Contains(out.String(), "16:04:00") {
		t.Errorf("exit code %d\n%s", code, &out)
	}
}
