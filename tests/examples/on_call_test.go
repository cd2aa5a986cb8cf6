package examples

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// The everyday jobs of an engineer on call, each with a pattern for its output.
func TestJobsOnCall(t *testing.T) {
	node := testcluster.Start(t, testcluster.Options{Config: "[kafka]\n\"offsets.topic.num.partitions\" = 1\n"})
	env := []string{"HOME=" + t.TempDir(), "PATH=" + filepath.Dir(testcluster.Tool(t, "chronikctl")) + ":" + os.Getenv("PATH"), "ADDRESS=" + node.Kafka}
	for _, step := range []struct{ line, says string }{
		{`ctl topic create a b -p 2 && seq 500 | ctl produce b -p 1 && ctl topic list --sort size -o name`, `topic/b\ntopic/a\n`},
		{`ctl partition list a b --sort size -o csv-plain`, `,size_bytes\nb,1,.*,[1-9]\d+\n`},
		{`ctl topic describe b -o csv-plain`, `,size_bytes\nb,0,.*\nb,1,.*,[1-9]\d+\n`},
		{`ctl topic list --sort weight`, `must be one of name, partitions, size`},
		{`ctl topic alter a -c retention.ms=7d --yes`, ` changed`}, // the inherited value becomes the topic's own
		{`ctl topic alter a -c retention.ms=7d --unset segment.ms`, `unchanged\n`},
		{`ctl topic alter a -c retention.ms=7d --dry-run`, `unchanged\n`},
		{`ctl config set a retention.ms=7d`, `unchanged\n$`},
		{`ctl config set a retention.ms=7d segment.ms=1d --dry-run`, `unchanged\n.*would be changed\n`},
		{`ctl config set a retention.ms=7d segment.ms=1d`, `unchanged\n.* changed\nundo: .* unset a segment.ms\n`},
		{`ctl group seek g b --to start --yes && ctl group describe g`, `why: the group has no members; its last commit was \w+ ago\nwhy: b-1 has 100 % of the lag`},
		{`ctl doctor --production -o csv; echo $?`, `(?s)voters,problem.*replicas,problem.*min-isr,problem.*tls,problem.*acls,problem.*backups,problem.*elections,ok.*trash,ok.*\n10\n$`},
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", `ctl() { chronikctl -b "$ADDRESS" --timeout 1m "$@"; }; `+step.line)
		cmd.Env = env
		if out, err := cmd.CombinedOutput(); !regexp.MustCompile(step.says).Match(out) {
			t.Errorf("%s: %v, want %q in:\n%s", step.line, err, step.says, out)
		}
	}
}
