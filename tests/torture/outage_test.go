package torture

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// outages keeps the longest times for each kind of damage.
type outages struct {
	during [damages]worst // faults that lasted until the cluster served again
	after  [damages]worst // all faults, counted from their end
}

type worst struct {
	count         int
	outage, named time.Duration
}

func (w *worst) add(outage, named time.Duration) {
	w.count, w.outage, w.named = w.count+1, max(w.outage, outage), max(w.named, named)
}

// lasted records the longest time without an acknowledgement while a fault lasted, and when the status named it.
func (o *outages) lasted(d Damage, outage, named time.Duration) { o.during[d].add(outage, named) }

// ended records the time from the end of a fault until all partitions acknowledged.
func (o *outages) ended(d Damage, back time.Duration) { o.after[d].add(back, 0) }

// tables returns the figures in Markdown, with a row for each kind of damage that occurred.
func (o *outages) tables() string {
	var during, after strings.Builder
	during.WriteString("| lasting fault of one node | times | longest outage | named by `status` within |\n|---|--:|--:|--:|\n")
	after.WriteString("| fault of any number of nodes | times | longest outage after its end |\n|---|--:|--:|\n")
	for d := range damages {
		if w := o.during[d]; w.count > 0 {
			fmt.Fprintf(&during, "| %v | %d | %.1f s | %.1f s |\n", d, w.count, w.outage.Seconds(), w.named.Seconds())
		}
		if w := o.after[d]; w.count > 0 {
			fmt.Fprintf(&after, "| %v | %d | %.1f s |\n", d, w.count, w.outage.Seconds())
		}
	}
	return during.String() + "\n" + after.String()
}

func TestOutageTablesShowTheLongestTimes(t *testing.T) {
	var o outages
	o.lasted(HungDisk, 7*time.Second, 5*time.Second)
	o.lasted(HungDisk, 6*time.Second, 5500*time.Millisecond)
	o.ended(Kill, 300*time.Millisecond)
	got := o.tables()
	if !strings.Contains(got, "| disk hangs | 2 | 7.0 s | 5.5 s |\n\n") || !strings.HasSuffix(got, "--:|\n| kill -9 | 1 | 0.3 s |\n") {
		t.Errorf("got:\n%s", got)
	}
}
