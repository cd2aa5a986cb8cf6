package bench

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/stopwatch"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// TestGaps gives the tracker acknowledgements with known times, in milliseconds.
func TestGaps(t *testing.T) {
	const unit = int64(time.Millisecond)
	type ack struct {
		partition int32
		sent, at  int64
	}
	for _, c := range []struct {
		name string
		acks []ack
		want Failover
	}{
		{"one partition stops for 400 ms", []ack{{0, 100, 110}, {1, 105, 115}, {0, 120, 130}, {1, 125, 140}, {0, 490, 495}, {0, 530, 535}, {1, 130, 540}, {1, 531, 545}, {0, 980, 990}, {1, 980, 990}},
			Failover{GapMs: 455, GapPartition: 0, GapFromMs: 35, SilenceMs: 445, BeforeMs: 365, RecoveredMs: 45, FirstErrorMs: -1}},
		{"a gap that began before the fault", []ack{{0, 110, 120}, {1, 110, 120}, {0, 460, 470}, {0, 510, 520}, {1, 125, 900}, {1, 901, 990}, {0, 980, 990}},
			Failover{GapMs: 780, GapPartition: 1, GapFromMs: -380, SilenceMs: 380, BeforeMs: 350, RecoveredMs: 490, FirstErrorMs: -1}},
		{"a gap that began in the warm-up", []ack{{0, 110, 120}, {0, 460, 470}, {0, 510, 520}, {1, 510, 900}, {0, 980, 990}},
			Failover{GapMs: 800, GapPartition: 1, GapFromMs: -400, SilenceMs: 380, BeforeMs: 350, RecoveredMs: 400, FirstErrorMs: -1}},
		{"a partition does not come back", []ack{{0, 110, 120}, {1, 110, 120}, {0, 470, 480}, {1, 470, 490}, {0, 510, 520}, {0, 980, 990}},
			Failover{GapMs: 510, GapPartition: 1, GapFromMs: -10, SilenceMs: 470, BeforeMs: 370, RecoveredMs: -1, FirstErrorMs: -1}},
	} {
		f := &fault{}
		g := newGaps(f, 2, 100*unit)
		g.acked(0, 10*unit, 20*unit) // the warm-up does not count
		g.acked(1, 10*unit, 20*unit)
		for _, a := range c.acks {
			if a.at > 500 {
				f.begun.Store(500 * unit)
				f.done.Store(501 * unit)
			}
			g.acked(a.partition, a.sent*unit, a.at*unit)
		}
		var got Failover
		g.report(&got, 1000*unit)
		if got != c.want {
			t.Errorf("%s:\ngot  %+v\nwant %+v", c.name, got, c.want)
		}
	}
}

// TestFailover lets the fault command create a file. While it exists, the broker refuses requests with records of one partition as if it did not
// lead their partitions.
func TestFailover(t *testing.T) {
	down := filepath.Join(t.TempDir(), "down")
	cl := newCluster(t, kfake.SeedTopics(3, "perf"))
	cl.ControlKey(int16(kmsg.Produce), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		for _, topic := range kreq.(*kmsg.ProduceRequest).Topics {
			for _, p := range topic.Partitions {
				if _, err := os.Stat(down); err == nil && p.Partition == 1 {
					return refuse(kreq, 6), nil, true // NOT_LEADER_OR_FOLLOWER
				}
			}
		}
		return nil, nil, false
	})
	args := []string{"--mode", "failover", "--topic", "perf", "--duration", "3s", "--warmup", "200ms", "--rate", "300", "--fault", "touch " + down + "$CHRONIK_BENCH_NODE-$CHRONIK_BENCH_ADDRESS " + down,
		"--fault-after", "800ms", "--repair", "rm " + down, "--repair-after", "700ms"}
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), args...)
	f := rep.Failover
	if code != 0 || f == nil || !rep.Integrity.Verified || rep.Integrity.Read == 0 {
		t.Fatalf("exit code %d, %+v, %s", code, rep, errOut)
	}
	if f.GapMs < 600 || f.RecoveredMs < 600 || f.Led != 3 || f.AtS < 0.9 {
		t.Errorf("%+v", *f)
	}
	stopwatch.Limit(t, "the gap", time.Duration(f.GapMs*float64(time.Millisecond)), 2500*time.Millisecond)
	stopwatch.Limit(t, "the run up to the fault", time.Duration(f.AtS*float64(time.Second)), 2*time.Second)
	if v := f.verdict(); !strings.Contains(v.Text, "ONLY AFTER --repair") {
		t.Errorf("verdict %+v", v)
	}
	if files, _ := filepath.Glob(down + "0-127.0.0.1:*"); len(files) != 1 {
		t.Errorf("the command did not learn the node: %v", files)
	}

	// Without the repair the partition does not recover, which is the answer "no".
	code, rep, errOut = benchRun(t, t.Context(), cl.ListenAddrs(), append(args[:12:12], "--fault-after", "500ms", "--delivery-timeout", "1s", "--duration", "2s")...)
	if code != cli.ExitNo || rep.Failover == nil || rep.Failover.RecoveredMs != -1 || rep.Failover.FirstErrorMs < 0 || rep.Result.Failed == 0 {
		t.Errorf("exit code %d, %+v, %s", code, rep.Failover, errOut)
	}
}

// TestFailoverRepairsAfterAnInterruption checks that Ctrl-C does not leave the cluster damaged.
func TestFailoverRepairsAfterAnInterruption(t *testing.T) {
	cl := newCluster(t)
	down := filepath.Join(t.TempDir(), "down")
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for !exists(down) {
			time.Sleep(10 * time.Millisecond)
		}
		cancel()
	}()
	code, rep, errOut := benchRun(t, ctx, cl.ListenAddrs(), "--mode", "failover", "--duration", "60s", "--warmup", "0", "--fault", "touch "+down, "--fault-after", "300ms", "--repair", "rm "+down)
	if code != cli.ExitInterrupted || !rep.Interrupted || exists(down) {
		t.Errorf("exit code %d, repaired %v, %s", code, !exists(down), errOut)
	}
}

func TestFailoverText(t *testing.T) {
	recovered := &Failover{Fault: "kill -9 1", Node: 2, Led: 4, AtS: 10.02, GapMs: 405, GapPartition: 7, GapFromMs: -3, SilenceMs: 224, BeforeMs: 15, RecoveredMs: 451, FirstErrorMs: -1}
	lost := &Failover{Fault: "kill -9 1", Led: 1, GapMs: 9000, GapFromMs: 29, RecoveredMs: -1, FirstErrorMs: 1200, FirstErrorText: "records have timed out"}
	var b strings.Builder
	for _, f := range []*Failover{recovered, lost, nil} {
		if f != nil {
			f.writeText(&b, cli.Style{})
		}
		b.WriteString(f.verdict().Text + "\n\n")
	}
	golden(t, "failover", b.String())
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func TestFailoverCommandFails(t *testing.T) {
	cl := newCluster(t)
	code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "failover", "--duration", "20s", "--warmup", "0", "--fault", "echo no such node; exit 7", "--fault-after", "300ms")
	if code != cli.ExitFailed || !strings.Contains(errOut, "--fault: exit status 7: no such node") {
		t.Errorf("exit code %d, %q", code, errOut)
	}
	noLeftovers(t, cl)
}

// TestFailoverRepairInTheForeground checks that the run ends although its repair command does not.
func TestFailoverRepairInTheForeground(t *testing.T) {
	t.Parallel()
	cl := newCluster(t)
	running := t.TempDir()
	code, rep, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), "--mode", "failover", "--duration", "3s", "--rate", "100", "--partitions", "1",
		"--fault", "true", "--fault-after", "100ms", "--repair", "while [ -d "+running+" ]; do sleep 1; done")
	if code != 0 || !rep.Integrity.Verified || !strings.Contains(errOut, "is left running") {
		t.Errorf("exit code %d, %q", code, errOut)
	}
}

func TestFailoverNeedsAKeyPerPartition(t *testing.T) {
	cl := newCluster(t)
	code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), strings.Fields("--mode failover --duration 1s --fault true --keyed --keys 5")...)
	if code != cli.ExitUsage || !strings.Contains(errOut, "next: --keys 12") {
		t.Errorf("exit code %d, %q", code, errOut)
	}
	noLeftovers(t, cl)
}
