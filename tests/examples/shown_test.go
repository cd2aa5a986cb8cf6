package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// Commands do what they show, and what they suggest reaches the same cluster.
func TestShownIsDone(t *testing.T) {
	node, dir := testcluster.Start(t, testcluster.Options{}), t.TempDir()
	path := filepath.Dir(testcluster.Tool(t, "chronikctl")) + ":" + os.Getenv("PATH")
	for _, step := range []struct{ line, says string }{
		{`ctl metadata tail -n 1 -o jsonl | grep -o '"offset":[0-9]*' | head -n 1 | cut -d: -f2 >before; ctl topic create junk keep`, "created"},
		{`ctl rollback --to-offset $(<before) --only retention.ms --dry-run`, "without --only: 2 steps"},
		{`ctl rollback --to-offset $(<before) --plan-out plan.json`, "delete topic"},
		{`sed s,topic/keep,topic/junk, plan.json >edited.json; ctl rollback --apply edited.json --allow-data-loss --yes`, "were edited"},
		{`ctl topic list -o name`, "keep"},
		{`{ printf '\xef\xbb\xbf'; cat plan.json; } >marked.json; ctl rollback --apply marked.json --dry-run`, "2 steps"},
		{`ctl topic delete keep --yes | grep -o "chronikctl -b $ADDRESS .*" >next && eval "$(<next) --yes"`, "restored keep"},
		{`ctl topic delete junk --yes; ctl rollback --apply plan.json --allow-data-loss --yes`, "write a new plan"},
		{`ctl topic create x -X client.id=$'a\nFORGED' >created; ctl metadata tail --diff | grep -c ^FORGED`, "0\n"},
		{`printf '\xff\xfea\0' | ctl user create u --password-file -`, "UTF-16"},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", `ctl() { chronikctl -b "$ADDRESS" "$@"; }; `+step.line)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + path, "ADDRESS=" + node.Kafka}
		if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), step.says) {
			t.Fatalf("%s: %v, want %q in:\n%s", step.line, err, step.says, out)
		}
	}
}
