package store

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// shows repeats a command until it has an exit code, and its output matches all patterns.
func (r *rig) shows(code int, line string, patterns ...string) {
	r.Helper()
	r.until(line, func() error {
		args := strings.Fields(line)
		cmd := exec.Command(testcluster.Tool(r, args[0]), append([]string{"-b", r.Nodes[0].Kafka}, args[1:]...)...)
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || slices.ContainsFunc(patterns, func(p string) bool { return !regexp.MustCompile(p).Match(out) }) {
			return fmt.Errorf("want exit code %d and %q, got %d:\n%s", code, patterns, cmd.ProcessState.ExitCode(), out)
		}
		r.Logf("$ %s\n%s", line, out)
		return nil
	})
}

func (r *rig) publishes(metric string, least float64) {
	r.Helper()
	r.until(metric, func() (err error) {
		var sum float64
		for _, n := range r.Nodes {
			value, _ := n.Metric(metric) // some exist only on the controller
			sum += value
		}
		if sum < least {
			err = fmt.Errorf("the sum is %v", sum)
		}
		return err
	})
}

func TestOperatorsSeeTheStore(test *testing.T) {
	long(test, "the findings have tests of their own")
	r := startInRacks(test, 3)
	t := r.topic("clicks", 3)
	t.write(r.client, 100, 1000, true)
	t.offload()
	r.want(0, "topic create lonely -p 3 -r 1")
	r.want(0, "topic create scratch -c backup.enable=false")
	r.want(0, "backup now")
	r.shows(0, "chronikctl store status -o wide", `^\d+ KiB stored, 0 B waiting. Newest complete backup: \d+ s ago.\n`+regexp.QuoteMeta(r.dir),
		`clicks +tiered +\d+ KiB +0 B +0 B`, `lonely +backed-up`, `scratch +excluded`)
	r.shows(0, "chronikctl store status clicks -o csv", `clicks,tiered`)
	r.shows(0, "chronikctl store status clicks -o json", `"blocked": \[\]`, `"mode": "tiered"`)
	r.shows(1, "chronikctl store status nothing", `does not exist`)
	r.shows(0, "chronikctl status", `\nstore +\d+ KiB stored`)
	r.shows(0, "chronikctl topic describe clicks", `tiered: \d+ KiB stored`, `LOCAL START`, `ok +100 +[\d.]+ \w*B\n`)
	r.shows(0, "chronikctl topic list", `TIERED`, `clicks .* \d+ KiB\n`)
	r.shows(0, "chronik-top --once", `STORE`, `KiB stored`)
	r.publishes("chronik_store_stored_bytes", 290_000)
	r.publishes("chronik_store_usable", 3)

	producer := r.connect(kgo.TransactionalID("slow-1"))
	r.must(producer.BeginTransaction())
	t.write(producer, 1, 16, false)
	r.shows(0, "chronikctl store status", `clicks-0 +slow-1 +\d+ +100 `)
	r.must(producer.EndTransaction(r.ctx, kgo.TryAbort))

	chunk := t.chunks(t.name, 0)[0]
	r.must(os.Rename(chunk, chunk+"-away"))
	consumer := t.consumer()
	r.shows(10, "chronikctl store status", `cannot read offsets 0 to \d+ of clicks-0: the object \S+ is missing`)
	consumer.Close()
	r.must(os.Rename(chunk+"-away", chunk))

	r.must(os.Rename(r.dir, r.dir+"-away"))
	r.shows(10, "chronikctl store status", `nodes 1, 2, 3 cannot use the store: .*does not exist`)
	t.write(r.client, 100, 1000, true)
	r.shows(10, "chronikctl store status", `\d+ KiB waiting`, `in about .* its disk reaches min_free_bytes`)
	r.shows(0, "chronikctl status", `HEALTHY`, `cannot use the store`)
	r.shows(10, "chronikctl doctor", `store-missing`)
	r.must(os.Rename(r.dir+"-away", r.dir))
	r.want(0, "topic trim clicks --before 100 --yes") // ends the alarm at once
	r.shows(0, "chronikctl store status")

	r.Nodes[2].Kill()
	r.shows(10, "chronikctl store status", `an unknown amount waiting`, `No answer from node 3`, `lonely +backed-up +0 B +- +-`)
}
