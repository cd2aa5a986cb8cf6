package logreader

import (
	"context"
	"fmt"
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

var typeHeads = new(metadata.HeadsCommitted).Type()

// Routine reports whether the entry is routine work of the store, which tools hide by default (S1).
func (e *Entry) Routine() bool { return metadata.IsRoutineType(e.Type) }

// LatestFrom returns the offset from which the log has n entries before end that are not routine, or start if it has fewer. wait bounds each
// wait for entries.
func LatestFrom(ctx context.Context, c *metaclient.Client, start, end, n int64, wait func(context.Context) (context.Context, context.CancelFunc)) (int64, error) {
	for window := n; n > 0 && end-start > n; window = min(window, end) * 8 {
		from := max(start, end-window)
		offsets, err := notRoutine(ctx, c, from, end, wait)
		if err != nil {
			return 0, err
		}
		if found := int64(len(offsets)); found >= n {
			return offsets[found-n], nil
		}
		n, end = n-int64(len(offsets)), from
	}
	return max(start, end-n), nil
}

// notRoutine returns the offsets in [from, end) of the entries that are not routine.
func notRoutine(parent context.Context, c *metaclient.Client, from, end int64, wait func(context.Context) (context.Context, context.CancelFunc)) ([]int64, error) {
	ctx, cancel := wait(parent)
	defer cancel()
	tail, err := OpenTail(ctx, c, from)
	if err != nil {
		return nil, err
	}
	defer tail.Close()
	tail.SkipHeads = true
	var offsets []int64
	for from = max(from, tail.Start); from < end; {
		ctx, cancel := wait(parent)
		entries, err := tail.Next(ctx)
		if cancel(); err != nil {
			return nil, err
		}
		for _, e := range entries {
			if from = e.Offset + 1; e.Offset < end && !e.Routine() {
				offsets = append(offsets, e.Offset)
			}
		}
	}
	return offsets, nil
}

// describeStore describes an event of the store on one line, and returns "" for other events.
func describeStore(event metadata.Event) string {
	switch ev := event.(type) {
	case *metadata.StoreCreated:
		return "store " + ev.URL + " is in use"
	case *metadata.StoreClaimed:
		return "claim of store " + ev.URL + " begun"
	case *metadata.StoreForgotten:
		return "store " + ev.URL + " given up"
	case *metadata.BackupsClaimed:
		return "claim found " + cli.Plural(len(ev.Backups), "backup")
	case *metadata.HeadsClaimed:
		return "claim recorded what the store has of " + cli.Plural(len(ev.Heads), "partition")
	case *metadata.StoreSwept:
		return fmt.Sprintf("store swept: %s deleted, %s", cli.Plural(int(ev.Sweep.Objects), "object"), cli.Bytes(ev.Sweep.Bytes))
	case *metadata.HeadsCommitted:
		return fmt.Sprintf("node %d recorded what the store has of %s", ev.Leader, cli.Plural(len(ev.Heads), "partition"))
	case *metadata.BackupCommitted:
		if !ev.Backup.Complete {
			return fmt.Sprintf("backup %d taken, incomplete", ev.Backup.Number)
		}
		return fmt.Sprintf("backup %d taken", ev.Backup.Number)
	case *metadata.BackupKept:
		return describeKept(ev)
	case *metadata.BackupsMarked:
		return describeMarks(ev.Marks)
	case *metadata.StoreDoubtsRecorded:
		return describeDoubts(ev.Doubts)
	case *metadata.BackupDeleted:
		return fmt.Sprintf("backup %d deleted", ev.Number)
	case *metadata.BackupsExpired:
		if len(ev.Numbers) == 1 {
			return fmt.Sprintf("backup %d expired", ev.Numbers[0])
		}
		return cli.Plural(len(ev.Numbers), "backup") + " expired"
	}
	return ""
}

func describeKept(ev *metadata.BackupKept) string {
	switch ev.UntilMs {
	case 0:
		return fmt.Sprintf("backup %d is no longer kept", ev.Number)
	case math.MaxInt64:
		return fmt.Sprintf("backup %d is kept until it is released", ev.Number)
	}
	return fmt.Sprintf("backup %d is kept until %s", ev.Number, time.UnixMilli(ev.UntilMs).UTC().Format(time.RFC3339))
}

func describeMarks(marks []metadata.BackupMark) string {
	var damaged int
	for _, m := range marks {
		if m.Damage != "" {
			damaged++
		}
	}
	switch {
	case len(marks) != 1:
		return fmt.Sprintf("%s found damaged, %d intact again", cli.Plural(damaged, "backup"), len(marks)-damaged)
	case damaged == 1:
		return fmt.Sprintf("backup %d found damaged", marks[0].Number)
	}
	return fmt.Sprintf("backup %d found intact again", marks[0].Number)
}

func describeDoubts(d metadata.StoreDoubts) string {
	switch {
	case d.AllHeads:
		return "all stored partitions are to be checked"
	case len(d.Suspects) > 0:
		return "the store may have lost objects of " + cli.Plural(len(d.Suspects), "partition")
	case d.Unrepaired.Number != 0:
		return fmt.Sprintf("backup %d has damage that was not repaired", d.Unrepaired.Number)
	case d.UncheckedThrough != 0:
		return fmt.Sprintf("backups up to %d are to be checked", d.UncheckedThrough)
	}
	return "no stored partition is known to be damaged"
}
