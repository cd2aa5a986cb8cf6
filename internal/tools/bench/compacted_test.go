package bench

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// TestCheckerOfCompactedTopics writes four records with two keys: a, b, a, a. Compaction may remove the first two with key a.
func TestCheckerOfCompactedTopics(t *testing.T) {
	l := &ledger{sent: 4}
	for seq := range uint64(4) {
		l.acked.set(seq)
	}
	latest := latestKeys{{end: 4, seq: 3}, {end: 2, seq: 1}, {}}
	record := func(key int, offset int64, seq uint64) *kgo.Record {
		b := make([]byte, headerSize)
		stamp(b, 1, 0, seq, 0)
		return &kgo.Record{Key: keyName(key), Value: b, Offset: offset}
	}
	for _, c := range []struct {
		name            string
		found           []*kgo.Record
		lost, compacted int64
	}{
		{"nothing compacted", []*kgo.Record{record(0, 0, 0), record(1, 1, 1), record(0, 2, 2), record(0, 3, 3)}, 0, 0},
		{"compacted", []*kgo.Record{record(1, 1, 1), record(0, 3, 3)}, 0, 2},
		{"a key is gone", []*kgo.Record{record(0, 3, 3)}, 1, 2},
		{"only an older record of a key is there", []*kgo.Record{record(1, 1, 1), record(0, 2, 2)}, 1, 1},
		{"replaced by a record that was not acknowledged", []*kgo.Record{record(1, 1, 1), record(0, 9, 7)}, 0, 3},
	} {
		chk := newChecker(1, 1, 1)
		chk.keys = map[string]int64{}
		for _, r := range c.found {
			chk.take(r)
		}
		if got := chk.finish([]*ledger{l}, latest); got.Lost != c.lost || got.Compacted != c.compacted {
			t.Errorf("%s: %+v, want lost %d, compacted %d", c.name, got, c.lost, c.compacted)
		}
	}
}

func TestCompactedTopic(t *testing.T) {
	cl := newCluster(t)
	args := append([]string{"--topic-config", "cleanup.policy=compact", "--topic-config", "segment.bytes=100000", "--clients", "3", "--verify"}, quick...)
	for _, c := range []struct{ args, says string }{{"", "next: --keyed"}, {"--keyed --acks 0", "next: --acks 1"}} {
		code, _, errOut := benchRun(t, t.Context(), cl.ListenAddrs(), append(strings.Fields(c.args), args...)...)
		if code != cli.ExitUsage || !strings.Contains(errOut, c.says) {
			t.Errorf("%s: exit code %d, %q", c.args, code, errOut)
		}
	}
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
				cl.Compact()
			}
		}
	}()
	code, rep, errOut := measuredRun(t, cl.ListenAddrs(), append([]string{"--keyed", "--keys", "20"}, args...)...)
	if i := rep.Integrity; code != 0 || i.Compacted == 0 || i.Lost != 0 || i.Read >= i.Acknowledged {
		t.Errorf("exit code %d, %+v, %s", code, i, errOut)
	}
	noLeftovers(t, cl)
}
