package backup

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// warnOfLaterRecords compares the plan of --untiered with the topics of the same names, which the user is about to delete.
func (w *restoring) warnOfLaterRecords(parent context.Context, admin *kadm.Client) {
	for _, t := range w.plan.Only {
		if t.As == t.Name {
			continue
		}
		ctx, cancel := w.app.WithTimeout(parent)
		ends, err := admin.ListEndOffsets(ctx, t.Name)
		if cancel(); err == nil {
			err = ends.Error()
		}
		var later int64
		for n, live := range ends[t.Name] {
			if int(n) < len(t.Partitions) && n >= 0 {
				live.Offset -= t.Partitions[n].End
			}
			later += max(live.Offset, 0)
		}
		switch {
		case err != nil:
			w.app.Hintf("▲ cannot check whether %s has records after the backup: %s", t.Name, cli.Printable(err.Error()))
		case later > 0:
			w.app.Hintf("▲ Do not delete %s: it has %s after the backup, which %s lacks. Stop its producers, and restore a new backup.",
				t.Name, cli.Plural(int(later), "offset"), t.As)
		default:
			w.app.Hintf("%s has no records after the backup.", t.Name)
		}
	}
}
