package bench

import (
	"context"
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Consumed is what the consumers of mode mixed have read while the producers were measured.
type Consumed struct {
	PerSecond float64 `json:"recordsPerSecond"`
	MiBPerS   float64 `json:"mibPerSecond"`
	Rounds    int     `json:"rounds"` // number of times all older records were read
	Lost      int64   `json:"lost"`   // gaps in the run's own topic
	Corrupt   int64   `json:"corrupt"`
}

// mixedActivity measures producers while consumers read the records that were in the topic before, repeatedly and as fast as they can. Consumers
// that are behind cost a cluster more than those of mode e2e, which read records that have just been written.
func (r *run) mixedActivity(ctx context.Context) (activity, error) {
	a, err := r.produceActivity()
	if err != nil {
		return a, err
	}
	producers := len(r.recorders)
	cctx, cancel := context.WithCancel(ctx)
	readers, err := r.startConsume(cctx)
	if err != nil {
		cancel()
		return a, err
	}
	recorders := r.recorders[producers:]
	r.recorders = r.recorders[:producers:producers] // the interval table is that of the producers
	go func() {
		<-r.stopped.ch
		cancel()
	}()
	return activity{
		begin: a.begin,
		wait: func() error {
			err := a.wait()
			r.stopped.stop()
			readers.wg.Wait()
			if err == nil {
				err = readers.err
			}
			return err
		},
		report: func(rep *Report) {
			a.report(rep)
			sum := newShard(false)
			for _, rec := range recorders {
				sum.merge(rec.cur.Load())
			}
			seconds := max(float64(r.window.end.Load()-r.window.start.Load())/1e9, 1e-9)
			rep.Consumed = &Consumed{PerSecond: float64(sum.done) / seconds, MiBPerS: float64(sum.bytes) / seconds / (1 << 20), Rounds: readers.rounds, Corrupt: readers.result.Corrupt}
			if r.ownTopic && !r.compacted {
				rep.Consumed.Lost = readers.result.Lost
			}
		},
	}, nil
}

func (c *Consumed) writeText(b *strings.Builder, st cli.Style) {
	fmt.Fprintf(b, "%-12s %s   %.1f MiB/s   %s\n", "consumed", st.Bold(cli.Count(int64(c.PerSecond))+" records/s"), c.MiBPerS, st.Dim("(older records, meanwhile)"))
	if c.Lost+c.Corrupt > 0 {
		fmt.Fprintf(b, "%-12s %s\n", "", st.Bad(fmt.Sprintf("RECORDS DAMAGED: lost %d, corrupt %d", c.Lost, c.Corrupt)))
	}
}
