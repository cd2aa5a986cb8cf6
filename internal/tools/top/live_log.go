package top

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// leastEvents is the number of entries before the end of the log that are read at the start, at least.
const leastEvents = 1000

// place is the read position in the metadata log, with the id of its cluster. The zero value means
// that reading has not begun.
type place struct {
	next    int64
	cluster string
}

// log follows the metadata log and resumes after every interruption. If another cluster answers, it
// starts again with the log of that cluster.
func (l *live) log(ctx context.Context) {
	at, bound := place{}, min(partTimeout, l.app.Timeout)
	for {
		err := l.follow(ctx, bound, &at)
		if ctx.Err() != nil {
			return
		}
		bound = min(2*bound, l.app.Timeout)
		absent := errors.Is(err, metaclient.ErrNoMetadataLog)
		l.send(ctx, Input{Trouble: &Trouble{Part: partLog, Text: err.Error(), Absent: absent, late: logreader.Late(err)}})
		if pause.For(ctx, 2*time.Second) != nil {
			return
		}
	}
}

// base returns the image at which reading begins, and the id of its cluster. The image is nil if
// the user has asked for the history and no node has an image for its start.
func (l *live) base(ctx context.Context, bound time.Duration) (*metaclient.BaseImage, string, error) {
	extentCtx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	log, err := l.client.LogExtent(extentCtx)
	if err != nil {
		return nil, "", err
	}
	ctx, cancel = context.WithTimeout(ctx, l.app.Timeout) // an image may have many megabytes
	defer cancel()
	if !l.history {
		base, err := logreader.RecentBase(ctx, l.client, log, leastEvents)
		return base, log.Cluster, err
	}
	base, err := logreader.OldestBase(ctx, l.client, log)
	if metaclient.Code(err) == cli.ExitFailed {
		return nil, log.Cluster, nil // the screen says that the image is incomplete
	}
	return base, log.Cluster, err
}

// open opens the log at a place, or after a stored image if reading has not begun. It sends the
// first batch, which has that image and no entries.
func (l *live) open(ctx context.Context, bound time.Duration, at *place) (*logreader.Tail, error) {
	from := *at
	var image *LogImage
	if from.next == 0 {
		base, cluster, err := l.base(ctx, bound)
		if err != nil {
			return nil, err
		}
		from.cluster = cluster
		if base != nil && base.Image.Offset() >= 0 {
			image = &LogImage{Image: base.Image, Redacted: base.Redacted > 0}
			from.next = base.Image.Offset() + 1
		}
	}
	openCtx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	tail, err := logreader.OpenTail(openCtx, l.client, from.next)
	if err != nil {
		return nil, err
	}
	if tail.Cluster != from.cluster {
		tail.Close()
		*at = place{}
		return nil, logreader.ErrOtherCluster
	}
	*at = from
	l.send(ctx, Input{Log: &LogBatch{Cluster: tail.Cluster, Start: max(tail.Start, from.next), End: tail.End, Base: image}})
	return tail, nil
}

func (l *live) follow(ctx context.Context, bound time.Duration, at *place) error {
	tail, err := l.open(ctx, bound, at)
	if err != nil {
		return err
	}
	defer tail.Close()
	for {
		entries, err := tail.Poll(ctx)
		if err != nil {
			return err
		}
		b := &LogBatch{Cluster: tail.Cluster, Start: tail.Start, End: tail.End, Entries: make([]LogInput, 0, len(entries))}
		for i := range entries {
			e := &entries[i]
			b.Entries = append(b.Entries, LogInput{Offset: e.Offset, Epoch: e.Epoch, Time: e.Time, Key: e.Key, Kind: e.Kind, Hash: e.Hash, Value: e.Value, decoded: e})
			at.next = e.Offset + 1
		}
		l.send(ctx, Input{Log: b})
		if slices.ContainsFunc(entries, func(e logreader.Entry) bool { return e.Offset >= tail.End && affectsStatus(e.Key) }) {
			select {
			case l.changed <- struct{}{}:
			default:
			}
		}
		if at.next >= tail.End { // about one request per frame is enough for what happens now
			_ = pause.For(ctx, frameInterval*3/4) // Poll returns the error
		}
	}
}
